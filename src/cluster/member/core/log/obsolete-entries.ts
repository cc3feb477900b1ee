/**
 * Removes from the WAL the entries of features that are no longer in use. Otherwise, after a
 * downgrade, a leader on the older release would send these entries to a new member, which cannot
 * apply them. The older release cannot be fixed, and any member may become leader, so every member
 * removes them in advance.
 *
 * A new segment is started after the last obsolete entry. The older segments are deleted after a
 * grace period, or when the member stops. A follower that still needs them gets a snapshot.
 */
import type { AppliedPoint } from "#backend";
import type { Logger } from "#io";
import type { Wal } from "#wal";
import type { LogReleaser } from "./log-releaser.ts";

/** Delay before obsolete entries are removed, so slow followers and WAL backups can read them. */
export const OBSOLETE_GRACE_MS = 60_000;

export interface ObsoleteEntriesOptions {
  readonly wal: Pick<Wal, "lastIndex" | "segments">;
  readonly releaser: Pick<LogReleaser, "cut" | "discardBefore" | "idle" | "isHeld">;
  readonly negotiation: { readonly lastObsoleteIndex: number };
  /** The store's durable log position. Undefined while the store is damaged or being replaced. */
  readonly durable: () => AppliedPoint | undefined;
  readonly logger: Logger;
}

export class ObsoleteEntries {
  readonly #options: ObsoleteEntriesOptions;
  #grace = { index: 0, endMs: 0 };

  constructor(options: ObsoleteEntriesOptions) {
    this.#options = options;
  }

  tick(nowMs: number): void {
    const index = this.#lastIndex();
    if (index === undefined) return;
    if (index !== this.#grace.index) this.#grace = { index, endMs: nowMs + OBSOLETE_GRACE_MS };
    this.#cutAfter(index);
    if (nowMs >= this.#grace.endMs && !this.#options.releaser.isHeld) this.#discardThrough(index);
  }

  /**
   * Removes obsolete entries at shutdown. Call it after the store is flushed and closed, while the
   * WAL is still open.
   */
  async finish(): Promise<void> {
    const { releaser, logger } = this.#options;
    const index = this.#lastIndex();
    if (index === undefined) return;
    this.#cutAfter(index);
    await releaser.idle();
    this.#discardThrough(index);
    await releaser.idle();
    if (this.#lastIndex() === undefined) return;
    logger.warn(
      "the WAL still has entries that earlier releases cannot apply; before a downgrade, run " +
        "this release once more until the member has caught up",
      { "last-index": index },
    );
  }

  /** The index of the last obsolete entry; undefined if the WAL begins after it. */
  #lastIndex(): number | undefined {
    const { wal, negotiation } = this.#options;
    const index = negotiation.lastObsoleteIndex;
    return index > 0 && index >= (wal.segments[0]?.firstIndex ?? 0) ? index : undefined;
  }

  /** The first index of the oldest segment that begins after `index`. */
  #segmentAfter(index: number): number | undefined {
    return this.#options.wal.segments.find(({ firstIndex }) => firstIndex > index)?.firstIndex;
  }

  #cutAfter(index: number): void {
    const { wal, releaser } = this.#options;
    if (wal.lastIndex >= index && this.#segmentAfter(index) === undefined) releaser.cut();
  }

  #discardThrough(index: number): void {
    const keptFrom = this.#segmentAfter(index);
    const durable = this.#options.durable();
    if (keptFrom === undefined || durable === undefined || durable.index < keptFrom - 1) return;
    this.#options.releaser.discardBefore(keptFrom, durable);
  }
}
