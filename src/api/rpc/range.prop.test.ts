/** Every route of a range gives the result of a naive model, for all options. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_APPLY_SETTINGS, readShortRange, startReadTxn, startSelection } from "#apply";
import { Prng } from "#base";
import { EtcdError, errors } from "#errors";
import type { RangeQuery } from "#mvcc";
import {
  decodeKeyValue,
  decodeRangeResponse,
  decodeTxnResponse,
  encodeRangeRequest,
  encodeTxnRequest,
  type KeyValue,
  marshal,
  type RaftOperation,
  type RangeRequest,
  type RangeResponse,
  type RequestOp,
  SortOrder,
  SortTarget,
  type TxnRequest,
} from "#wire";
import {
  openFixture,
  putOp,
  rangeRequest,
  txnRequest,
} from "../../../test/support/fixtures/apply.ts";
import { RpcFixture } from "../../../test/support/fixtures/rpc.ts";
import { decodeRangeStreamResponse } from "../../../test/support/fixtures/wire-decoders.ts";

const KEYS = 900;
const SETTINGS = { ...DEFAULT_APPLY_SETTINGS, sliceUnits: 100 };
const SORT_FIELDS = ["key", "version", "createRevision", "modRevision", "value"] as const;

/** Keeps every write, and answers a range in four steps: read, filter, sort, cut. */
class Model {
  readonly #writes: { key: string; value: string | undefined }[] = [];

  get revision(): number {
    return this.#writes.length + 1;
  }

  /** Without a value, deletes a key that exists. */
  write(key: string, value?: string): void {
    this.#writes.push({ key, value });
  }

  range(request: RangeRequest) {
    const { key, rangeEnd, limit, sortOrder, sortTarget } = request;
    let kvs = this.#at(request.revision || this.revision).filter((kv) =>
      rangeEnd === "" ? kv.key === key : kv.key >= key && (rangeEnd === "\0" || kv.key < rangeEnd),
    );
    const count = kvs.length;
    if (request.countOnly) kvs = [];
    const isWithin = (revision: number, min: number, max: number) =>
      revision >= min && (max === 0 || revision <= max);
    kvs = kvs
      .filter((kv) => isWithin(kv.modRevision, request.minModRevision, request.maxModRevision))
      .filter((kv) =>
        isWithin(kv.createRevision, request.minCreateRevision, request.maxCreateRevision),
      );
    const field = SORT_FIELDS[sortTarget];
    const sign = sortOrder === SortOrder.DESCEND ? -1 : 1;
    kvs.sort((a, b) => sign * (Number(a[field] > b[field]) - Number(a[field] < b[field])));
    const more = limit > 0 && kvs.length > limit;
    if (more) kvs.length = limit;
    if (request.keysOnly) kvs = kvs.map((kv) => ({ ...kv, value: "" }));
    return { revision: this.revision, kvs, more, count };
  }

  #at(revision: number) {
    const live = new Map<string, Omit<KeyValue, "value"> & { value: string }>();
    for (const [at, { key, value }] of this.#writes.slice(0, revision - 1).entries()) {
      const { createRevision = at + 2, version = 0 } = live.get(key) ?? {};
      const kv = { key, createRevision, modRevision: at + 2, version: version + 1, lease: 0n };
      if (value === undefined) live.delete(key);
      else live.set(key, { ...kv, value });
    }
    return [...live.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  }
}

function isFiltered(request: RangeRequest): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  return minModRevision + maxModRevision + minCreateRevision + maxCreateRevision > 0;
}

function randomRequest(prng: Prng, newest: number): RangeRequest {
  const revision = (chance: number) => (prng.chance(chance) ? 1 + prng.below(newest) : 0);
  const filter = prng.chance(0.6) ? 0 : 0.4;
  const oneOf = <T>(...items: T[]): T => items[prng.below(items.length)];
  return rangeRequest(oneOf("k", `k${prng.below(KEYS)}`), {
    rangeEnd: oneOf("", "\0", "\0", "l", `k${prng.below(KEYS)}`),
    limit: oneOf(0, 0, -1, 1, 10, 128, 255, 256, 512, prng.below(KEYS)),
    sortOrder: prng.below(3),
    sortTarget: prng.chance(0.4) ? SortTarget.KEY : prng.below(5),
    keysOnly: prng.chance(0.3),
    countOnly: prng.chance(0.1),
    serializable: prng.chance(0.5),
    revision: revision(0.3),
    minModRevision: revision(filter),
    maxModRevision: revision(filter),
    minCreateRevision: revision(filter),
    maxCreateRevision: revision(filter),
  });
}

