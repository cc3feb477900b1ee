/**
 * Interfaces of the state machine, which turns a committed entry into effects and a result. No
 * clock, randomness, flag, file size or leadership may change that result.
 */
import type { SlicedTask } from "#base";
import type { Authorizer, AuthReader } from "#auth";
import type { EtcdError } from "#errors";
import type { LineageRecorder } from "#lineage";
import type { RevisionChanges } from "#mvcc";
import type { QuotaReader } from "#quotas";
import type { V2Reader } from "#v2store";
import type {
  ConfState,
  DeleteRangeResponse,
  PutResponse,
  RaftRequest,
  RangeResponse,
  TxnResponse,
} from "#wire";
import type { BootstrapRecord } from "./bootstrap-record.ts";
import type { FeatureResult, States } from "./stored-features.ts";

export type ApplyResponse =
  | { readonly kind: "put"; readonly put: PutResponse }
  | { readonly kind: "deleteRange"; readonly deleteRange: DeleteRangeResponse }
  | { readonly kind: "txn"; readonly txn: TxnResponse }
  | { readonly kind: "range"; readonly range: RangeResponse }
  /** The entry had its effects, but the response to it is over a limit and was not built. */
  | { readonly kind: "responseTooLarge"; readonly error: EtcdError }
  | { readonly kind: "compaction"; readonly revision: number }
  | FeatureResult
  | { readonly kind: "clusterVersionSet" }
  | { readonly kind: "memberAttributesSet" }
  | { readonly kind: "downgradeInfoSet" };

/**
 * The result of applying an entry. An EtcdError means that every member rejected the entry, and it
 * had no effect.
 */
export type ApplyOutcome = ApplyResponse | EtcdError;

/** The outcome of an entry or, for a large one, a task that finishes applying it in steps. */
export type Applying = ApplyOutcome | SlicedTask<ApplyOutcome>;

/** Whether the cluster is being downgraded to the previous minor version (MA-09). */
export interface DowngradeInfo {
  readonly enabled: boolean;
  /** The version to downgrade to, such as "3.6.0"; empty when no downgrade is enabled. */
  readonly targetVersion: string;
}

/** A row of the table `members`. */
export interface MemberRecord {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
  /** Empty until the member has published its attributes. */
  readonly name: string;
  readonly clientUrls: readonly string[];
}

export interface Machine {
  /**
   * Applies one normal entry. Changes reach the watch hub through `onChanges` before it returns. If
   * `isWaited` is false, nobody reads the result, so work that only the result needs may be skipped
   * (TX-16). An entry at or below the applied index has no effect and returns ALREADY_APPLIED
   * (AP-01).
   */
  apply(index: number, term: number, request: RaftRequest, isWaited: boolean): ApplyOutcome;
  /**
   * Like `apply`, but a large entry returns a task that does the rest. Until the task has finished,
   * readers see the state before the entry, and the caller must neither apply another entry nor
   * commit the backend. If the task is canceled, the backend must be abandoned.
   */
  applyInSlices(index: number, term: number, request: RaftRequest, isWaited: boolean): Applying;
  /** The work that the last entry took. One unit is about the cost of deleting one key. */
  readonly lastWork: number;
  /** Whether the comparisons held, for the last transaction and then each nested one that ran. */
  readonly lastTxnPath: readonly boolean[];
  /** The index of the last fully applied entry. */
  readonly appliedIndex: number;
  /** Advances the applied index over an empty entry or a configuration change. */
  advance(index: number, term: number): void;
  onChanges: (changes: RevisionChanges) => void;
  /** The cluster version, such as "3.7.0". Undefined until the cluster has decided it. */
  readonly clusterVersion: string | undefined;
  readonly downgrade: DowngradeInfo;
  /** Users and roles, and the permission checks that follow from them. */
  readonly auth: AuthReader;
  readonly authorizer: Authorizer;
  readonly v2: V2Reader;
  readonly quotas: QuotaReader;
  /**
   * 16 random hex digits that distinguish clusters with the same IDs and revisions. A restored
   * cluster gets a new value (docs/concepts.md#incarnation). Undefined until the entry that sets it
   * has been applied.
   */
  readonly incarnation: string | undefined;
  /** Whether the store holds a key, lease, user, role or quota, or has ever held a key. */
  readonly holdsData: boolean;
  readonly bootstrap: Pick<BootstrapRecord, "origin">;
  /** Records which writes the store holds. Call its `save` before each commit of the backend. */
  readonly lineage: Pick<LineageRecorder, "copy" | "current" | "record" | "save">;
  /** The state of each stored feature. Only entries may change it. */
  readonly stored: States;
  /** The members as of the applied index, sorted by id. */
  members(): readonly MemberRecord[];
  /**
   * Adds or updates a member. The member/ module calls this and `removeMember` when it applies a
   * configuration change.
   */
  putMember(member: MemberRecord): void;
  removeMember(id: bigint, isForced?: boolean): void;
  /** The Raft configuration as of the applied index; undefined if the store never recorded it. */
  confState(): ConfState | undefined;
  putConfState(state: ConfState): void;
  isRemovedMember(id: bigint): boolean;
  /** Whether `--force-new-cluster` has removed the member, so that no quorum agreed to it. */
  wasForcedOut(id: bigint): boolean;
  readonly removedMembers: ReadonlySet<bigint>;
}
