/**
 * Who is told, and when, that entries of this leader's log are committed: with the next entries, at
 * once where somebody waits, and of a change of the configuration not before the disk knows.
 */
import type { RawNode } from "../../raft/index.ts";
import type { Timers } from "../../io/index.ts";
import type { Message } from "../../wire/index.ts";
import { SHARE_COMMIT_MS } from "../limits.ts";

export interface CommitNotifierOptions {
  readonly node: RawNode;
  readonly timers: Timers;
  /** The node has something to send. */
  readonly wake: () => void;
}

export class CommitNotifier {
  readonly #options: CommitNotifierOptions;
  /** Entries in this range of the log are waited for by followers' clients; 0 = none. */
  #firstAwaited = 0;
  #lastAwaited = 0;
  #isSharePlanned = false;
  /** Nobody is told yet that this index is committed, or any after it. */
  #heldFrom = Number.POSITIVE_INFINITY;

  constructor(options: CommitNotifierOptions) {
    this.#options = options;
  }

  /**
   * That the newest entries are committed must reach the others at once: clients of theirs wait, or
   * the change is about them (one that removes a member is the last that it hears).
   */
  awaitNewest(): void {
    const { raft } = this.#options.node;
    if (raft.role !== "leader") return;
    this.#lastAwaited = raft.log.lastIndex();
    if (this.#firstAwaited === 0) this.#firstAwaited = this.#lastAwaited;
  }

  /** Somebody is to hear of a commit at once, or as soon as the disk knows it. */
  get isAwaited(): boolean {
    return this.#firstAwaited !== 0 || this.isHeld;
  }

  /**
   * Followers learn of a new commit index with the next entries, or a moment later; at once when
   * clients of theirs wait for it. On its own it costs each of them a message and an answer.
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
      timers.after(SHARE_COMMIT_MS, () => {
        this.#isSharePlanned = false;
        node.shareCommit(committed);
        // While writes follow each other their appends have told it: no turn is needed.
        this.share();
        if (node.hasReady()) wake();
      });
    }
  }

  /* Changes of the configuration (docs/design/replication.md) */

  /** `commit` needs to be durable, and `durable` to be called then. */
  get isHeld(): boolean {
    return this.#heldFrom !== Number.POSITIVE_INFINITY;
  }

  /** The commit index moved. On the disk it is `durableCommit`. */
  committed(commit: number, durableCommit: number): void {
    // A new leader does not look for changes among the entries before its own: `pendingConfIndex`
    // is the last of them all then, and the change may be any.
    const { pendingConfIndex } = this.#options.node.raft;
    if (pendingConfIndex <= durableCommit || commit <= durableCommit || this.isHeld) return;
    this.#heldFrom = durableCommit + 1;
  }

  /** Makes a message that is about to go say no more than may be said. */
  limit(message: Message): void {
    if (message.commit >= this.#heldFrom) message.commit = this.#heldFrom - 1;
  }

  /** The disk knows that this much is committed. */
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
