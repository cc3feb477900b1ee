/**
 * A member as the API layer (src/api/) sees it. Results arrive through callbacks rather
 * than promises, which keeps the write path free of per-request allocations.
 */
import type { ApplyResponse, DowngradeInfo, ReadTxnOutcome, FeatureName } from "#apply";
import type { Authorizer, AuthReader, Caller } from "#auth";
import type { Counter, Histogram, SlicedTask, Wait } from "#base";
import type { RepairEventKind, RepairEventRow } from "#integrity";
import type { EtcdError } from "#errors";
import type { HashOutcome, RangeCursor, RangeQuery, Store } from "#mvcc";
import type { DiskSpaceFound, LeaseAnswer, PeerRelease } from "#io";
import type { LimitKind, Usage } from "#quotas";
import type { V2Reader } from "#v2store";
import type { WatchSink, WatchStats, WatchStream } from "#watch";
import type {
  AlarmMember,
  AuthRequest,
  QuotaSpec,
  RangeRequest,
  RangeResponse,
  RaftOperation,
  StateDigest,
  TxnRequest,
} from "#wire";
import type { MemoryBudgets } from "./budgets.ts";
import type { Finding } from "#runbook";
import type { Role } from "#raft";
import type { PacerMetrics, Requester, Scheduler } from "#scheduler";

/** Receives a request's result: either `done` or `refused` is called, exactly once. */
export interface Waiter<T> {
  done(result: T): void;
  refused(error: EtcdError): void;
}

export interface ClusterMember {
  readonly id: bigint;
  /** Empty until the member has published its attributes. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface MemberStatus {
  /** The leader's ID, or 0n if none is known. */
  readonly leader: bigint;
  readonly raftTerm: number;
  /** The member that this one voted for in that term, or 0n. */
  readonly raftVote: bigint;
  readonly raftRole: Role;
  /** The commit index. */
  readonly raftIndex: number;
  readonly raftAppliedIndex: number;
  readonly isLearner: boolean;
  readonly dbSizeBytes: number;
  readonly dbSizeInUseBytes: number;
  readonly quotaBytes: number;
}

/** The result of a membership change. */
export interface MembershipChange {
  /** The affected member; undefined after a removal. */
  readonly member: ClusterMember | undefined;
  /** All members after the change. */
  readonly members: readonly ClusterMember[];
}

/** The store as one bbolt file, made while it is read, with its SHA-256 as last chunk (MA-07). */
export interface SnapshotStream {
  /** Storage version, such as "3.7.0". */
  readonly version: string;
  /** The file's chunks in order. Abandoning the iteration releases the read view of the store. */
  readonly chunks: AsyncIterable<{ readonly remainingBytes: number; readonly blob: Buffer }>;
}

/** Counts and durations since startup, collected when the metrics page is read. */
export interface MemberMetrics {
  readonly fsyncSeconds: Histogram;
  readonly walWriteBytes: Counter;
  readonly commitSeconds: Histogram;
  readonly watch: WatchStats;
  readonly leases: { readonly count: number; readonly expired: number; readonly renewed: number };
  readonly operations: {
    readonly puts: number;
    readonly deletes: number;
    readonly txns: number;
    readonly ranges: number;
    readonly leasesGranted: number;
    readonly leasesRevoked: number;
  };
  readonly proposalsPending: number;
  readonly proposalsFailed: number;
  /** Proposals that wait for a batch, those shed from a full queue, and the window's bytes. */
  readonly batching: { readonly waiting: number; readonly shed: number; readonly window: number };
  readonly keys: number;
  /** The memory that the key index, leases and v2 keys take. */
  readonly stateBytes: number;
  /** As last checked, the free and total bytes of the disk that holds the store. */
  readonly diskSpace: DiskSpaceFound | undefined;
  readonly compactRevision: number;
  readonly store: Store["stats"];
  readonly compactionPauseMs: { readonly index: Histogram; readonly delete: Histogram };
  readonly isDefragmenting: boolean;
  readonly leaseTtlSeconds: Histogram;
  readonly snapshotSaveSeconds: Histogram;
  readonly authRevision: number;
  readonly repair?: RepairMetrics;
  readonly pacing?: PacerMetrics;
  /** Raft and membership counters. */
  readonly cluster?: ClusterMetrics;
}

