import type { Key } from "#base";

/** The keys in [from, to). An empty `to` is the end of all keys. */
export interface UndoRange {
  readonly from: Key;
  readonly to: Key;
}

export interface Pair {
  readonly key: Key;
  readonly value: Buffer;
  readonly lease: bigint;
  readonly createRevision: number;
  readonly modRevision: number;
}

/** The keys of a span as they were at one revision. */
export interface EarlierState {
  readonly revision: number;
  /**
   * Whether the state is from another cluster. If so, its revisions cannot be compared with the
   * revisions of the cluster being changed.
   */
  readonly isForeign: boolean;
  /** Yields the state's key-value pairs in key order. */
  pairs(): AsyncIterable<Pair> | Iterable<Pair>;
}

/**
 * How an undo treats keys that have or had a lease. "skip" leaves them all alone. "live" undoes
 * them, except keys whose lease no longer exists. "all" also restores keys whose lease no longer
 * exists, without a lease.
 */
export const LEASE_POLICIES = ["skip", "live", "all"] as const;
export type LeasePolicy = (typeof LEASE_POLICIES)[number];

export interface Rules {
  /** Writes after this revision are kept. */
  readonly keepAfter: number;
  readonly isOnlyDeleted: boolean;
  readonly leased: LeasePolicy;
}

export interface UndoChange {
  readonly action: "create" | "change" | "delete";
  readonly key: Key;
  /** The value to write. Empty for a delete. */
  readonly value: Buffer;
  readonly lease: bigint;
  /** The change is made only while the key has this mod revision; 0 = the key is missing. */
  readonly modRevision: number;
}

export const SKIP_REASONS = {
  "written-later": "a later write is kept",
  leased: "it has or had a lease",
  "lease-gone": "its lease has expired or was revoked",
  protected: "it is a coordination key that must not be reverted",
  denied: "this user may not write it",
  "too-large": "it exceeds the request size limit",
  "over-quota": "its prefix has reached its quota",
} as const;
export type SkipReason = keyof typeof SKIP_REASONS;

/** A key that differs from the earlier state, and stays as it is. */
export interface Skip {
  readonly action: "skip";
  readonly key: Key;
  readonly reason: SkipReason;
}

export type UndoStep = UndoChange | Skip;

/** The undo cannot be done as asked, and nothing was changed. */
export class UndoRefused extends Error {
  override readonly name = "UndoRefused";
}
