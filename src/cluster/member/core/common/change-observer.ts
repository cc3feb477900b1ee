/** What a member tells the audit log. The methods run inside the apply loop, and must not throw. */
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

/** The effect of an applied change, used to update the peer connections. */
export type MembershipEffect =
  | { readonly kind: "added" | "promoted" | "updated"; readonly member: MemberRecord }
  | { readonly kind: "removed"; readonly id: bigint };

export interface ChangeObserver {
  /** Called when this member proposes a request. `peer` is the client, or undefined if internal. */
  proposed(sequence: number, peer: PeerInfo | undefined): void;
  /** Called for the entries of all members, also when they are replayed after a crash. */
  applied(entry: AppliedEntry): void;
  membershipChanged(effect: MembershipEffect): void;
  /** A peer's snapshot replaced the store, so the entries that it covers are not reported. */
  storeReplaced(): void;
}
