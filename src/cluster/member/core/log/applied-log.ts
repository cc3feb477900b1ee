/**
 * Reads applied entries for archiving (backup/): recent ones from memory, and older ones from the
 * WAL files while they exist.
 *
 * It has its own reader, so a lagging archiver does not compete with lagging followers for pages.
 */
import type { Entry } from "#wire";
import type { RaftStorage } from "./raft-storage.ts";

/** The parts of RaftStorage and of RangeReader that are used. */
export type AppliedStorage = Pick<
  RaftStorage,
  "applied" | "cachedFrom" | "entries" | "firstIndex" | "retainedTerm"
>;
export interface LogFiles {
  read(
    lo: number,
    hi: number,
    bytesMax: number,
    termOf: (index: number) => number | undefined,
  ): Promise<Entry[]>;
}

export class AppliedLog {
  readonly #storage: AppliedStorage;
  readonly #files: LogFiles;

  constructor(storage: AppliedStorage, files: LogFiles) {
    this.#storage = storage;
    this.#files = files;
  }

  /** The term of an applied entry; undefined if it is not applied, or too old to be known. */
  term(index: number): number | undefined {
    return index <= this.#storage.applied ? this.#storage.retainedTerm(index) : undefined;
  }

  /**
   * Reads entries of [lo, hi): at least one, and more up to about `bytesMax`. Returns "released" if
   * the WAL no longer has entry `lo`. The entries are shared and must not be modified. `hi` is at
   * most the applied index plus one. Rejects if a WAL file is corrupt.
   */
  async read(lo: number, hi: number, bytesMax: number): Promise<readonly Entry[] | "released"> {
    const storage = this.#storage;
    const first = storage.firstIndex();
    if (storage.retainedTerm(lo - 1) === undefined) return "released";
    if (lo >= first && lo >= storage.cachedFrom) {
      return storage.entries(lo, hi, bytesMax) as Entry[];
    }
    try {
      return await this.#files.read(lo, hi, bytesMax, (index) => storage.retainedTerm(index));
    } catch (error) {
      // The file may have been purged during the read.
      if (lo < storage.firstIndex()) return "released";
      throw error;
    }
  }
}
