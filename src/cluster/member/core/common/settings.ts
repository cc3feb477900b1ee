import type { CommitInterval } from "#backend";
import type { RollbackProtection } from "#integrity";
import type { PasswordHasher, TokenSigner } from "#io";
import type { MemoryBudgets } from "./budgets.ts";

/** How much history automatic compaction keeps. */
export type Retention =
  | { readonly mode: "off" }
  | { readonly mode: "revision"; readonly revisions: number }
  | { readonly mode: "periodic"; readonly periodMs: number }
  /** As much as fits, and at least `periodMs`. */
  | { readonly mode: "space"; readonly periodMs: number };

/** What the flags of automatic compaction ask a fleet for. */
export interface CompactionRequest {
  readonly retention: Retention;
  /** False if only the retention is given. */
  readonly namesMode: boolean;
}

export interface AuthSettings {
  readonly hasher: PasswordHasher;
  /** Signs JWTs; undefined if simple tokens are used. */
  readonly signer: TokenSigner | undefined;
  readonly simpleTokenTtlMs: number;
}

/**
 * A member's settings. Their defaults are set in server/, and match etcd's where etcd has the
 * setting.
 */
export interface MemberSettings {
  readonly quotaBytes: number;
  /** Whether the storage backend compresses values. Default: false. */
  readonly compressesValues?: boolean;
  readonly requestBytesMax: number;
  /** When applied changes are committed to the store. A field that is 0 takes the default. */
  readonly commitInterval: CommitInterval;
  readonly snapshotCount: number;
  /** Entries kept for members that lag, before they need a snapshot (RA-05). */
  readonly snapshotCatchUpEntries: number;
  readonly walsMax: number;
  /** The size at which a WAL segment is cut; the WAL's default when missing. */
  readonly logSegmentBytes?: number;
  /** Bytes of the log's newest entries kept in memory; RaftStorage's own limit when missing. */
  readonly logCacheBytes?: number;
  /** The limit on log bytes in memory while entries cannot be applied. */
  readonly logMemoryBytes?: number;
  /** The delay before the first scrub of the store and WAL; the scrubber's default when missing. */
  readonly verifyAfterMs?: number;
  /**
   * V8's heap limit, from which the limits on leases and on keys per response are derived. If it is
   * unset, those limits do not apply.
   */
  readonly heapLimitBytes?: number;
  /**
   * Budgets that shrink the member's queues and buffers to fit its memory limit. Unset if there is
   * no memory limit.
   */
  readonly memory?: MemoryBudgets | undefined;
  /** How many keys a large request deletes or reads per event-loop iteration. */
  readonly applySliceUnits?: number;
  readonly electionTimeoutMs: number;
  /** One Raft tick (RA-01). */
  readonly heartbeatMs: number;
  /** Whether the first election timeout is shortened once a quorum is connected. */
  readonly electionTickAdvance: boolean;
  readonly preVote: boolean;
  /** Leadership moves to the healthy voter with the highest priority. */
  readonly leaderPriority: number;
  readonly strictReconfig: boolean;
  readonly learnersMax: number;
  /** Whether this member serves clients as a replica while it is a learner. Default: false. */
  readonly isReplica?: boolean;
  readonly compactStepRecords: number;
  readonly compactRestMs: number;
  readonly retention: Retention;
  /** Under an agent, this takes the place of `retention`. Missing if neither flag is given. */
  readonly compactionRequest?: CompactionRequest | undefined;
  /** Whether a starting member waits indefinitely for unreachable peers before it votes. */
  readonly rollbackProtection: RollbackProtection;
}

/** The election timeout in Raft ticks. */
export function electionTicksOf({ electionTimeoutMs, heartbeatMs }: MemberSettings): number {
  return Math.max(2, Math.round(electionTimeoutMs / heartbeatMs));
}

/** How long a request may wait for the cluster, as in etcd (FR-08). */
export function requestTimeoutMsOf({
  electionTimeoutMs,
}: Pick<MemberSettings, "electionTimeoutMs">): number {
  return 5_000 + 2 * electionTimeoutMs;
}
