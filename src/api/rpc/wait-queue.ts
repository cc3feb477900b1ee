/**
 * The queue of contenders for a lock or an election. Each contender has one key,
 * `<name>/<lease in hex>`, and the oldest key wins. etcd's client libraries use the same keys, so
 * a lock that is taken here also excludes their users.
 *
 * A call and its retries use the same lease and so share one key, and any of them can be delayed on
 * a paused member. Two rules keep a delayed call from deleting a key that another call relies on:
 *
 * 1. A call that finds the key in place writes it again before it waits. This is adoption.
 * 2. Every delete compares the key's mod revision, so it fails after a later adoption.
 *
 * src/clients/client/contender.ts follows the same rules.
 */
import type { Key } from "#base";
import { errors } from "#errors";
import {
  CompareResult,
  CompareTarget,
  type Compare,
  decodeKeyValue,
  type EncodedKeyValue,
  emptyDeleteRangeRequest,
  emptyPutRequest,
  emptyRangeRequest,
  keyValueKey,
  type RangeRequest,
  type RequestOp,
  SortOrder,
  SortTarget,
  type TxnRequest,
  type TxnResponse,
} from "#wire";
import { type CallerClient, failedWith } from "./caller-client.ts";

/** The TTL of the lease that is granted if the request specifies no lease. It is never renewed. */
const DEFAULT_TTL_SECONDS = 60;

/** A contender's key, and the revision that created it. */
export interface QueuePosition {
  readonly key: Key;
  readonly createRevision: number;
}

export interface Joined extends QueuePosition {
  /** The revision of this call's write to the key; above the create revision if the key existed. */
  readonly modRevision: number;
  readonly isFirst: boolean;
}

export type Turn =
  | { readonly kind: "first"; readonly revision: number }
  /**
   * The waiter's key was deleted. `wasShared` is true if another call with the same lease may have
   * deleted it.
   */
  | { readonly kind: "removed"; readonly wasShared: boolean };

export class WaitQueue {
  /** The range of all contenders' keys. */
  readonly range: { readonly key: Key; readonly rangeEnd: Key };
  readonly #client: CallerClient;

  constructor(client: CallerClient, name: Buffer) {
    const prefix = name.toString("latin1");
    this.#client = client;
    // "0" is the byte after "/".
    this.range = { key: `${prefix}/`, rangeEnd: `${prefix}0` };
  }

  /** Creates the queue key of `lease`, or rewrites it. Without a `value`, the old value stays. */
  async join(lease: bigint, value: Buffer | undefined): Promise<Joined> {
    const key = this.range.key + lease.toString(16);
    let found: { createRevision: number; modRevision: number } | undefined;
    for (;;) {
      // Rewriting an existing key takes a second transaction. Skip it if the client has given up.
      this.#client.throwIfOver();
      const put = { ...emptyPutRequest(), key, lease, value: value ?? Buffer.alloc(0) };
      put.ignoreValue = found !== undefined && value === undefined;
      const response = await this.#client.txn({
        compare: [modifiedAt(key, found?.modRevision ?? 0)],
        success: [
          { kind: "put", put },
          { kind: "range", range: this.#one(SortOrder.ASCEND) },
        ],
        failure: [get(key)],
      });
      if (response.succeeded) {
        const modRevision = response.revision;
        const createRevision = found?.createRevision ?? modRevision;
        return { key, createRevision, modRevision, isFirst: pairAt(response, 1)?.key === key };
      }
      found = pairAt(response, 0);
    }
  }

  /** The oldest contender, and the revision at which it was read. */
  async first(): Promise<{ kv: EncodedKeyValue | undefined; revision: number }> {
    const { kvs, revision } = await this.#client.range(this.#one(SortOrder.ASCEND));
    return { kv: kvs[0], revision };
  }

  /**
   * Waits until all older contenders have left the queue, or the caller's key is deleted. A waiter
   * watches only its key and its predecessor's key, so releasing a lock wakes a single waiter.
   */
  async waitForTurn(place: Joined): Promise<Turn> {
    if (place.isFirst) return { kind: "first", revision: place.modRevision };
    const older = { ...this.#one(SortOrder.DESCEND), maxCreateRevision: place.createRevision - 1 };
    const success: RequestOp[] = [{ kind: "range", range: older }, get(place.key)];
    let wasShared = place.modRevision !== place.createRevision;
    for (;;) {
      const response = await this.#client.txn({ compare: [], success, failure: [] });
      const { revision } = response;
      const [previous, own] = [pairAt(response, 0), pairAt(response, 1)];
      if (own?.createRevision !== place.createRevision) return { kind: "removed", wasShared };
      if (previous === undefined) return { kind: "first", revision };
      wasShared ||= own.version > 1;
      const watched = [previous.key, place.key].map((key) => ({ key, rangeEnd: "" }));
      await this.#client.watchUntil(watched, revision + 1, ({ type, kv }) => {
        wasShared ||= type === "put" && keyValueKey(kv) === place.key;
        return type === "delete";
      });
    }
  }

  /**
   * Builds the transaction that removes a call's key from the queue. It is safe to run late or more
   * than once. It keeps a key that existed before the call and is first in the queue, because an
   * earlier call may hold the lock through that key.
   */
  withdrawal({ key, createRevision, modRevision }: Joined): TxnRequest {
    const isFirst: Compare = {
      ...createdAt({ key, createRevision: createRevision - 1 }),
      ...this.range,
      result: CompareResult.GREATER,
    };
    const unlessFirst = { compare: [isFirst], success: [], failure: [remove(key)] };
    const isCreator = modRevision === createRevision;
    return {
      compare: [modifiedAt(key, modRevision)],
      success: [isCreator ? remove(key) : { kind: "txn", txn: unlessFirst }],
      failure: [],
    };
  }

  #one(sortOrder: number): RangeRequest {
    const sortTarget = SortTarget.CREATE;
    return { ...emptyRangeRequest(), ...this.range, limit: 1, sortOrder, sortTarget };
  }
}

