/**
 * Reads etcd's WAL once, without applying it, to learn where a replay may begin.
 *
 * A WAL that reaches back to an empty store can be replayed whole. Any other replay begins at a
 * state rebuilt from etcd's store, which keeps the history of keys but not of leases, users or
 * alarms. So it must begin after each entry whose outcome depends on their earlier state.
 */
import { bytesFromLatin1, crc32c, LEASE_TTL_SECONDS_MAX } from "#base";
import { addsLongName, minorOf, requestOf } from "#datadir";
import {
  AlarmAction,
  type AuthRequest,
  type Compare,
  CompareResult,
  CompareTarget,
  type Entry,
  EntryType,
  type RaftRequest,
  type RequestOp,
} from "#wire";

/**
 * A replay from a rebuilt state begins at most this many entries before the last entry that etcd's
 * store has applied.
 */
const RECENT_ENTRIES = 500_000;
/** The limit on tracked puts. When it is reached, all earlier puts are forgotten. */
const PUTS_MAX = 2_000_000;
/** If a role has more permissions than this, etcd sorts them in an unstable order. */
const STABLE_PERMISSIONS_MAX = 12;
const INT64_MAX = 2n ** 63n - 1n;
const AUTH_READS = /^(authenticate|status|(user|role)(Get|List))$/;

/** A WAL entry that a replay cannot include. The replay must begin after `index`. */
export interface Barrier {
  readonly index: number;
  /** The reason, worded to follow "entry N" in a message. */
  readonly reason: string;
}

export interface WalScanOptions {
  /** The applied index that is recorded in etcd's store. */
  readonly storedIndex: number;
  readonly compactRevision: number;
  readonly isAuthEnabled: boolean;
  /**
   * Whether the store may include entries after `storedIndex`. etcd 3.4 updates that index only for
   * entries that create a revision.
   */
  readonly mayBeAhead: boolean;
}

export class WalScan {
  /** Every replay must begin after this entry. */
  limit: Barrier | undefined;
  /**
   * A replay that starts from a state rebuilt from etcd's store, instead of from an empty store,
   * must also begin after this entry.
   */
  rebuildLimit: Barrier | undefined;
  /** Ascending indexes of the entries that etcd's own releases apply in different ways. */
  readonly disputed: number[] = [];
  /** The index of each lease's last grant. */
  readonly grants = new Map<bigint, number>();
  /** The index of the last entry that refers to each lease. */
  readonly mentions = new Map<bigint, number>();
  /**
   * With `mayBeAhead`: the parts of the store that entries after `storedIndex` may have changed.
   */
  readonly ahead = { leases: new Set<bigint>(), auth: false, alarms: false, compaction: false };
  /**
   * Whether an entry has a plaintext password. Each member salts it itself, so the hashes differ.
   */
  hasPlainPasswords = false;
  readonly #options: WalScanOptions;
  /**
   * Maps a put's fingerprint to the index of the entry that wrote it, or to 0 if that is ambiguous.
   */
  readonly #puts = new Map<number, number>();
  /**
   * Keys written by a put with `ignore_value`. Such a put's entry does not contain the value, so
   * these keys' records cannot be matched to entries by value.
   */
  readonly #keptValues = new Set<string>();
  readonly #permissions = new Map<string, number>();
  #lastIndex = 0;
  #lastCompactedRead = 0;
  #hasAuth: boolean;
  #isEtcd34: boolean;

  constructor(options: WalScanOptions) {
    this.#options = options;
    this.#isEtcd34 = options.mayBeAhead;
    this.#hasAuth = options.isAuthEnabled;
  }

  /**
   * The index of the entry that wrote this value to this key. Undefined if unknown or ambiguous.
   */
  writerOf(key: string, value: Buffer): number | undefined {
    return this.#keptValues.has(key)
      ? undefined
      : this.#puts.get(fingerprint(key, value)) || undefined;
  }

  /** Scans one entry. Call it with every entry, in the order in which the WAL files hold them. */
  take(entry: Entry): void {
    const { index } = entry;
    const { storedIndex, mayBeAhead } = this.#options;
    // The WAL overwrites applied entries here, which --force-new-cluster can do.
    if (index <= Math.min(this.#lastIndex, storedIndex)) {
      this.stopAt(this.#lastIndex, "was replaced after a change of leader or --force-new-cluster");
    }
    this.#lastIndex = index;
    if (entry.type !== EntryType.NORMAL || entry.data.length === 0) return;
    if (index > storedIndex && !mayBeAhead) return;
    const request = requestOf(entry);
    if (request !== undefined) this.#takeRequest(index, request);
    else if (index <= storedIndex) this.stopAt(index, "cannot be decoded");
  }

  stopAt(index: number, reason: string): void {
    if (index > (this.limit?.index ?? 0)) this.limit = { index, reason };
  }

  #stopRebuildAt(index: number, reason: string): void {
    if (index > (this.rebuildLimit?.index ?? 0)) this.rebuildLimit = { index, reason };
  }

  #takeRequest(index: number, { header, operation }: RaftRequest): void {
    const isAhead = index > this.#options.storedIndex;
    switch (operation.kind) {
      case "put":
      case "txn":
        if (!isAhead) this.#takeOperation(index, operation, header.username, 0, true);
        return;
      case "leaseGrant":
        if (operation.leaseGrant.ttlSeconds > LEASE_TTL_SECONDS_MAX) return;
        return this.#takeGrant(index, operation.leaseGrant.id);
      case "leaseRevoke":
        return this.#mention(index, operation.leaseRevoke.id);
      case "compaction":
        if (operation.compaction.revision !== this.#options.compactRevision) return;
        this.ahead.compaction ||= isAhead;
        return this.#stopRebuildAt(
          this.#lastCompactedRead,
          "reads a revision that is compacted now",
        );
      case "alarm":
        if (operation.alarm.action === AlarmAction.GET) return;
        this.ahead.alarms ||= isAhead;
        this.#disputeIn34(index);
        return this.#stopRebuildAt(index, "changes an alarm, and etcd keeps no history of alarms");
      case "auth":
        return this.#takeAuth(index, operation.auth);
      case "clusterVersionSet":
        this.#isEtcd34 ||= (minorOf(operation.version) ?? Number.POSITIVE_INFINITY) <= 4;
        return;
      default:
    }
  }

