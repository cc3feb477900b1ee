/**
 * The interface that each feature with replicated state, such as leases or authentication,
 * implements. Every field is required, so that a new feature cannot overlook restore, export or
 * downgrade. STORED_FEATURES in apply/ lists the implementations.
 */
import type { Backend, EtcdTable } from "#backend";
import type { Key, Sliced, WorkBudget } from "#base";
import type { EtcdError } from "#errors";
import type { Store, WriteTransaction } from "#mvcc";
import type { RaftOperation, RaftRequestHeader as Caller } from "#wire";
import type { AuditLineFields } from "./audit-fields.ts";

export interface StoredFeature<
  State = unknown,
  Operation extends RaftOperation = RaftOperation,
  Result = unknown,
> {
  readonly entries: Entries<State, Operation, Result> | "none";
  /** Whether the state holds user data, which would be lost if the cluster were discarded. */
  holdsData(state: State): boolean;
  /**
   * Whether a restore must keep this row for the feature. Rows that no feature needs are dropped.
   */
  isRestored(table: EtcdTable, key: Buffer): boolean;
  afterRestore: ((backend: Backend, facts: RestoreFacts) => void) | "nothing";
  /** Returns the notice, if any, for an operator who is about to export the store to etcd. */
  beforeExport: ((backend: Backend, etcd: EtcdFacts) => ExportNotice | undefined) | "nothing";
  /** Corrects a store that etcd has written: an imported one, or an etcd leader's snapshot. */
  afterEtcd: ((backend: Backend, source: "import" | "snapshot") => void) | "nothing";
  /**
   * How releases without the feature are handled. "compatible" means that no negotiation is needed:
   * every release applies the entries, or can skip them without diverging.
   */
  readonly downgrade: Negotiation<State> | "compatible";
}

export interface Entries<State, Operation extends RaftOperation, Result> {
  readonly kinds: readonly Operation["kind"][];
  /**
   * Applies an entry. The result must depend only on the state and the entry. Returning an error
   * rejects the entry, which must then have no effect.
   */
  apply(state: State, operation: Operation, entry: EntryContext): Applied<Result>;
  /** The bytes that the entry may add to the store. Used for the backend quota check. */
  cost(operation: Operation): number;
  /**
   * Returns the entry's audit log line, or undefined if it gets none. `result` is undefined if the
   * entry was rejected.
   */
  audit(
    operation: Operation,
    result: Result | undefined,
    deletedKeys: AuditLineFields,
  ): Line | undefined;
  /**
   * Whether the given etcd version can apply the feature's entries. If not, a log that contains
   * such an entry is not exported.
   */
  isKnownTo(etcd: EtcdFacts): boolean;
}

export type Applied<Result> = Result | EtcdError | Sliced<Result | EtcdError>;
export type Line = AuditLineFields & { operation: string };
type Denial = EtcdError | undefined;

/** What the state machine gives a feature to apply one entry. */
export interface EntryContext {
  readonly index: number;
  readonly caller: Caller;
  readonly authorizer: {
    checkRoot(caller: Caller): Denial;
    checkRange(caller: Caller, access: "read" | "write", key: Key, rangeEnd: Key): Denial;
    checkLease(caller: Caller, access: "write", id: bigint): Denial;
  };
  readonly isAuthEnabled: boolean;
  readonly alarms: { readonly isCorrupt: boolean; readonly isCapped: boolean };
  readonly budget: WorkBudget;
  readonly store: Pick<Store, "currentRevision" | "leasedKeys">;
  readonly begin: () => WriteTransaction;
  /** Makes the writes visible to readers and watchers. Apply must not yield after this call. */
  readonly publish: (tx: WriteTransaction) => void;
}

export interface RestoreFacts {
  /** Whether the operator asked for a cluster without authentication. */
  readonly acceptsOpenAccess: boolean;
  readonly mayBeWrittenByEtcd: boolean;
}

export interface EtcdFacts {
  readonly hasV2Api: boolean;
}

export type ExportNotice = { readonly refusal: string } | { readonly warning: string };

/**
 * Describes a feature that some releases lack. Propose its entries only while negotiation shows
 * that every member supports it. While the feature is in use, a member that lacks it stops before
 * it serves clients.
 */
export interface Negotiation<State = unknown> {
  isInUse(this: void, state: State): boolean;
  /**
   * How to keep the feature's entries from members that lack it, or "permanent" if its use can
   * never end. While the feature is in use, the leader replicates nothing to such a member.
   * Afterwards the leader drops its log up to `lastIndex`, so that the member gets a snapshot
   * instead of those entries.
   */
  readonly fence: { lastIndex(state: State): number; readonly message: string } | "permanent";
}