export async function leaseOrDefault(client: CallerClient, lease: bigint): Promise<bigint> {
  return lease === 0n ? await client.grantLease(DEFAULT_TTL_SECONDS) : lease;
}

/**
 * Implements Unlock and Resign by deleting `key`. If `createRevision` is given, the key must match
 * it. The delete is conditional on a mod revision that was read while the client was still waiting,
 * so a delayed delete cannot release a lock that a later call acquired. Resolves to the store's
 * revision.
 */
export async function release(
  client: CallerClient,
  key: Key,
  createRevision?: number,
): Promise<number> {
  let found: ReturnType<typeof pairAt>;
  try {
    found = pairAt(await client.txn({ compare: [], success: [get(key)], failure: [] }), 0);
  } catch (error) {
    // As in etcd, Unlock needs only write permission. If the read is denied, delete the key
    // unconditionally.
    if (createRevision !== undefined || !failedWith(error, errors.PermissionDenied)) throw error;
    return client.delete(key);
  }
  const meant = createRevision ?? found?.createRevision ?? 0;
  for (;;) {
    client.throwIfOver();
    // With nothing to delete, the transaction still checks the caller's write permission.
    const modRevision = found?.createRevision === meant ? found.modRevision : 0;
    const compare = [modifiedAt(key, modRevision)];
    const response = await client.txn({ compare, success: [remove(key)], failure: [get(key)] });
    found = pairAt(response, 0);
    if (found?.createRevision !== meant) return response.revision;
  }
}

export function createdAt({ key, createRevision }: QueuePosition): Compare {
  const operand = { kind: "createRevision", value: createRevision } as const;
  return { result: CompareResult.EQUAL, target: CompareTarget.CREATE, key, rangeEnd: "", operand };
}

/** A compare of the key's mod revision; 0 means that the key does not exist. */
function modifiedAt(key: Key, modRevision: number): Compare {
  const operand = { kind: "modRevision", value: modRevision } as const;
  return { result: CompareResult.EQUAL, target: CompareTarget.MOD, key, rangeEnd: "", operand };
}

function get(key: Key): RequestOp {
  return { kind: "range", range: { ...emptyRangeRequest(), key } };
}

function remove(key: Key): RequestOp {
  return { kind: "deleteRange", deleteRange: { ...emptyDeleteRangeRequest(), key } };
}

/** The first key-value pair that a transaction's operation number `index` returned. */
function pairAt({ responses }: TxnResponse, index: number) {
  const response = responses[index];
  const kv = response?.kind === "range" ? response.range.kvs[0] : undefined;
  return kv === undefined ? undefined : decodeKeyValue(kv);
}
