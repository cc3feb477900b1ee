/** Checks whether the disks of a member have less free space than their reserve (QU-02). */
import type { Disk, DiskSpaceFound, Timer, Timers } from "#io";

const CHECK_INTERVAL_MS = 1_000;
const RESERVE_BYTES_MIN = 32 * 1024 * 1024;
const RESERVE_BYTES_MAX = 1024 * 1024 * 1024;
const RESERVE_SHARE = 0.05;
/** Space counts as recovered at this multiple of the reserve, so that the alarm does not flap. */
const RECOVERY_FACTOR = 1.5;

export interface DiskSpaceOptions {
  readonly disk: Pick<Disk, "space">;
  /** The WAL and store directories, which may be on different disks. */
  readonly paths: readonly string[];
  readonly timers: Timers;
  /**
   * Whether to assume that space was low before the restart. If so, `onRecovered` is called once
   * there is enough space, even without a call to `onLow`.
   */
  readonly wasLow: boolean;
  /** Called on every check for each path whose free space is below the reserve. */
  readonly onLow: (path: string, freeBytes: number, reserveBytes: number) => void;
  /** Called once when space has recovered after `onLow` or `wasLow`. */
  readonly onRecovered: () => void;
}

export class DiskSpace {
  /** The result of the last check of each path. */
  readonly found = new Map<string, DiskSpaceFound | undefined>();
  readonly #options: DiskSpaceOptions;
  #timer: Timer | undefined;
  #isLow: boolean;
  #isClosed = false;

  constructor(options: DiskSpaceOptions) {
    this.#options = options;
    this.#isLow = options.wasLow;
    this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#isClosed) return;
    this.#timer = this.#options.timers.after(CHECK_INTERVAL_MS, () => void this.#check());
  }

  /**
   * Checks the free space of each path. A path whose free space cannot be read counts as neither
   * low nor recovered. Never rejects.
   */
  async #check(): Promise<void> {
    const { disk, paths, onLow, onRecovered } = this.#options;
    let hasRecovered = true;
    for (const path of paths) {
      const found = await disk.space(path).catch(() => undefined);
      this.found.set(path, found);
      if (found === undefined) {
        hasRecovered = false;
        continue;
      }
      const reserve = diskReserveOf(found.totalBytes);
      if (found.freeBytes < RECOVERY_FACTOR * reserve) hasRecovered = false;
      if (found.freeBytes >= reserve || this.#isClosed) continue;
      this.#isLow = true;
      onLow(path, found.freeBytes, reserve);
    }
    if (this.#isLow && hasRecovered && !this.#isClosed) {
      this.#isLow = false;
      onRecovered();
    }
    this.#schedule();
  }
}

/**
 * The disk space to keep free: 5% of the disk, clamped to between 32 MiB and 1 GiB, but at most a
 * quarter of the disk.
 */
export function diskReserveOf(totalBytes: number): number {
  const share = Math.min(RESERVE_BYTES_MAX, RESERVE_SHARE * totalBytes);
  return Math.min(totalBytes / 4, Math.max(RESERVE_BYTES_MIN, share));
}
