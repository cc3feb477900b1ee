/**
 * Followers that are not needed for quorum and have no waiting client get their appends batched,
 * slightly later. Under light load each would otherwise cost a message, a sync and a response per
 * write, competing with the quorum (docs/design/replication.md). A follower that no client reads
 * from is delayed longer while the commit index keeps advancing. No follower is delayed on account
 * of a distant one, whose acknowledgement would come later than its own.
 */
import type { Progress } from "#raft";
import type { Message } from "#wire";
import type { CommitNotifierOptions } from "./commit-notifier.ts";
import { COMMIT_NOTIFY_DELAY_MS, UNREAD_WAITS_MAX } from "../common/limits.ts";

export interface LazyFollowersOptions extends CommitNotifierOptions {
  /** A commit must be announced at once, so appends may not be delayed for any follower. */
  readonly isCommitAwaited: () => boolean;
  /** The follower responds later than the nearest quorum. */
  readonly isDistant: (id: bigint) => boolean;
}

interface Follower {
  readonly id: bigint;
  readonly match: number;
}

export class LazyFollowers {
  readonly #options: LazyFollowersOptions;
  readonly #asking = new Set<bigint>();
  readonly #unread = new WeakSet<Progress>();
  #isWaiting = false;
  /** Whether entries were proposed since the current delay of appends began. */
  #hasProposed = false;

  constructor(options: LazyFollowersOptions) {
    this.#options = options;
  }

  /** Notes that a client of this follower is waiting for a current or upcoming proposal. */
  asks(id: bigint): void {
    this.#asking.add(id);
    this.#resume(id);
  }

  /** Notes from a follower's response whether clients read from it. etcd never sets `isUnread`. */
  answered({ from, isUnread }: Message): void {
    const progress = this.#options.node.raft.tracker.progress(from);
    if (progress === undefined) return;
    if (isUnread) this.#unread.add(progress);
    else this.#unread.delete(progress);
  }

  /** Chooses the followers whose appends are delayed. Call it before proposing entries. */
  choose(): void {
    const { node, isCommitAwaited, isDistant } = this.#options;
    const { id: self, log, tracker } = node.raft;
    this.#hasProposed = true;
    if (isCommitAwaited()) return this.#asking.clear();
    let needed = tracker.quorumSize - (tracker.isVoter(self) ? 1 : 0);
    const others: Follower[] = [];
    for (const id of tracker.ids) {
      const progress = tracker.progress(id);
      if (id === self || progress?.state !== "replicate") continue;
      if (this.#asking.has(id)) needed -= progress.isLearner || isDistant(id) ? 0 : 1;
      // A follower that lags for another reason is left to catch up at full speed.
      else if (progress.isDeferred || progress.next > log.lastIndex()) {
        insert(others, { id, match: progress.isLearner ? -1 : progress.match });
      }
    }
    if (this.#asking.size > 0) this.#asking.clear();
    for (const { id, match } of others) {
      if (needed > 0 && match >= 0) this.#resume(id);
      else this.#defer(id);
      if (!isDistant(id)) needed -= 1;
    }
  }

  #defer(id: bigint): void {
    this.#options.node.defer(id);
    this.#wait(1);
  }

  /** Starts the `count`th consecutive timer that sends the delayed appends or waits again. */
  #wait(count: number): void {
    if (this.#isWaiting) return;
    const { node, timers, wake } = this.#options;
    const { log, tracker } = node.raft;
    const { committed } = log;
    this.#isWaiting = true;
    this.#hasProposed = false;
    timers.after(COMMIT_NOTIFY_DELAY_MS, () => {
      this.#isWaiting = false;
      const mayWait = this.#hasProposed && log.committed > committed && count < UNREAD_WAITS_MAX;
      for (const id of tracker.ids) {
        const progress = tracker.progress(id) as Progress;
        if (!progress.isDeferred) continue;
        if (!mayWait || !this.#unread.has(progress)) node.resumeSending(id);
        else this.#wait(count + 1);
      }
      if (node.hasReady()) wake();
    });
  }

  resumeAll(): void {
    for (const id of this.#options.node.raft.tracker.ids) this.#resume(id);
  }

  #resume(id: bigint): void {
    const { node } = this.#options;
    if (node.raft.tracker.progress(id)?.isDeferred === true) node.resumeSending(id);
  }
}

/** Inserts by descending match index. `Array.sort` allocates a kilobyte even for two items. */
function insert(followers: Follower[], follower: Follower): void {
  let at = followers.length;
  for (; at > 0 && (followers[at - 1] as Follower).match < follower.match; at -= 1) {
    followers[at] = followers[at - 1] as Follower;
  }
  followers[at] = follower;
}