function streamRefusalOf(request: RangeRequest): EtcdError | undefined {
  const { sortOrder, sortTarget } = request;
  const isByKey = sortOrder === SortOrder.ASCEND && sortTarget === SortTarget.KEY;
  if (sortOrder !== SortOrder.NONE && !isByKey) return errors.RangeStreamSort;
  return isFiltered(request) ? errors.RangeStreamFilter : undefined;
}

function readable(response: RangeResponse) {
  const kvs = response.kvs.map((kv) => decodeKeyValue(kv));
  return { ...response, kvs: kvs.map((kv) => ({ ...kv, value: kv.value.toString() })) };
}

/** The services on a real store and state machine, with random contents, and their model. */
async function setUp(prng: Prng, valueBytes: number) {
  const fixture = await openFixture(undefined, SETTINGS);
  const { store } = fixture;
  const model = new Model();
  for (let at = 0; at < 2 * KEYS; at += 1) {
    const key = `k${prng.below(KEYS)}`;
    const value = `${prng.below(20)}`.padEnd(valueBytes, "v");
    const isDeleted = prng.chance(0.1) && fixture.value(key) !== undefined;
    const deleteRange = { key, rangeEnd: "", prevKv: false };
    if (isDeleted) fixture.apply({ kind: "deleteRange", deleteRange });
    else fixture.put(key, value);
    model.write(key, isDeleted ? undefined : value);
  }
  const rpc = new RpcFixture();
  Object.defineProperty(rpc.member, "currentRevision", { get: () => store.currentRevision });
  Object.assign(rpc.member, {
    range: (request: RangeRequest) => readShortRange(store, request),
    openRange: (query: RangeQuery) => store.openRange(query),
    readTxn: (request: TxnRequest) => startReadTxn(store, request, SETTINGS),
    select: (request: RangeRequest, onHeld) =>
      startSelection(store, request, { ...SETTINGS, onHeld }),
    proposal: (operation: RaftOperation) => {
      const result = fixture.apply(operation);
      return result instanceof EtcdError ? result : { result };
    },
  });
  /** All messages of the response, joined, and the error's text if any. */
  const call = async (method: string, request: Buffer) => {
    const stream = rpc.stream(`KV/${method}`);
    stream.call.send(request);
    stream.call.halfClose();
    for (let round = 0; stream.end === undefined; round += 1) {
      assert.ok(round < 1_000, `${method} was not answered`);
      await rpc.settle();
    }
    return { bytes: Buffer.concat(stream.messages), error: stream.end.message };
  };
  return { model, call };
}

// The second store is larger than what a unary response may hold in buffers.
for (const [seed, valueBytes, rounds] of [
  [1, 0, 150],
  [2, 8_000, 30],
]) {
  test(`ranges: Range, RangeStream and both kinds of Txn equal a naive model, seed ${seed} (KV-02, KV-04, KV-06, KV-07, KV-08, RS-04)`, async () => {
    const prng = new Prng(seed);
    const { model, call } = await setUp(prng, valueBytes);
    for (let round = 0; round < rounds; round += 1) {
      const range = randomRequest(prng, model.revision);
      let wanted = model.range(range);
      const check = (route: string, response: RangeResponse) =>
        assert.deepEqual(readable(response), wanted, `${route} of ${JSON.stringify(range)}`);
      const inTxn = async (...before: RequestOp[]) => {
        const txn = txnRequest({ success: [...before, { kind: "range", range }] });
        const { bytes, error } = await call("Txn", marshal(encodeTxnRequest, txn));
        const last = decodeTxnResponse(bytes).responses.at(-1);
        assert.ok(last?.kind === "range", error);
        return last.range;
      };
      const request = marshal(encodeRangeRequest, range);
      check("Range", decodeRangeResponse((await call("Range", request)).bytes));
      const { bytes, error } = await call("RangeStream", request);
      assert.equal(error, streamRefusalOf(range)?.message ?? "");
      if (error === "") check("RangeStream", decodeRangeStreamResponse(bytes));
      check("read-only Txn", await inTxn());
      const key = `k${prng.below(KEYS)}`;
      model.write(key, "new");
      wanted = model.range(range);
      check("Txn after a put", await inTxn(putOp(key, "new")));
    }
  });
}
