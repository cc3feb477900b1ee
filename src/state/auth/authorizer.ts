/**
 * Decides whether a caller may run a request, with etcd's errors in etcd's order (AR-03 to AR-06).
 * Every method returns undefined when the request is allowed, which it is while auth is off.
 */
import type { Key } from "#base";
import { type EtcdError, errors } from "#errors";
import type { DeleteRangeRequest, PutRequest, RequestOp, TxnRequest } from "#wire";
import type { AuthReader } from "./store.ts";
import type { Access, Caller } from "./types.ts";

type Denial = EtcdError | undefined;

/** The keys attached to a lease; none for a lease that does not exist. */
export type LeaseKeys = (leaseId: bigint) => Iterable<Key>;

/** Beyond this many entries, the cache of lease permission checks is cleared. */
const CHECKED_LEASES_MAX = 10_000;
/** The users that the cache keeps for one lease. Beyond them, the earliest is dropped. */
const CHECKED_USERS_MAX = 16;

export class Authorizer {
  readonly #store: AuthReader;
  readonly #leaseKeys: LeaseKeys;
  /**
   * Caches, per lease, users who may write all its keys at auth revision `#checkedRevision`.
   * Otherwise attaching n keys to a lease would cost n^2 checks. The cache never changes a result:
   * only `checkPut` writes it, and every key is attached by a put that passed `checkPut`.
   */
  readonly #checkedLeases = new Map<bigint, readonly string[]>();
  #checkedRevision = 0;

  constructor(store: AuthReader, leaseKeys: LeaseKeys) {
    this.#store = store;
    this.#leaseKeys = leaseKeys;
  }

  checkRoot({ username }: Caller): Denial {
    const store = this.#store;
    if (!store.isEnabled) return undefined;
    if (username === "") return errors.UserEmpty;
    if (store.user(username) === undefined) return errors.UserNotFound;
    return store.isRoot(username) ? undefined : errors.PermissionDenied;
  }

  checkRange(caller: Caller, access: Access, key: Key, rangeEnd: Key): Denial {
    const store = this.#store;
    if (!store.isEnabled) return undefined;
    if (caller.authRevision === 0) return errors.UserEmpty;
    if (caller.authRevision < store.revision) return errors.AuthOldRevision;
    return store.may(caller.username, access, key, rangeEnd) ? undefined : errors.PermissionDenied;
  }

  /** Using a lease affects all its keys, so the caller needs `access` to each of them (LE-12). */
  checkLease(caller: Caller, access: Access, leaseId: bigint): Denial {
    if (leaseId === 0n || this.checkRoot(caller) === undefined) return undefined;
    if (access === "write" && this.#isChecked(caller, leaseId)) return undefined;
    for (const key of this.#leaseKeys(leaseId)) {
      const denial = this.checkRange(caller, access, key, "");
      if (denial !== undefined) return denial;
    }
    return undefined;
  }

  /**
   * Checks that the caller may write the put's key and use its lease. This updates
   * `#checkedLeases`, so it must be called for every applied put, and only during apply.
   */
  checkPut(caller: Caller, put: PutRequest): Denial {
    if (!this.#store.isEnabled) return undefined;
    const denial = this.#checkPutKey(caller, put) ?? this.checkLease(caller, "write", put.lease);
    if (denial === undefined && put.lease !== 0n) this.#noteChecked(caller, put);
    return denial;
  }

  #checkPutKey(caller: Caller, { key, prevKv }: PutRequest): Denial {
    const denial = this.checkRange(caller, "write", key, "");
    return denial ?? (prevKv ? this.checkRange(caller, "read", key, "") : undefined);
  }

  checkDelete(caller: Caller, { key, rangeEnd, prevKv }: DeleteRangeRequest): Denial {
    const denial = this.checkRange(caller, "write", key, rangeEnd);
    return denial ?? (prevKv ? this.checkRange(caller, "read", key, rangeEnd) : undefined);
  }

  /** Checks both branches at every depth, whichever would run. Call only during apply. */
  checkTxn(caller: Caller, txn: TxnRequest): Denial {
    return this.#store.isEnabled ? this.#checkTxn(caller, txn, true) : undefined;
  }

  /**
   * Checks the keys that an operation specifies, but not the other keys of its leases. It reads
   * only users and roles, so it may be called outside apply.
   */
  checkKeys(caller: Caller, op: RequestOp): Denial {
    return this.#store.isEnabled ? this.#checkOp(caller, op, false) : undefined;
  }

  #checkTxn(caller: Caller, txn: TxnRequest, withLeases: boolean): Denial {
    for (const { key, rangeEnd } of txn.compare) {
      const denial = this.checkRange(caller, "read", key, rangeEnd);
      if (denial !== undefined) return denial;
    }
    return (
      this.#checkOps(caller, txn.success, withLeases) ??
      this.#checkOps(caller, txn.failure, withLeases)
    );
  }

  #checkOps(caller: Caller, ops: readonly RequestOp[], withLeases: boolean): Denial {
    for (const op of ops) {
      const denial = this.#checkOp(caller, op, withLeases);
      if (denial !== undefined) return denial;
    }
    return undefined;
  }

  #checkOp(caller: Caller, op: RequestOp, withLeases: boolean): Denial {
    switch (op.kind) {
      case "range":
        return this.checkRange(caller, "read", op.range.key, op.range.rangeEnd);
      case "put":
        return withLeases ? this.checkPut(caller, op.put) : this.#checkPutKey(caller, op.put);
      case "deleteRange":
        return this.checkDelete(caller, op.deleteRange);
      case "txn":
        return this.#checkTxn(caller, op.txn, withLeases);
      case "none":
        return undefined;
    }
  }

  #isChecked({ username, authRevision }: Caller, leaseId: bigint): boolean {
    const { revision } = this.#store;
    const isCurrent = this.#checkedRevision === revision && authRevision >= revision;
    return isCurrent && this.#checkedLeases.get(leaseId)?.includes(username) === true;
  }

  #noteChecked({ username }: Caller, { key, lease }: PutRequest): void {
    const { revision } = this.#store;
    if (this.#checkedRevision !== revision || this.#checkedLeases.size > CHECKED_LEASES_MAX) {
      this.#checkedLeases.clear();
      this.#checkedRevision = revision;
    }
    const known = this.#checkedLeases.get(lease) ?? [];
    if (known.length === 1 && known[0] === username) return;
    const others = known.filter(
      (one) => one !== username && this.#store.may(one, "write", key, ""),
    );
    this.#checkedLeases.set(lease, [...others, username].slice(-CHECKED_USERS_MAX));
  }
}
