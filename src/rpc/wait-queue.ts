/**
 * The queue behind locks and elections, laid out as etcd's clients lay it out, so that the two
 * exclude each other: one key `<name>/<lease in hex>` for each contender, oldest first.
 */
import type { Key } from "../base/index.ts";
import {
  CompareResult,
  CompareTarget,
  type Compare,
  decodeKeyValue,
  type EncodedKeyValue,
  emptyDeleteRangeRequest,
  emptyPutRequest,
  emptyRangeRequest,
  keyValueCreateRevision,
  keyValueKey,
  type RangeRequest,
  type RequestOp,
  SortOrder,
  SortTarget,
  type TxnResponse,
} from "../wire/index.ts";
import type { CallerClient } from "./caller-client.ts";

/** Of the lease that is granted to a caller who brings none. Nobody renews it. */
const DEFAULT_TTL_SECONDS = 60;

/** A contender's key, and the revision that created it. */
export interface Place {
  readonly key: Key;
  readonly createRevision: number;
}

export interface Joined extends Place {
  readonly lease: bigint;
  /** The store's revision when the queue was joined. */
  readonly revision: number;
  /** The value of the key if it existed already. */
  readonly oldValue: Buffer | undefined;
  readonly isFirst: boolean;
}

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

  /** Creates the caller's key, unless an earlier call with the same lease did. */
  async join(givenLease: bigint, value: Buffer): Promise<Joined> {
    const lease = await leaseOrDefault(this.#client, givenLease);
    const key = this.range.key + lease.toString(16);
    const getFirst: RequestOp = { kind: "range", range: this.#one(SortOrder.ASCEND) };
    const response = await this.#client.txn({
      compare: [createdAt({ key, createRevision: 0 })],
      success: [{ kind: "put", put: { ...emptyPutRequest(), key, value, lease } }, getFirst],
      failure: [{ kind: "range", range: { ...emptyRangeRequest(), key } }, getFirst],
    });
    const [old, first] = response.responses.map((op) =>
      op.kind === "range" && op.range.kvs[0] ? decodeKeyValue(op.range.kvs[0]) : undefined,
    );
    const { revision } = response;
    const createRevision = old?.createRevision ?? revision;
    const isFirst = first?.key === key;
    return { key, createRevision, lease, revision, oldValue: old?.value, isFirst };
  }

  /** The oldest contender, and the revision at which it was read. */
  async first(): Promise<{ kv: EncodedKeyValue | undefined; revision: number }> {
    const { kvs, revision } = await this.#client.range(this.#one(SortOrder.ASCEND));
    return { kv: kvs[0], revision };
  }

  /**
   * Waits until all older contenders are gone. Each waiter watches only the one before it, so a
   * release wakes one. Resolves to the current revision, or to undefined if the caller's own key
   * has gone meanwhile.
   */
  async waitForTurn(place: Place): Promise<number | undefined> {
    const before = { ...this.#one(SortOrder.DESCEND), maxCreateRevision: place.createRevision - 1 };
    for (;;) {
      const { kvs, revision } = await this.#client.range(before);
      if (kvs[0] === undefined) break;
      const watched = { key: keyValueKey(kvs[0]), rangeEnd: "", startRevision: revision + 1 };
      await this.#client.watchUntil(watched, (event) => event.type === "delete");
    }
    const { kvs, revision } = await this.#client.range({ ...emptyRangeRequest(), key: place.key });
    const isStillThere = kvs[0] && keyValueCreateRevision(kvs[0]) === place.createRevision;
    return isStillThere === true ? revision : undefined;
  }

  #one(sortOrder: number): RangeRequest {
    const sortTarget = SortTarget.CREATE;
    return { ...emptyRangeRequest(), ...this.range, limit: 1, sortOrder, sortTarget };
  }
}

export async function leaseOrDefault(client: CallerClient, lease: bigint): Promise<bigint> {
  return lease === 0n ? await client.grantLease(DEFAULT_TTL_SECONDS) : lease;
}

/** Deletes a contender's key, unless it has been created again since. */
export function leave(client: CallerClient, place: Place): Promise<TxnResponse> {
  const deleteRange = { ...emptyDeleteRangeRequest(), key: place.key };
  const success: RequestOp[] = [{ kind: "deleteRange", deleteRange }];
  return client.txn({ compare: [createdAt(place)], success, failure: [] });
}

export function createdAt({ key, createRevision }: Place): Compare {
  const operand = { kind: "createRevision", value: createRevision } as const;
  return { result: CompareResult.EQUAL, target: CompareTarget.CREATE, key, rangeEnd: "", operand };
}
