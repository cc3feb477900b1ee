/**
 * A member as the API layer (src/api/) sees it. Results arrive through callbacks rather
 * than promises, which keeps the write path free of per-request allocations.
 */
import type { ApplyResponse, DowngradeInfo } from "#apply";
import type { Caller } from "#auth";
import type { RepairEventRow } from "#integrity";
import type { MetricSource } from "#prometheus";
import type { RaftRole } from "#raft";
import type { Finding } from "#runbook";
import type { Requester, Scheduler } from "#scheduler";
import type { V2Reader } from "#v2store";
import type { AlarmMember, RaftOperation, StateDigest } from "#wire";
import type {
  ClusterMember,
  MemberCluster,
  MemberNegotiation,
  MemberFault,
  MemberKv,
  MemberMaintenance,
  Waiter,
} from "./core/common/types.ts";
import type { PeerCalls } from "./core/cluster/peer-calls.ts";
import type { MemberServing } from "./core/replication/serving.ts";
import type { Services } from "./features/all.ts";

export interface MemberStatus {
  /** The leader's ID, or 0n if none is known. */
  readonly leader: bigint;
  readonly raftTerm: number;
  /** The member that this member voted for in `raftTerm`, or 0n for none. */
  readonly raftVote: bigint;
  readonly raftRole: RaftRole;
  /** The commit index. */
  readonly raftIndex: number;
  readonly raftAppliedIndex: number;
  readonly isLearner: boolean;
  readonly dbSizeBytes: number;
  readonly dbSizeInUseBytes: number;
  readonly quotaBytes: number;
  readonly quotaUsedBytes: number;
}

/** The member's identity and its view of the cluster. All reads are local. */
export interface MemberInfo {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly raftTerm: number;
  /** 0n when no leader is known. */
  readonly leader: bigint;
  /** Whether response headers name the leader, as they do from etcd 3.8 on. */
  readonly namesLeader: boolean;
  readonly isLearner: boolean;
  /** Whether the member refuses clients because it is corrupt, diverged, rolled back or fenced. */
  readonly isQuarantined: boolean;
  /** The evidence of a disk rollback; undefined when there is none. */
  readonly rollbackEvidence: string | undefined;
  readonly currentRevision: number;
  readonly compactRevision: number;
  readonly keyCount: number;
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

/** What the metrics and status pages report. */
export interface MemberDiagnostics {
  readonly name: string;
  /**
   * Problems that keep the member from taking its full part in the cluster. Anyone may read them.
   */
  faults(): readonly MemberFault[];
  /** Problems that do not affect health probes. Users may read them, but some are for root only. */
  findings(isRoot: boolean): readonly Finding[];
  /**
   * Returns the member's metrics. Call it again for each scrape, because some values are captured
   * at the time of the call.
   */
  metrics(): MetricSource[];
  /** Faults found and repairs made, oldest first, across restarts. */
  readonly repairEvents: readonly RepairEventRow[];
  /** The digest of the applied state; undefined while it is unknown. */
  readonly stateDigest: StateDigest | undefined;
}

export interface CoreMember extends MemberInfo, MemberDiagnostics {
  readonly scheduler: Scheduler;
  readonly serving: MemberServing;
  readonly peerCalls: PeerCalls;
  readonly negotiation: MemberNegotiation;
  /** The v2 API's keys. A snapshot replaces this object. */
  readonly v2: V2Reader;
  readonly kv: MemberKv;
  readonly cluster: MemberCluster;
  readonly maintenance: MemberMaintenance;
  /**
   * Replicates and applies `operation`. Fails if applying it fails, or because of the quota,
   * back-pressure or a lost leader.
   *
   * A request without `caller` is anonymous. A request with `requester` shares batches fairly with
   * other clients, and a request without `requester` goes ahead of all clients.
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
  /**
   * Call this when a read finds store corruption. It starts a repair, or raises this member's
   * CORRUPT alarm if no repair is possible.
   */
  reportCorruption(error: Error): void;
}

/** The core's API, plus each feature's service under its name, such as `member.quotas`. */
export type Member = CoreMember & Services;