/** Counters of integrity checks and repairs; see integrity/. */
export interface RepairMetrics {
  /** Faults found and repairs made since startup, by kind. */
  readonly events: ReadonlyMap<RepairEventKind, number>;
  /** State digest mismatches found. */
  readonly mismatches: number;
  /** Bytes of the store and WAL that the scrubber has verified, and its complete passes. */
  readonly verifiedBytes: number;
  readonly verifyPasses: number;
}

export interface ClusterMetrics {
  /** Leader changes seen, including a leader that returns after being lost. */
  readonly leaderChanges: number;
  /** Heartbeats that were sent late because the event loop was blocked. */
  readonly heartbeatSendFailures: number;
  /** Read rounds that had to be retried, and reads that timed out. */
  readonly slowReadIndexes: number;
  readonly readIndexesFailed: number;
  readonly learnerPromotions: number;
  /** Refused learner promotions, counted by error ID, such as "MemberLearnerNotReady". */
  readonly learnerPromotionFailures: ReadonlyMap<string, number>;
  /** Snapshots being installed now: 0 or 1. */
  readonly snapshotsBeingApplied: number;
  /** This member's leader priority, and whether it leads because of an operator's move-leader. */
  readonly leaderPriority: number;
  readonly isLeaderHeld: boolean;
  /** Leadership transfers from this member to one with a higher priority. */
  readonly priorityTransfers: number;
}

/** The member's identity and its view of the cluster. All reads are local. */
export interface MemberInfo {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly raftTerm: number;
  /** 0n when no leader is known. */
  readonly leader: bigint;
  readonly isLearner: boolean;
  /** Its state is corrupt, diverged or rolled back: it serves no client until it is repaired. */
  readonly isQuarantined: boolean;
  /** The evidence of a disk rollback; undefined when there is none. */
  readonly rollbackEvidence: string | undefined;
  readonly currentRevision: number;
  /** For example "3.7.0"; undefined until the leader has decided it. */
  readonly clusterVersion: string | undefined;
  /** Distinguishes a restored or re-created cluster from its predecessor with the same id. */
  readonly incarnation: string | undefined;
  readonly downgrade: DowngradeInfo;
  status(): MemberStatus;
  members(): readonly ClusterMember[];
  /** Whether `id` was a member and has been removed. */
  isRemovedMember(id: bigint): boolean;
  alarms(): readonly AlarmMember[];
  /** Calls `run` whenever the leader changes or is lost. Returns a function that unsubscribes. */
  onLeaderChange(run: (leader: bigint) => void): () => void;
}

/** A diagnosed problem, and whether clients should be sent to another member because of it. */
export interface MemberFinding extends Finding {
  readonly isBlocking: boolean;
  /** In a conflict between two cluster incarnations, the members of the other one. */
  readonly peers?: readonly Pick<ClusterMember, "name" | "peerUrls" | "clientUrls">[];
}

/** What the metrics and status pages report. */
export interface MemberDiagnostics {
  readonly name: string;
  /** What is wrong with this member now, and what to do about it. */
  findings(): readonly MemberFinding[];
  readonly metrics: MemberMetrics;
  /** Faults found and repairs made, oldest first, across restarts. */
  readonly repairEvents: readonly RepairEventRow[];
  /** The digest of the applied state; undefined while it is unknown. */
  readonly stateDigest: StateDigest | undefined;
}

/** Reads of the local store. They are linearizable only after `Member.readIndex`. */
export interface MemberKv {
  /** What to wait for before `range`, so that it causes no pause. */
  prepareRange(request: RangeRequest): Wait;
  /** Only for one key or a count (`isShortRange`). */
  range(request: RangeRequest): RangeResponse | EtcdError;
  openRange(query: RangeQuery): RangeCursor | EtcdError;
  /** A transaction that only reads (TX-12). A large one returns a task to finish or cancel. */
  readTxn(request: TxnRequest): ReadTxnOutcome | SlicedTask<ReadTxnOutcome>;
  openWatchStream(sink: WatchSink): WatchStream;
}

