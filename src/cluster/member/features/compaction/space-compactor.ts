/**
 * `--auto-compaction-mode space`: compacts the oldest history when the store or the key index nears
 * its limit, and only as far as that needs.
 *
 * Every voter checks its own store, because quotas, disks and compression may differ, and the
 * leader may be an etcd member. Followers act later than the leader, so that normally only the
 * leader proposes.
 */
import { errorText } from "#base";
import { diskReserveOf } from "#integrity";
import { type Clock, type DiskSpaceFound, type Logger, type Timers, yieldToLoop } from "#io";
import { type Amounts, HistoryScan, type ScannedStore } from "./history-scan.ts";

/**
 * Shares of a limit. A compaction starts at `leader` or `follower`, below the share at which
 * `health` warns, and aims for `goal`. If the retention period does not allow that, it must free at
 * least `gain`, since each compaction reads the whole key index.
 */
const SHARE = { leader: 0.7, follower: 0.75, goal: 0.6, gain: 0.02 };
/** With this share of a disk's used space, the store is what fills it. The WAL takes some more. */
const OWN_DISK_SHARE = 1 / 3;
const RETRY_MS = 1_000;
const KINDS = ["store", "index"] as const;

export interface SpaceFacts {
  readonly store: ScannedStore;
  readonly role: "leader" | "follower" | "learner";
  readonly used: Amounts;
  /** Infinity where there is no limit. */
  readonly limits: Amounts;
  /** The newest revision that the retention period allows to compact to. */
  readonly expiredRevision: number;
  /** Whether `used` still counts what a compaction is deleting. */
  readonly isFreeingSpace: boolean;
  /** Whether NOSPACE refuses puts, so that any gain is worth a compaction. */
  readonly isCapped: boolean;
}

export interface SpaceCompactorOptions {
  readonly facts: () => SpaceFacts;
  /** Proposes a compaction, and resolves to whether the store is then compacted that far. */
  readonly compact: (revision: number) => Promise<boolean>;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

export class SpaceCompactor {
  readonly #options: SpaceCompactorOptions;
  #scan: HistoryScan | undefined;
  #state: "idle" | "working" | "closed" = "idle";
  #retryAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: SpaceCompactorOptions) {
    this.#options = options;
  }

  /** Whether history is being deleted, or there is some that may be and has not been examined. */
  get mayFreeSpace(): boolean {
    const facts = this.#options.facts();
    return this.#state === "working" || facts.isFreeingSpace || this.#hasWork(facts);
  }

  /** Called several times a second. */
  tick(nowMs: number): void {
    if (this.#state !== "idle" || nowMs < this.#retryAtMs) return;
    const facts = this.#options.facts();
    if (facts.isFreeingSpace || !this.#hasWork(facts)) return;
    this.#state = "working";
    void this.#work(this.#scanOf(facts.store)).then((isDone) => {
      if (this.#state === "working") this.#state = "idle";
      if (!isDone) this.#retryAtMs = this.#options.clock.monotonicMs() + RETRY_MS;
    });
  }

  close(): void {
    this.#state = "closed";
  }

  #hasWork(facts: SpaceFacts): boolean {
    if (nearLimits(facts).length === 0) return false;
    const scan = this.#scanOf(facts.store);
    return !scan.isPast(facts.expiredRevision) || isWorthwhile(scan, facts);
  }

  #scanOf(store: ScannedStore): HistoryScan {
    if (this.#scan?.isValidFor(store) !== true) this.#scan = new HistoryScan(store);
    return this.#scan;
  }

  /** Resolves to false if it failed. Never rejects. */
  async #work(scan: HistoryScan): Promise<boolean> {
    const { timers, compact, logger } = this.#options;
    let facts = this.#options.facts();
    const isEnough = (): boolean =>
      nearLimits(facts).every(
        (kind) => scan.freed[kind] >= facts.used[kind] - SHARE.goal * facts.limits[kind],
      );
    try {
      while (!isEnough() && !scan.isPast(facts.expiredRevision)) {
        for (const wait of scan.step(facts.expiredRevision, isEnough)) {
          await (wait ?? yieldToLoop(timers));
          if (this.#state === "closed") return true;
          facts = this.#options.facts();
          if (!scan.isValidFor(facts.store)) return true;
        }
      }
    } catch (error) {
      logger.warn("auto compaction cannot read the history", { error: errorText(error) });
      return false;
    }
    return !isWorthwhile(scan, facts) || (await compact(scan.revision));
  }
}

/**
 * The size that its disk allows a store of `fileBytes`. A compaction deletes history on all
 * members, so a disk that other files fill sets no limit while the cluster can do without this
 * member. If all disks fill up alike, the first one's NOSPACE makes the others indispensable.
 */
export function diskLimitOf(
  fileBytes: number,
  disk: DiskSpaceFound | undefined,
  isDispensable: boolean,
): number {
  if (disk === undefined) return Infinity;
  const { freeBytes, totalBytes } = disk;
  if (isDispensable && fileBytes < OWN_DISK_SHARE * (totalBytes - freeBytes)) return Infinity;
  return fileBytes + Math.max(0, freeBytes - diskReserveOf(totalBytes));
}

function nearLimits({ role, used, limits }: SpaceFacts): (keyof Amounts)[] {
  return role === "learner" ? [] : KINDS.filter((kind) => used[kind] > SHARE[role] * limits[kind]);
}

function isWorthwhile({ freed, revision }: HistoryScan, facts: SpaceFacts): boolean {
  const { limits, isCapped, expiredRevision } = facts;
  const gains = (kind: keyof Amounts): boolean =>
    freed[kind] > (isCapped ? 0 : SHARE.gain * limits[kind]);
  return revision <= expiredRevision && nearLimits(facts).some(gains);
}
