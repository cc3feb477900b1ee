/**
 * Decides when the leader sends its commit index to followers. Normally it first responds to its
 * own clients. It sends the index at once if a follower's client is waiting. For a configuration
 * change, it waits until the commit index is durable. Otherwise one of two voters could be removed
 * and exit, while the other loses power and forgets the commit. That one would restart believing
 * that there are two voters, and could never be elected.
 *
 * The index goes to all followers together. Sending it first to the follower that forwarded the
 * write helps only where members share cores, and delays the other followers' watches.
 */
import type { RawNode } from "#raft";
import type { Timers } from "#io";
import type { Message } from "#wire";

export interface CommitNotifierOptions {
  readonly node: RawNode;
  readonly timers: Timers;
  /** Wakes the Ready loop when the Raft node has messages to send. */
  readonly wake: () => void;
}

export class CommitNotifier {
  readonly #options: CommitNotifierOptions;
  /** The first log index that a follower's client is waiting for; 0 = none. */
  #firstAwaited = 0;
  #lastAwaited = 0;
  #isSharePlanned = false;
  /** Commit indexes at or above this are withheld from followers until they are durable here. */
  #heldFrom = Number.POSITIVE_INFINITY;

  constructor(options: CommitNotifierOptions) {
    this.#options = options;
  }

  /**
   * Marks the newest entries so that their commit is announced at once. Used for entries that a
   * follower's client is waiting for, and for membership changes, since a removed member gets no
   * later append that would announce the commit.
   */
  awaitNewest(): void {
    const { raft } = this.#options.node;
    if (raft.role !== "leader") return;
    this.#lastAwaited = raft.log.lastIndex();
    if (this.#firstAwaited === 0) this.#firstAwaited = this.#lastAwaited;
  }

  /**
   * Announces a new commit index, at once if a follower's client is waiting for it. Otherwise the
   * leader first answers its own clients, and by then an append may have announced the index.
   */
  share(): void {
    const { node, timers, wake } = this.#options;
    if (!node.hasUnsharedCommit) return;
    const { committed } = node.raft.log;
    if (this.#firstAwaited !== 0 && committed >= this.#firstAwaited) {
      this.#firstAwaited = this.#lastAwaited > committed ? committed + 1 : 0;
      node.shareCommit();
    } else if (!this.#isSharePlanned) {
      this.#isSharePlanned = true;
      timers.soon(() => {
        this.#isSharePlanned = false;
        node.shareCommit(committed);
        // Check again, since more entries may have been committed while this callback was waiting.
        this.share();
        if (node.hasReady()) wake();
      });
    }
  }

  /* Configuration changes (docs/internals/replication.md) */

  /**
   * Whether a commit index is withheld from followers until it is durable. If so, the caller must
   * sync it to disk and then call `durable`.
   */
  get isHeld(): boolean {
    return this.#heldFrom !== Number.POSITIVE_INFINITY;
  }

  /**
   * Called when the commit index advances to `commit`, while the value on disk is `durableCommit`.
   * If the newly committed entries may include a configuration change, the new index is withheld
   * from followers until it is on disk.
   */
  committed(commit: number, durableCommit: number): void {
    // Treat any entry up to `pendingConfIndex` as a possible configuration change. A new leader
    // sets that index to the end of its log without scanning the entries.
    const { pendingConfIndex } = this.#options.node.raft;
    if (pendingConfIndex <= durableCommit || commit <= durableCommit || this.isHeld) return;
    this.#heldFrom = durableCommit + 1;
  }

  /** Caps the commit index of an outgoing message at what may be announced. */
  limit(message: Message): void {
    if (message.commit >= this.#heldFrom) message.commit = this.#heldFrom - 1;
  }

  /**
   * Called when the commit index `commit` has been synced to disk. Announces it to the followers if
   * it was being withheld.
   */
  durable(commit: number): void {
    if (commit < this.#heldFrom) return;
    const { node } = this.#options;
    const untold = this.#heldFrom;
    const { pendingConfIndex, log } = node.raft;
    const isMoreHeld = pendingConfIndex > commit && log.committed > commit;
    this.#heldFrom = isMoreHeld ? commit + 1 : Number.POSITIVE_INFINITY;
    node.tellCommitAgain(untold);
    this.#options.wake();
  }
}