  /**
   * Scans one operation, including those nested in a transaction. `isTie` says whether a put may be
   * taken for the writer of a stored record with the same key and value. It is false in a branch
   * that clients often resend without effect, such as "create if absent", because the stored record
   * may then be older than the WAL.
   */
  #takeOperation(
    index: number,
    operation: RequestOp,
    user: string,
    depth: number,
    isTie: boolean,
  ): void {
    // etcd's patch releases differ in how they check permissions for nested transactions, and for
    // puts in a transaction that use a lease or `prevKv`.
    const isChecked = this.#hasAuth && user !== "root";
    if (operation.kind === "txn") {
      if (isChecked && depth > 0) this.#dispute(index);
      const { compare, success, failure } = operation.txn;
      const isSentOnce = compare.length === 0 || compare.some(namesRevision);
      for (const inner of success) {
        this.#takeOperation(index, inner, user, depth + 1, isTie && isSentOnce);
      }
      for (const inner of failure) this.#takeOperation(index, inner, user, depth + 1, false);
    } else if (operation.kind === "range") {
      const { revision } = operation.range;
      if (revision !== 0 && revision < this.#options.compactRevision)
        this.#lastCompactedRead = index;
    } else if (operation.kind === "put") {
      const { key, value, lease, prevKv, ignoreValue } = operation.put;
      if (isChecked && depth > 0 && (prevKv || lease !== 0n)) this.#dispute(index);
      if (lease !== 0n) this.#mention(index, lease);
      if (!this.#isRecent(index)) return;
      if (ignoreValue) this.#keptValues.add(key);
      if (this.#puts.size >= PUTS_MAX) this.#puts.clear();
      const print = fingerprint(key, value);
      this.#puts.set(print, isTie && (this.#puts.get(print) ?? index) === index ? index : 0);
    }
  }

  #takeGrant(index: number, id: bigint): void {
    const before = this.mentions.get(id);
    if (before !== undefined) {
      this.#stopRebuildAt(before, "names a lease that is granted again later");
      this.#disputeIn34(index);
    }
    this.#mention(index, id);
    if (this.#isRecent(index)) this.grants.set(id, index);
  }

  #mention(index: number, id: bigint): void {
    // Some etcd releases lose a lease with a negative or the maximum ID when they restart.
    if (id < 0n || id === INT64_MAX) this.#dispute(index);
    if (index > this.#options.storedIndex) this.ahead.leases.add(id);
    if (this.#isRecent(index)) this.mentions.set(id, index);
  }

  #takeAuth(index: number, request: AuthRequest): void {
    if (AUTH_READS.test(request.type)) return;
    this.#hasAuth ||= request.type === "enable";
    this.ahead.auth ||= index > this.#options.storedIndex;
    this.#stopRebuildAt(index, "changes a user or role, and etcd keeps no history of those");
    this.#disputeIn34(index);
    const addsPassword = request.type === "userAdd" && request.options?.noPassword !== true;
    if (addsPassword || request.type === "userChangePassword") {
      this.hasPlainPasswords ||=
        request.hashedPassword === "" && (request.password !== "" || this.#isEtcd34);
    }
    if (addsLongName(request)) this.stopAt(index, "adds a name that is too long for Holdfast");
    if (request.type !== "roleGrantPermission") return;
    const count = (this.#permissions.get(request.name) ?? 0) + 1;
    this.#permissions.set(request.name, count);
    if (count > STABLE_PERMISSIONS_MAX) this.#dispute(index);
  }

  /**
   * If etcd 3.4 wrote the WAL, records that a replay of this entry may rightly differ from etcd's
   * result. That release reapplies failed requests when it restarts, and a change of alarms, leases
   * or auth can make them succeed the second time.
   */
  #disputeIn34(index: number): void {
    if (this.#isEtcd34) this.#dispute(index);
  }

  #dispute(index: number): void {
    if (index <= this.#options.storedIndex && index > (this.disputed.at(-1) ?? 0)) {
      this.disputed.push(index);
    }
  }

  #isRecent(index: number): boolean {
    if (index > this.#options.storedIndex - RECENT_ENTRIES) return true;
    this.#stopRebuildAt(index, `is over ${RECENT_ENTRIES} entries old`);
    return false;
  }
}

/** Whether the comparison requires a specific mod revision, as in Kubernetes' read-then-update. */
function namesRevision({ target, result, operand }: Compare): boolean {
  const isModEqual = target === CompareTarget.MOD && result === CompareResult.EQUAL;
  return isModEqual && operand?.kind === "modRevision" && operand.value > 0;
}

/** A 53-bit hash of a key and its value, which fits a JavaScript number exactly. */
function fingerprint(key: string, value: Buffer): number {
  const ofKey = crc32c(0, bytesFromLatin1(key));
  return (crc32c(ofKey, value) >>> 0) * 2 ** 21 + (ofKey >>> 11);
}
