/**
 * Compares the files in a backup location with the member's own log.
 *
 * A clone has its original's IDs, and a clone of a running machine even has its memory, so no
 * writer ID could tell their files apart. Two writers can pass this check at the same moment, so a
 * restore also compares files that overlap.
 */
import { endOf, newestFileOf, type SegmentFile } from "../location/chain.ts";
import type { MemberChain } from "./timeline.ts";
import type { Match } from "./timeline-choice.ts";
import type { BackupLocation } from "../location/location.ts";
import { archivedEntry, isSameEntry, looseEndsOf } from "./loose-ends.ts";
import { plainNameOf } from "../format/names.ts";
import { fingerprintOf } from "../format/segment-note.ts";
import type { BackupSource } from "../types.ts";

/** The maximum size of `#written` and of `#matching`. Above it, the oldest paths are dropped. */
const REMEMBERED_MAX = 4_096;

export class LogMatcher {
  readonly #source: BackupSource;
  readonly #location: BackupLocation;
  /**
   * Maps each backup file that this process has begun to write to its last log index. The key is
   * the path without `.zst` and `.age`, so that the member still recognizes a file that an operator
   * has unpacked or compressed.
   */
  readonly #written = new Map<string, number>();
  /**
   * If a file under this member's ID ends after this index and is not in `#written`, a copy of the
   * member wrote it.
   */
  #writtenAfter: number;
  /** The paths of the WAL files whose last entry was found in the member's log. */
  readonly #matching = new Set<string>();

  /** `startIndex` is at least what this data directory had applied before the process started. */
  constructor(source: BackupSource, location: BackupLocation, startIndex: number) {
    this.#source = source;
    this.#location = location;
    this.#writtenAfter = startIndex;
  }

  /**
   * Records the file as this member's. Call it before writing, since a write that fails may still
   * have stored the file.
   */
  willWrite(path: string, lastIndex: number): void {
    this.#written.set(plainNameOf(path), lastIndex);
    for (const [oldest, index] of this.#written) {
      if (this.#written.size <= REMEMBERED_MAX) return;
      this.#written.delete(oldest);
      this.#writtenAfter = Math.max(this.#writtenAfter, index);
    }
  }

  /**
   * Compares the member's Raft log with `found`, the backup files of one timeline. The files must
   * have been listed before this call. Returns undefined if they are ahead of the log and there is
   * no quorum, since the member may merely be lagging.
   */
  async match(found: readonly MemberChain[]): Promise<Match | undefined> {
    const source = this.#source;
    if (found.some((one) => this.#hasFilesOfCopy(one))) return "forked";
    const lastIndex = lastIndexOf(found);
    if (lastIndex > source.position.applied.index) {
      if (!(await catchUp(source))) return undefined;
      if (lastIndex > source.position.applied.index) return "forked";
    }
    let isProven = false;
    const chains = found.map(({ chain }) => chain);
    for (const file of await looseEndsOf(this.#location.store, chains)) {
      const isSame = await this.#endsInLog(file);
      if (isSame === false) return "forked";
      isProven ||= isSame === true;
    }
    if (isProven) return "same";
    return source.appliedLog.term(lastIndex) === undefined ? "unknown" : "plausible";
  }

  #hasFilesOfCopy({ memberId, chain }: MemberChain): boolean {
    if (memberId !== this.#source.id) return false;
    return [...chain.snapshots, ...chain.segments].some(
      (file) => endOf(file) > this.#writtenAfter && !this.#written.has(plainNameOf(file.path)),
    );
  }

  /**
   * Whether the file's last entry is also in the member's log. Undefined if either cannot be read.
   */
  async #endsInLog(file: SegmentFile): Promise<boolean | undefined> {
    if (this.#written.has(plainNameOf(file.path)) || this.#matching.has(file.path)) return true;
    const entries = await this.#source.appliedLog.read(file.last, file.last + 1, 1);
    const own = entries === "released" ? undefined : entries[0];
    if (own === undefined) return undefined;
    if (file.fingerprint !== undefined) return file.fingerprint === fingerprintOf(own);
    const archived = await archivedEntry(this.#location, file, file.last);
    if (archived === undefined) return undefined;
    if (!isSameEntry(archived, own)) return false;
    if (this.#matching.size >= REMEMBERED_MAX) this.#matching.clear();
    this.#matching.add(file.path);
    return true;
  }
}

/** Waits until the member has applied all that is committed. False if it has no quorum. */
export function catchUp(source: BackupSource): Promise<boolean> {
  return new Promise((resolve) =>
    source.readIndex({ done: () => resolve(true), refused: () => resolve(false) }),
  );
}

/** The highest log index in the files; 0 without files. */
export function lastIndexOf(found: readonly MemberChain[]): number {
  const files = found.flatMap(({ chain }) => newestFileOf(chain) ?? []);
  return Math.max(0, ...files.map(endOf));
}