/** Lease operations that do not go through the log. Grant and revoke use `Member.propose`. */
export interface MemberLeases {
  /** An id for a grant that names none (LE-01). */
  newId(): bigint;
  /** The TTL that a grant gets after the minimum is applied (LE-02). */
  effectiveTtlSeconds(ttlSeconds: number): number;
  /** Yields the renewed TTL in seconds, or 0 for an unknown or expired lease (LE-04). */
  keepAlive(leaseId: bigint, waiter: Waiter<number>): void;
  /** A lease's granted and remaining TTL, as answered by the leader (LE-05). */
  times(
    leaseId: bigint,
    withKeys: boolean,
    waiter: Waiter<LeaseAnswer>,
    requester?: Requester,
  ): void;
  /** The IDs of all leases, sorted by expiry (LE-06). */
  list(): bigint[];
}

/** Changes of membership and leadership (CL-01 to CL-08). */
export interface MemberCluster {
  /** The new member's id is derived from its peer URLs (ID-01). */
  add(peerUrls: readonly string[], isLearner: boolean, waiter: Waiter<MembershipChange>): void;
  remove(id: bigint, waiter: Waiter<MembershipChange>): void;
  update(id: bigint, peerUrls: readonly string[], waiter: Waiter<MembershipChange>): void;
  /** Forwarded to the leader, which knows whether the learner has caught up (CL-08). */
  promote(id: bigint, waiter: Waiter<MembershipChange>, token?: string): void;
  /** Fails with NotLeader on any member but the leader (MA-08). */
  moveLeader(target: bigint, waiter: Waiter<void>): void;
}

export interface MemberPriority {
  readonly id: bigint;
  readonly name: string;
  /** The priority in force. */
  readonly priority: number;
  /** The member's --leader-priority. */
  readonly flag: number;
  /** `priority` was set at run time. */
  readonly isOverridden: boolean;
}

