/** The leader's record of each member's replication progress and flow control. */
import { assert } from "#base";
import { Inflights } from "./inflights.ts";

/**
 * How the leader sends to a member:
 * - `probe`: one message at a time, until the last matching index is found.
 * - `replicate`: pipelined, up to the inflight limits.
 * - `snapshot`: paused while a snapshot is in flight.
 */
export type ProgressState = "probe" | "replicate" | "snapshot";

export interface ProgressOptions {
  readonly next: number;
  readonly isLearner: boolean;
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
}

/**
 * The leader's view of one member's log (thesis 3.5; pipelining 10.2.1).
 *
 * Invariant: `match < next`. In state `snapshot`, `next` is `pendingSnapshot + 1` unless a later
 * index was acknowledged. In `probe`, at most one message with entries is in flight. In
 * `replicate`, the entries in `(match, next)` are in flight.
 */
export class Progress {
  state: ProgressState = "probe";
  isLearner: boolean;
  /** Whether the member has responded since the leader last checked its quorum. */
  isRecentlyActive = false;
  /** Index of the snapshot in flight; 0 if none. */
  pendingSnapshot = 0;
  /** Highest commit index that was sent in an append or heartbeat. Invariant: below `next`. */
  sentCommit = 0;
  readonly inflights: Inflights;
  /** Whether appends are paused until the member responds to an append or a heartbeat. */
  isFlowPaused = false;
  #match = 0;
  #next: number;

  constructor(options: ProgressOptions) {
    this.#next = options.next;
    this.isLearner = options.isLearner;
    this.inflights = new Inflights(options.inflightMessagesMax, options.inflightBytesMax);
  }

  /** Highest index known to be durable on the member. */
  get match(): number {
    return this.#match;
  }

  /** Next index to send. */
  get next(): number {
    return this.#next;
  }

  get isPaused(): boolean {
    return this.state === "snapshot" || this.isFlowPaused;
  }

  /** Resets the progress for a new term or role. */
  restart(match: number, next: number): void {
    assert(match < next, "progress: match must stay below next");
    this.#enter("probe");
    this.#match = match;
    this.#next = next;
    this.sentCommit = 0;
    this.isRecentlyActive = false;
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.isFlowPaused = false;
    this.pendingSnapshot = 0;
    this.inflights.reset();
  }

  becomeProbe(): void {
    // If a snapshot was sent, assume that it arrived, and probe from the index after it. If it did
    // not arrive, the member rejects the first probe.
    const snapshotIndex =
      this.state === "snapshot" ? Math.max(this.#match, this.pendingSnapshot) : 0;
    this.#enter("probe");
    this.#next = Math.max(this.#match, snapshotIndex) + 1;
    this.#capSentCommit();
  }

  /**
   * Discards the member's acknowledgements, and resumes probing near its last known log position.
   * Probing does not always restart at `match`: on a new leader `match` is 0, and probing there
   * would trigger a needless snapshot.
   */
  forget(): void {
    const next = this.state === "replicate" ? this.#match + 1 : this.#next;
    this.#enter("probe");
    this.#match = 0;
    this.#next = next;
    this.#capSentCommit();
  }

  becomeReplicate(): void {
    this.#enter("replicate");
    this.#next = this.#match + 1;
  }

  becomeSnapshot(index: number): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
    this.#next = Math.max(this.#match, index) + 1;
    this.sentCommit = index;
  }

  #capSentCommit(): void {
    if (this.sentCommit >= this.#next) this.sentCommit = this.#next - 1;
  }

  /** Notes that `count` entries from `next` on were sent. */
  sent(count: number, bytes: number): void {
    assert(this.state !== "snapshot", "progress: entries sent while a snapshot is on its way");
    if (this.state === "probe") {
      if (count > 0) this.isFlowPaused = true;
      return;
    }
    if (count > 0) {
      this.#next += count;
      this.inflights.add(this.#next - 1, bytes);
    }
    // Pause when the limit on unacknowledged appends is reached. Each heartbeat response still
    // allows one empty append, so that replication recovers if the acknowledgements were lost.
    this.isFlowPaused = this.inflights.isFull;
  }

  /** Whether telling the member that `index` is committed can move its commit index. */
  canRaiseCommit(index: number): boolean {
    return index > this.sentCommit && this.sentCommit < this.#next - 1;
  }

  /** Records an acknowledgement, which may be stale or repeated. Returns whether `match` moved. */
  acknowledge(index: number): boolean {
    if (index <= this.#match) return false;
    this.#match = index;
    if (index >= this.#next) this.#next = index + 1;
    this.isFlowPaused = false;
    return true;
  }

  /**
   * Lowers `next` after the member rejected an append at `rejected`; `hint` is where its log may
   * match. Returns false if the rejection is stale.
   */
  stepBack(rejected: number, hint: number): boolean {
    if (this.state === "replicate") {
      // Each append since the last probe follows `match` or a message in flight. Any other was sent
      // before that probe, so its entries have been sent again already. etcd sends them once more
      // for each such rejection, which can keep a slow link busy for several times as long.
      if (rejected <= this.#match || !this.inflights.hasEnd(rejected)) return false;
      this.#next = this.#match + 1;
    } else {
      if (this.#next - 1 !== rejected) return false;
      this.#next = Math.max(Math.min(rejected, hint + 1), this.#match + 1);
      this.isFlowPaused = false;
    }
    this.#capSentCommit();
    return true;
  }
}
