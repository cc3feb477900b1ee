/**
 * The interface through which a member reports changes to the audit log. Its methods run inside the
 * apply loop, and must not throw.
 */
import type { ApplyOutcome, MemberRecord } from "#apply";
import type { PeerInfo } from "#io";
import type { RevisionChanges } from "#mvcc";
import type { RaftRequest } from "#wire";

/** An applied log entry, as passed to the observer. Valid only during that call. */
export interface AppliedEntry {
  readonly index: number;
  readonly request: RaftRequest;
  readonly outcome: ApplyOutcome;
  /** Undefined if no key changed. */
  readonly changes: RevisionChanges | undefined;
  /** The branches that a transaction took, if the entry ran one. See `Machine.lastTxnPath`. */
  readonly txnPath: readonly boolean[];
}

/** The effect of an applied membership change, used to update the peer connections. */
export type MembershipEffect =
  | { readonly kind: "added" | "promoted" | "updated"; readonly member: MemberRecord }
  | { readonly kind: "removed"; readonly id: bigint };

export interface ChangeObserver {
  /** Called when this member proposes a request. `peer` is the client, or undefined if internal. */
  proposed(sequence: number, peer: PeerInfo | undefined): void;
  /**
   * Called for each applied entry, whichever member proposed it. This includes entries that are
   * replayed after a crash.
   */
  applied(entry: AppliedEntry): void;
  membershipChanged(effect: MembershipEffect): void;
  /**
   * Called when a peer's snapshot has replaced the store. `applied` is not called for the entries
   * that the snapshot covers.
   */
  storeReplaced(): void;
}