/** Leader priorities. Promises reject with an EtcdError. */
export interface MemberPriorities {
  /** As applied on this member. */
  list(): MemberPriority[];
  /** Overrides a member's flag, or with undefined returns to it. Also does what `release` does. */
  set(id: bigint, priority: number | undefined): Promise<void>;
  /** An operator chose the current leader, so priorities do not move it. */
  readonly isHeld: boolean;
  /** Holds the current leader for the rest of its term, in the background. Logs a failure. */
  hold(): void;
  /** Ends a hold, and the backoff from members that failed as leaders. */
  release(): Promise<void>;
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

/** Authentication. Promises reject with an EtcdError. */
export interface MemberAuth {
  /** Users and roles as applied on this member. */
  readonly store: AuthReader;
  readonly authorizer: Authorizer;
  /** Undefined for an invalid token, whose cause is logged. Call `prepare` first. */
  callerOf(token: string, remoteAddress: string): Caller | undefined;
  /** The user of a valid token. Unlike `callerOf`, it neither logs nor counts as a use. */
  userOf(token: string): string | undefined;
  /** Logs that a request was refused because its token was issued at another auth revision. */
  logOutdated(caller: Caller, remoteAddress: string): void;
  /** If needed, verifies a new JWT's signature, or awaits the entry that issued a simple token. */
  prepare(token: string, requester?: Requester): Promise<void> | undefined;
  /** Resolves to a new token. `isAbandoned` lets a queued password check be skipped. */
  login(
    name: string,
    password: string,
    isAbandoned: () => boolean,
    requester?: Requester,
  ): Promise<string>;
  /** Like `login`, but against the local state, and without a token or a log entry. */
  checkPassword(
    name: string,
    password: string,
    isAbandoned: () => boolean,
    requester?: Requester,
  ): Promise<Caller>;
  hashPassword(password: string): Promise<Buffer>;
  /** Replicates a change to users, roles or auth settings. Fails if a member lacks auth support. */
  change(request: AuthRequest, caller: Caller): Promise<void>;
  /** Calls `listener` when a permission may have been lost. Returns a function to unsubscribe. */
  onChange(listener: () => void): () => void;
}

/** A quota and its usage. That of a user is as seen by this member. */
export interface QuotaStatus extends Readonly<Usage> {
  readonly spec: QuotaSpec;
  /** The prefix's existing keys are still being counted, and its limits are not yet enforced. */
  readonly isCounting: boolean;
  /** The user's peak of the last 5 to 10 minutes, including refused requests. */
  readonly requestsPerSecond: number;
}

/** Quotas for prefixes and users. Promises reject with an EtcdError. */
export interface MemberQuotas {
  /** As applied on this member: prefixes in order, then users in order. */
  list(): QuotaStatus[];
  /** Creates or replaces a quota. Fails if a member lacks support for quotas. */
  set(spec: QuotaSpec, caller: Caller): Promise<void>;
  /** Deletes the quota of the prefix or user in `spec`. Call `Member.readIndex` first. */
  delete(spec: QuotaSpec, caller: Caller): Promise<void>;
  /** Whether any user has a request rate quota. */
  readonly limitsUsers: boolean;
  /** Counts one request of `user`. Returns the error that refuses it, if any. */
  admit(user: string): EtcdError | undefined;
  /** Requests over a limit since startup. */
  readonly exceeded: Record<"refused" | "warned", Record<LimitKind, number>>;
}

/** A member that keeps the cluster from using a feature. */
export interface FeatureObstacle {
  readonly id: bigint;
  /** The member's name; empty if it has never started. */
  readonly name: string;
  /** The release that the member runs; undefined if no peer has ever been connected to it. */
  readonly release: PeerRelease | undefined;
}

export interface MemberFeatures {
  /** What a member runs, also while it is down; undefined if that is not known. */
  releaseOf(id: bigint): PeerRelease | undefined;
  /** The members that may not support `feature`. Propose its entries only if there are none. */
  obstacles(feature: FeatureName): FeatureObstacle[];
}

/** A member's memory under a limit. */
export interface MemberMemory {
  readonly budgets: MemoryBudgets;
  /** As last measured. */
  readonly usedBytes: number;
  /** Requests refused, and garbage collections forced, because the use was high. */
  readonly refused: number;
  readonly reclaims: number;
  /** Asked to free memory when a reclaim was not enough. Returns whether it has freed any. */
  onShort: ((wantedBytes: number) => boolean) | undefined;
  /** Announces work that takes about `bytes`, so that a flood is noticed before the next tick. */
  allocates(bytes: number): void;
  /** Like `allocates`, for work that can be refused. Undefined if there is enough memory. */
  refusalOf(bytes: number): EtcdError | undefined;
}

export interface Member extends MemberInfo, MemberDiagnostics {
  /** Undefined without a memory limit. */
  readonly memory?: MemberMemory | undefined;
  readonly scheduler: Scheduler;
  readonly features: MemberFeatures;
  readonly auth: MemberAuth;
  readonly quotas: MemberQuotas;
  readonly priorities: MemberPriorities;
  /** The v2 API's keys. A snapshot replaces this object. */
  readonly v2: V2Reader;
  readonly kv: MemberKv;
  readonly leases: MemberLeases;
  readonly cluster: MemberCluster;
  readonly maintenance: MemberMaintenance;
  /**
   * Replicates and applies `operation`. Fails with the error of the apply, or because of the quota,
   * back-pressure or a lost leader. Without `caller` the request is anonymous. With `requester`
   * it shares batches fairly with other clients; without, it goes ahead of them.
   */
  propose(
    operation: RaftOperation,
    waiter: Waiter<ApplyResponse>,
    caller?: Caller,
    requester?: Requester,
  ): void;
  /** Calls the waiter, perhaps at once, when a local read would be linearizable (KV-10). */
  readIndex(waiter: Waiter<void>, requester?: Requester): void;
  /**
   * Like `readIndex`, for health checks: while a large entry is being applied, it waits only for
   * progress, not for the entry's end. A read that follows is therefore not linearizable.
   */
  probe(waiter: Waiter<void>): void;
  /** A read found corruption: starts a repair, or raises this member's CORRUPT alarm. */
  reportCorruption(error: Error): void;
}
