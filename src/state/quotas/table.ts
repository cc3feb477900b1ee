/**
 * Holds the cluster's quotas and the usage of each prefix, as part of the state machine.
 *
 * Usage is updated as each write is applied. Keys that already exist when a quota is created are
 * counted in batches, one per log entry. That way every member has the same count at the same
 * index, and a large prefix does not hold up other entries.
 */
import type { Backend } from "#backend";
import { humanBytes, type Sliced, type Wait, type WorkBudget } from "#base";
import type { EtcdError } from "#errors";
import type { Store } from "#mvcc";
import type { PutRequest, QuotaAction, QuotaSpec, RequestOp } from "#wire";
import {
  checkQuota,
  describeQuota,
  QUOTAS_MAX,
  quotaNotFound,
  TOO_MANY_QUOTAS,
} from "./definition.ts";
import { freedUnder, netWritesOf } from "./net-writes.ts";
import { PrefixIndex } from "./prefix-index.ts";
import {
  deleteRow,
  readQuotas,
  uncounted,
  writeLastIndex,
  writePrefix,
  writeUser,
} from "./rows.ts";
import { keysIn, prefetchKeys, spanOfPrefix } from "./spans.ts";
import { Tally } from "./tally.ts";
import type { Excess, PrefixQuota, Usage } from "./types.ts";

/**
 * How many existing keys one log entry adds to a new quota's usage. Members of all releases must
 * count the same keys, so this number can never change.
 */
const COUNT_STEP_KEYS = 1_024;

export type QuotaReader = Pick<
  QuotaTable,
  "has" | "isUsed" | "lastIndex" | "onExcess" | "prefixes" | "users"
>;

export class QuotaTable {
  /** The index of the last quota entry in this cluster's log, or 0. */
  lastIndex: number;
  /**
   * Called when a write exceeds a quota. If the write is refused, called for the quota that refuses
   * it. Otherwise, called for each warn-only quota that the write exceeds.
   */
  onExcess: (excess: Excess) => void = () => {};
  readonly #backend: Backend;
  readonly #store: Store;
  readonly #users: Map<string, QuotaSpec>;
  #index: PrefixIndex;

  constructor(backend: Backend, store: Store) {
    const { prefixes, users, lastIndex } = readQuotas(backend);
    this.#backend = backend;
    this.#store = store;
    this.#users = new Map(users.map((spec) => [spec.user, spec]));
    this.#index = new PrefixIndex(prefixes);
    this.lastIndex = lastIndex;
  }

  /** Sorted by prefix. */
  get prefixes(): readonly Readonly<PrefixQuota>[] {
    return this.#index.quotas;
  }

  get users(): ReadonlyMap<string, QuotaSpec> {
    return this.#users;
  }

  get isUsed(): boolean {
    return this.limitsPrefixes || this.#users.size > 0;
  }

  get limitsPrefixes(): boolean {
    return this.#index.quotas.length > 0;
  }

  /** Whether the prefix or user that `spec` names has a quota. */
  has({ prefix, user }: QuotaSpec): boolean {
    return user === "" ? this.#index.get(prefix) !== undefined : this.#users.has(user);
  }

  /* Quota entries */

