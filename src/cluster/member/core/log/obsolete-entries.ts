/**
 * Removes from the WAL the entries of features that are no longer in use. After a downgrade, a
 * release without the feature would send them to a new member, which cannot apply them. That
 * release cannot be changed, and any member may become its leader, so every member does this.
 *
 * It starts a new segment after the last such entry. The older segments go after a grace period,
 * or when the member stops. A follower that still needs them gets a snapshot.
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
  /** What the store holds durably. Undefined while it is damaged or being replaced. */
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

  /** Call it when the store is flushed and closed, and the WAL is still open. */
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
