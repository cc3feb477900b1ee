/** The interfaces and types that the member's core components implement or share. */
import type { FeatureName, MemberRecord, ReadTxnOutcome, ResponseCheck } from "#apply";
import type { SlicedTask, Wait } from "#base";
import type { EtcdError } from "#errors";
import type { HashOutcome, RangeCursor, RangeQuery } from "#mvcc";
import type { PeerRelease } from "#peer-api";
import type { Finding } from "#runbook";
import type { Presence } from "#scheduler";
import type { WatchSink, WatchStream } from "#watch";
import type { RangeRequest, RangeResponse, RequestOp, TxnRequest } from "#wire";

/** Receives a request's result: either `done` or `refused` is called, exactly once. */
export interface Waiter<T> {
  /** The client's call, if any. If the client has gone, its request is not proposed. */
  readonly call?: Presence | undefined;
  done(result: T): void;
  refused(error: EtcdError): void;
}

export type ClusterMember = MemberRecord;

/** The result of a membership change. */
export interface MembershipChange {
  /** The affected member; undefined after a removal. */
  readonly member: ClusterMember | undefined;
  /** All members after the change. */
  readonly members: readonly ClusterMember[];
}

/** Streams the store as a bbolt file generated on the fly, followed by its SHA-256 (MA-07). */
export interface SnapshotStream {
  /** Storage version, such as "3.7.0". */
  readonly version: string;
  /**
   * The file's chunks in order, each valid until the next. Abandoning the iteration releases the
   * read view of the store.
   */
  readonly chunks: AsyncIterable<{ readonly remainingBytes: number; readonly blob: Buffer }>;
}

/** A diagnosed problem, and whether clients should be sent to another member because of it. */
export interface MemberFault extends Finding {
  readonly isBlocking: boolean;
  /** In a conflict between two cluster incarnations, the members of the other one. */
  readonly peers?: readonly Pick<ClusterMember, "name" | "peerUrls" | "clientUrls">[];
}

/** Reads of the local store. They are linearizable only after `Member.readIndex`. */
export interface MemberKv {
  /**
   * Prepares the data for `range`. Await the result so that `range` does not block the event loop.
   */
  prepareRange(request: RangeRequest): Wait;
  /**
   * Serves a request for a single key or a count (`isShortRange`). Use `openRange` for any other
   * range.
   */
  range(request: RangeRequest): RangeResponse | EtcdError;
  openRange(query: RangeQuery): RangeCursor | EtcdError;
  /**
   * Runs a read-only transaction (TX-12). For a large transaction it returns a task, which the
   * caller must finish or cancel.
   */
  readTxn(request: TxnRequest): ReadTxnOutcome | SlicedTask<ReadTxnOutcome>;
  /**
   * Reads a sorted or filtered range, as a transaction of that one operation. `onHeld` is told
   * about how much memory the result takes so far.
   */
  select(
    request: RangeRequest,
    onHeld: (bytes: number) => void,
  ): ReadTxnOutcome | SlicedTask<ReadTxnOutcome>;
  /**
   * Measures the response that a write would get now. For a large one it returns a task, which the
   * caller must finish or cancel.
   */
  checkResponse(write: RequestOp): ResponseCheck | SlicedTask<ResponseCheck>;
  openWatchStream(sink: WatchSink): WatchStream;
}

/** Changes of membership and leadership (CL-01 to CL-08). */
export interface MemberCluster {
  /** Why the strict reconfiguration checks would refuse `add` now. Needs no quorum. */
  refusalToAdd(isLearner: boolean): EtcdError | undefined;
  refusalToRemove(id: bigint): EtcdError | undefined;
  /** The new member's id is derived from its peer URLs (ID-01). */
  add(peerUrls: readonly string[], isLearner: boolean, waiter: Waiter<MembershipChange>): void;
  remove(id: bigint, waiter: Waiter<MembershipChange>): void;
  update(id: bigint, peerUrls: readonly string[], waiter: Waiter<MembershipChange>): void;
  /** Forwarded to the leader, which knows whether the learner has caught up (CL-08). */
  promote(id: bigint, waiter: Waiter<MembershipChange>, token?: string): void;
  /** Fails with NotLeader on any member but the leader (MA-08). */
  moveLeader(target: bigint, waiter: Waiter<void>): void;
}

/** Operations on the whole store. */
export interface MemberMaintenance {
  hash(): Promise<number>;
  hashKv(revision: number): Promise<HashOutcome | EtcdError>;
  /** The HashKV computed during a recent compaction at `revision`, served to clients as in etcd. */
  compactionHash(revision: number): HashOutcome | undefined;
  defragment(): Promise<void>;
  snapshot(): Promise<SnapshotStream>;
  /** Resolves when the deletions of all applied compactions are on disk (CP-02). */
  compactionFinished(): Promise<void>;
}

/** A member that keeps the cluster from using a feature. */
export interface BlockingMember {
  readonly id: bigint;
  /** The member's name; empty if it has never started. */
  readonly name: string;
  /** The release that the member runs; undefined if no peer has ever been connected to it. */
  readonly release: PeerRelease | undefined;
}

export interface MemberNegotiation {
  /** The release that a member runs, or last ran if it is down; undefined if unknown. */
  releaseOf(id: bigint): PeerRelease | undefined;
  /** The members that may not support `feature`. Propose its entries only if there are none. */
  blockingMembers(feature: FeatureName): BlockingMember[];
  /** Whether a member is known to run etcd. */
  readonly hasEtcd: boolean;
}