  /**
   * Records the log index of a quota entry. Call it even for a refused entry, because that is in
   * the log too, and etcd cannot read any quota entry.
   */
  noteEntry(index: number): void {
    this.lastIndex = index;
    writeLastIndex(this.#backend, index);
  }

  apply(action: QuotaAction, spec: QuotaSpec, budget: WorkBudget): EtcdError | undefined {
    if (action === "set") return this.#set(spec, budget);
    if (!this.has(spec)) return quotaNotFound(spec);
    if (action === "delete") this.#delete(spec);
    else if (spec.user === "") this.#count(this.#index.get(spec.prefix) as PrefixQuota, budget);
    return undefined;
  }

  #set(spec: QuotaSpec, budget: WorkBudget): EtcdError | undefined {
    const invalid = checkQuota(spec);
    if (invalid !== undefined) return invalid;
    const isFull = this.prefixes.length + this.#users.size >= QUOTAS_MAX;
    if (isFull && !this.has(spec)) return TOO_MANY_QUOTAS;
    if (spec.user !== "") {
      this.#users.set(spec.user, spec);
      writeUser(this.#backend, spec);
      return undefined;
    }
    let quota = this.#index.get(spec.prefix);
    if (quota === undefined) {
      quota = uncounted(spec);
      this.#index = new PrefixIndex([...this.#index.quotas, quota]);
    }
    quota.spec = spec;
    this.#count(quota, budget);
    return undefined;
  }

  #delete(spec: QuotaSpec): void {
    deleteRow(this.#backend, spec);
    if (spec.user !== "") return void this.#users.delete(spec.user);
    const others = this.#index.quotas.filter((quota) => quota.spec.prefix !== spec.prefix);
    this.#index = new PrefixIndex(others);
  }

  /** Prefetches the next batch of existing keys that must be added to this quota's usage. */
  prefetchCount({ prefix, user }: QuotaSpec): Wait {
    if (user !== "" || !this.#store.isCold) return undefined;
    const span = spanOfPrefix(prefix);
    const quota = this.#index.get(prefix);
    const lo = quota === undefined ? span.lo : quota.uncountedFrom;
    if (lo === undefined) return undefined;
    return prefetchKeys(this.#store, keysIn(this.#store, { ...span, lo }, COUNT_STEP_KEYS));
  }

  /** Adds the next batch of uncounted keys, if any, to the quota's usage, and stores the quota. */
  #count(quota: PrefixQuota, budget: WorkBudget): void {
    if (quota.uncountedFrom !== undefined) {
      const rest = { ...spanOfPrefix(quota.spec.prefix), lo: quota.uncountedFrom };
      const keys = keysIn(this.#store, rest, COUNT_STEP_KEYS + 1);
      quota.uncountedFrom = keys.length > COUNT_STEP_KEYS ? keys.pop() : undefined;
      for (const key of keys) quota.bytes += key.length + (this.#store.valueBytes(key) as number);
      quota.keys += keys.length;
      budget.spend(keys.length);
    }
    writePrefix(this.#backend, quota);
  }

  /* Writes */

  /**
   * Checks a validated put against the prefix quotas. Returns the exceeded limit if the put must be
   * refused, and otherwise undefined.
   */
  checkPut({ key, value, ignoreValue }: PutRequest): Excess | undefined {
    if (ignoreValue) return undefined;
    // If the put would fit even as a new key, there is no need to look up the old value.
    const atMost = { bytes: key.length + value.length, keys: 1 };
    if (this.#index.covering(key).every((quota) => !exceeds(quota, atMost))) return undefined;
    const tally = this.newTally();
    tally.beforeWrite(key, value.length);
    return this.#enforce(tally);
  }

  /** Like `checkPut`, for the net effect of the operations that a transaction will execute. */
  *checkTxn(operations: readonly RequestOp[], budget: WorkBudget): Sliced<Excess | undefined> {
    const store = this.#store;
    const writes = yield* netWritesOf(operations, store, budget);
    const tally = this.newTally();
    for (const [key, valueBytes] of writes.puts) {
      tally.beforeWrite(key, valueBytes);
      if (budget.spend(1)) yield;
    }
    for (const [quota, change] of tally.changes) {
      if (!exceeds(quota, change)) continue;
      const freed = yield* freedUnder(quota.spec.prefix, writes, store, budget);
      change.bytes -= freed.bytes;
      change.keys -= freed.keys;
    }
    return this.#enforce(tally);
  }

  #enforce({ changes }: Tally): Excess | undefined {
    const warnings: Excess[] = [];
    for (const [quota, change] of changes) {
      if (!exceeds(quota, change)) continue;
      const excess = excessOf(quota, change);
      if (!quota.spec.isWarnOnly) {
        this.onExcess(excess);
        return excess;
      }
      warnings.push(excess);
    }
    for (const excess of warnings) this.onExcess(excess);
    return undefined;
  }

  /**
   * Creates a tracker for one write transaction's changes in usage. Pass it to `Store.begin`, and
   * to `commit` when the transaction ends.
   */
  newTally(): Tally {
    return new Tally(this.#index, this.#store);
  }

  commit({ changes }: Tally): void {
    for (const [quota, { bytes, keys }] of changes) {
      if (bytes === 0 && keys === 0) continue;
      // Clamp at zero: the stored usage is too low if a release without quotas wrote to this store.
      quota.bytes = Math.max(0, quota.bytes + bytes);
      quota.keys = Math.max(0, quota.keys + keys);
      writePrefix(this.#backend, quota);
    }
  }
}

function growsBeyond(limit: number, used: number, growth: number): boolean {
  return limit > 0 && growth > 0 && used + growth > limit;
}

function exceeds({ spec, bytes, keys, uncountedFrom }: PrefixQuota, change: Usage): boolean {
  if (uncountedFrom !== undefined) return false;
  return (
    growsBeyond(spec.bytesMax, bytes, change.bytes) || growsBeyond(spec.keysMax, keys, change.keys)
  );
}

function excessOf({ spec, bytes, keys }: PrefixQuota, change: Usage): Excess {
  const kind = growsBeyond(spec.keysMax, keys, change.keys) ? "keys" : "bytes";
  const [used, limit] =
    kind === "keys"
      ? [keys, `${spec.keysMax} keys`]
      : [bytes, `${spec.bytesMax} bytes (${humanBytes(spec.bytesMax)})`];
  const usage = `${describeQuota(spec)} holds ${used} of ${limit}`;
  const text = `${usage}, and the write adds ${change[kind]}`;
  return { spec, kind, text };
}
