/** A live view of Raft's state. Only `progress` and `unappliedChanges` allocate. */
import { NONE, type Progress, type RawNode, type RaftRole } from "#raft";
import { type Entry, EntryType } from "#wire";

export class RaftStatus {
  /** The Ready loop sets the next four fields. */
  /** Whether a configuration change cannot be applied until its commit index is durable. */
  isChangeWaiting = false;
  /** Since when this leader's own WAL or store has delayed proposals; see `DiskMonitor`. */
  heldSinceMs: number | undefined;
  /** The last term in which some member campaigned because the leader asked it to. */
  transferTerm = 0;
  /** The number of heartbeats and appends received from a current leader. */
  leaderMessages = 0;
  /**
   * Set by `Serving` while this member cannot reach its leader or quorum. Proposals then stay
   * queued, so that they can be sent to the next leader.
   */
  isCutOff = false;
  readonly #node: RawNode;
  readonly #storage: { readonly applied: number };

  constructor(node: RawNode, storage: { readonly applied: number }) {
    this.#node = node;
    this.#storage = storage;
  }

  get leader(): bigint {
    return this.#node.raft.lead;
  }

  get role(): RaftRole {
    return this.#node.raft.role;
  }

  get isLeader(): boolean {
    return this.role === "leader";
  }

  /** Whether this member has a leader, but has not heard from it for an election timeout. */
  get isLeaderOverdue(): boolean {
    return this.#node.raft.isLeaderOverdue;
  }

  get term(): number {
    return this.#node.raft.term;
  }

  /** The last log index that is durable on this member's disk. */
  get durableIndex(): number {
    return this.#node.raft.log.unstable.offset - 1;
  }

  get committed(): number {
    return this.#node.raft.log.committed;
  }

  /** The leader's own match index: how far its own log is durable. */
  get ownMatch(): number {
    return this.#node.raft.tracker.progress(this.#node.raft.id)?.match ?? 0;
  }

  get applied(): number {
    return this.#storage.applied;
  }

  /** A member's replication progress. On a follower, only its `isLearner` field is up to date. */
  progressOf(id: bigint): Readonly<Progress> | undefined {
    return this.#node.raft.tracker.progress(id);
  }

  /** `progressOf` for every member, sorted by id; empty on a follower. */
  get progress(): ReadonlyMap<bigint, Readonly<Progress>> {
    return new Map(this.#node.status().progress);
  }

  /** The member that this one voted for in the current term; 0n for none. */
  get vote(): bigint {
    return this.#node.raft.vote;
  }

  get lastIndex(): number {
    return this.#node.raft.log.lastIndex();
  }

  get lastTerm(): number {
    return this.#node.raft.log.lastTerm();
  }

  get hasLeader(): boolean {
    return this.leader !== NONE;
  }

  /** The configuration changes in the log that are not applied yet, whether committed or not. */
  unappliedChanges(): Entry[] {
    const { log } = this.#node.raft;
    const first = Math.max(this.applied + 1, log.firstIndex());
    const entries = log.slice(first, log.lastIndex() + 1, Infinity);
    return typeof entries === "string"
      ? []
      : entries.filter(({ type }) => type !== EntryType.NORMAL);
  }

  /** Whether this member is the leader, and the first entry of its term is on its disk. */
  get isLeaderOnDisk(): boolean {
    return this.isLeader && this.#node.raft.log.term(this.ownMatch) === this.term;
  }

  /**
   * Whether Raft has accepted a snapshot and its configuration, while the store has not been
   * replaced yet.
   */
  get hasSnapshot(): boolean {
    return this.#node.raft.log.unstable.snapshot !== undefined;
  }

  /** Whether Raft has accepted the snapshot at `index`, and the store is not replaced yet. */
  isInstalling(index: number): boolean {
    return this.#node.raft.log.unstable.snapshot?.metadata.index === index;
  }
}
