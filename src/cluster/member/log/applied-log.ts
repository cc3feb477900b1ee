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
  "applied" | "cachedFrom" | "entries" | "firstIndex" | "term"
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

  /** The term of an applied entry; undefined if the entry is released or not applied. */
  term(index: number): number | undefined {
    return index <= this.#storage.applied ? this.#storage.term(index) : undefined;
  }

  /**
   * Returns at least one entry of [lo, hi), and beyond the first at most about `bytesMax`, or
   * "released" if the log starts after `lo`. The entries are shared and must not be modified. `hi`
   * is at most the applied index plus one. `termBefore` is the term of entry `lo - 1`. It allows
   * released entries to be read while their files exist, provided the term has not changed since.
   * Rejects if a WAL file is corrupt.
   */
  async read(
    lo: number,
    hi: number,
    bytesMax: number,
    termBefore: number,
  ): Promise<readonly Entry[] | "released"> {
    const storage = this.#storage;
    const first = storage.firstIndex();
    if (lo < first && storage.term(first - 1) !== termBefore) return "released";
    if (lo >= first && lo >= storage.cachedFrom) {
      return storage.entries(lo, hi, bytesMax) as Entry[];
    }
    const termOf = (index: number): number | undefined =>
      index < first ? termBefore : storage.term(index);
    try {
      return await this.#files.read(lo, hi, bytesMax, termOf);
    } catch (error) {
      // The file may have been purged during the read.
      if (lo < storage.firstIndex()) return "released";
      throw error;
    }
  }
}
