/**
 * What a feature with replicated state declares. Every field is required, so that no part of a
 * cluster's life can be forgotten. STORED_FEATURES in apply/ lists the declarations.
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
  /** Whether the state holds something that a user would miss if the cluster were given up. */
  holdsData(state: State): boolean;
  /** Whether a restore keeps this row of the feature's. A row that nothing keeps is dropped. */
  isRestored(table: EtcdTable, key: Buffer): boolean;
  afterRestore: ((backend: Backend, facts: RestoreFacts) => void) | "nothing";
  /** What to tell the operator who exports the store to an etcd, if anything. */
  beforeExport: ((backend: Backend, etcd: EtcdFacts) => ExportNotice | undefined) | "nothing";
  /** Corrects a store that etcd has written: an imported one, or an etcd leader's snapshot. */
  afterEtcd: ((backend: Backend, source: "import" | "snapshot") => void) | "nothing";
  /** "compatible": every release applies the entries, or can skip them without diverging. */
  readonly downgrade: Negotiation<State> | "compatible";
}

export interface Entries<State, Operation extends RaftOperation, Result> {
  readonly kinds: readonly Operation["kind"][];
  /** A pure function of the state and the entry. An error is a refusal, without effect. */
  apply(state: State, operation: Operation, entry: EntryContext): Applied<Result>;
  /** The bytes that the entry may add to the store. A full store refuses to propose it. */
  cost(operation: Operation): number;
  /** The entry's line in the audit log, or undefined for none. `result` is missing if refused. */
  audit(
    operation: Operation,
    result: Result | undefined,
    deletedKeys: AuditLineFields,
  ): Line | undefined;
  /** If not, a log that holds such an entry is not exported. */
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
  /** The operator asked for a cluster without authentication. */
  readonly acceptsOpenAccess: boolean;
  readonly mayBeWrittenByEtcd: boolean;
}

export interface EtcdFacts {
  readonly hasV2Api: boolean;
}

export type ExportNotice = { readonly refusal: string } | { readonly warning: string };

/**
 * A feature that some releases lack. Propose its entries only while `negotiation.obstacles` finds
 * no such member. While it is in use, such a member stops before it serves.
 */
export interface Negotiation<State = unknown> {
  isInUse(this: void, state: State): boolean;
  /**
   * For a feature whose use can end. While it is in use, a member that lacks it gets no entries.
   * Afterwards the log is released up to its last entry, so such a member gets a snapshot.
   */
  readonly fence: { lastIndex(state: State): number; readonly message: string } | "permanent";
}
