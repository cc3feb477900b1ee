/** Floods of large reads hold a bounded amount of memory. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_APPLY_SETTINGS, startReadTxn, startSelection } from "#apply";
import type { ByteWriter } from "#base";
import { Code, errors } from "#errors";
import { MemoryBackend } from "#fakes/memory-backend";
import type { UnreadResponse } from "#io";
import { openStore } from "#mvcc";
import {
  decodeTxnResponse,
  emptyPutRequest,
  emptyRangeRequest,
  keyValueKey,
  keyValueValue,
  encodeRangeRequest,
  encodeTxnRequest,
  marshal,
  SortOrder,
  SortTarget,
  type TxnRequest,
} from "#wire";
import { RpcFixture, seen } from "../../../test/support/fixtures/rpc.ts";
import { Call } from "../../protocol/grpc/server-call.ts";
import { RangeBuffers } from "./range-buffers.ts";

const ALL = { ...emptyRangeRequest(), key: "k", rangeEnd: "l", serializable: true };
const VALUE_BYTES = 300 * 1024;
const TXN = marshal(encodeTxnRequest, {
  compare: [],
  success: [{ kind: "range", range: ALL }],
  failure: [],
});

async function openFixture(keys: number, options = {}, valueBytes = VALUE_BYTES) {
  const store = await openStore(new MemoryBackend(), { yieldToLoop: () => Promise.resolve() });
  const tx = store.begin();
  for (let at = 0; at < keys; at += 1) tx.put(`k${at}`, Buffer.alloc(valueBytes, at), 0n);
  tx.end();
  const rpc = new RpcFixture(options);
  Object.defineProperty(rpc.member, "currentRevision", { get: () => store.currentRevision });
  Object.assign(rpc.member, {
    openRange: store.openRange.bind(store),
    readTxn: (request: TxnRequest) => startReadTxn(store, request, DEFAULT_APPLY_SETTINGS),
    select: (request: RangeRequest, onHeld) =>
      startSelection(store, request, { ...DEFAULT_APPLY_SETTINGS, onHeld }),
  });
  return rpc;
}

/** Sends all requests at once, and returns the responses. */
async function callAll(rpc: RpcFixture, method: string, requests: Buffer[]) {
  const responses: (Buffer | string)[] = [];
  let left = requests.length;
  for (const [at, request] of requests.entries()) {
    rpc.client.unary(`/etcdserverpb.KV/${method}`, request, (_code, message, response) => {
      responses[at] = response === undefined ? message : Buffer.from(response);
      left -= 1;
    });
  }
  for (let round = 0; left > 0; round += 1) {
    assert.ok(round < 10_000, `${left} calls were not answered`);
    await rpc.pass(1);
  }
  return responses;
}

test("Range: many large ranges at once → the buffers stay within their limit, and the responses are the same", async (t) => {
  const rpc = await openFixture(3);
  const kinds = [
    ALL,
    { ...ALL, limit: 2 },
    { ...ALL, sortOrder: SortOrder.DESCEND },
    { ...ALL, sortTarget: SortTarget.VALUE, sortOrder: SortOrder.DESCEND, limit: 2 },
  ].map((request) => marshal(encodeRangeRequest, request));
  const alone = await callAll(rpc, "Range", kinds);
  assert.ok(alone.every((response) => response.length > 2 * VALUE_BYTES));

  const { acquire, release } = RangeBuffers.prototype;
  const inUse = new Set<ByteWriter>();
  let bytesMax = 0;
  t.mock.method(RangeBuffers.prototype, "acquire", function (this: RangeBuffers) {
    const writer = acquire.call(this);
    inUse.add(writer);
    return writer;
  });
  t.mock.method(RangeBuffers.prototype, "release", function (this: RangeBuffers, writer) {
    const bytes = inUse.values().reduce((sum, { buffer }) => sum + buffer.length, 0);
    bytesMax = Math.max(bytesMax, bytes);
    inUse.delete(writer);
    release.call(this, writer);
  });
  const requests = Array.from({ length: 160 }, (_, at) => kinds[at % kinds.length]);
  const responses = await callAll(rpc, "Range", requests);
  for (const [at, response] of responses.entries()) {
    assert.ok(alone[at % kinds.length].equals(response), `response ${at}`);
  }
  // The limit is 16 MiB, and each range that has a buffer may take a second.
  assert.ok(bytesMax > 0 && bytesMax <= 32 * 1024 * 1024, `${bytesMax} bytes were in use`);
  assert.equal(inUse.size, 0);
});

test("Txn: a large read while memory is short → refused without waiting for another turn", async (t) => {
  const rpc = await openFixture(20);
  const refusal = errors.TooManyRequests;
  Object.assign(rpc.member, { memory: { allocates: () => undefined, refusalOf: () => refusal } });
  const later = t.mock.method(rpc.member.scheduler, "later");
  const { code, message } = await rpc.call("KV/Txn", TXN);
  assert.deepEqual({ code, message }, seen(refusal));
  assert.equal(later.mock.callCount(), 0);
});

test("Txn: a large response → encoded in slices, so that it is never copied whole", async (t) => {
  const rpc = await openFixture(10);
  const chunks = t.mock.method(Call.prototype, "sendChunk");
  const [response] = await callAll(rpc, "Txn", [TXN]);
  const [{ range }] = decodeTxnResponse(response).responses;
  assert.deepEqual(
    range.kvs.map((kv) =>
      keyValueValue(kv).equals(Buffer.alloc(VALUE_BYTES, Number(keyValueKey(kv).slice(1)))),
    ),
    Array(10).fill(true),
  );
  const largest = Math.max(...chunks.mock.calls.map((call) => call.arguments[0].length));
  assert.ok(largest > 0 && largest < 2 * VALUE_BYTES, `a chunk of ${largest} bytes`);
});

test("Txn: puts with large previous values → encoded in slices too", async (t) => {
  const rpc = new RpcFixture();
  const prevKv = Buffer.alloc(VALUE_BYTES);
  const responses = Array(10).fill({ kind: "put", put: { revision: 2, prevKv } });
  const txn = { revision: 2, succeeded: true, responses };
  rpc.member.proposal = () => ({ result: { kind: "txn", txn } });
  const chunks = t.mock.method(Call.prototype, "sendChunk");
  const success = [{ kind: "put", put: { ...emptyPutRequest(), key: "k", prevKv: true } }];
  const request = marshal(encodeTxnRequest, { compare: [], success, failure: [] });
  const [response] = await callAll(rpc, "Txn", [request]);
  assert.deepEqual(decodeTxnResponse(response).responses, responses);
  assert.ok(chunks.mock.calls.every((call) => call.arguments[0].length < 2 * VALUE_BYTES));
});

test("Txn: a large response that the client does not read → can be dropped, with an unknown outcome", async (t) => {
  const unread = new Set<UnreadResponse>();
  const rpc = await openFixture(100, { unread });
  const stream = rpc.stream("KV/Txn");
  stream.call.pauseMessages();
  stream.call.send(TXN);
  stream.call.halfClose();
  for (let round = 0; unread.size === 0; round += 1) {
    assert.ok(round < 100, "the response was never registered");
    rpc.time.turn();
    await rpc.pass(0);
  }
  const [response] = unread;
  assert.ok(response.heldBytes > 10 * VALUE_BYTES);
  const fail = t.mock.method(Call.prototype, "fail");
  response.destroy();
  assert.equal(fail.mock.calls[0].arguments[0], Code.UNAVAILABLE);
  assert.equal(unread.size, 0);
});

test("Range: sorted while memory is short → refused only if its result is large", async () => {
  const rpc = await openFixture(3_000, {}, 100);
  const refusal = errors.TooManyRequests;
  Object.assign(rpc.member, { memory: { allocates: () => undefined, refusalOf: () => refusal } });
  const sorted = (limit: number) =>
    marshal(encodeRangeRequest, { ...ALL, sortTarget: SortTarget.MOD, limit });
  const [one, all] = await callAll(rpc, "Range", [sorted(1), sorted(0)]);
  assert.ok(Buffer.isBuffer(one));
  assert.equal(all, refusal.message);
});

test("Range: sorted by the versions of large overwritten records → takes a slice for every few", async () => {
  const store = await openStore(new MemoryBackend(), { yieldToLoop: () => Promise.resolve() });
  for (const bytes of [VALUE_BYTES, 1]) {
    const tx = store.begin();
    for (let at = 0; at < 200; at += 1) tx.put(`k${at}`, Buffer.alloc(bytes), 0n);
    tx.end();
  }
  const old = { ...ALL, revision: 2, limit: 2, keysOnly: true };
  for (const more of [{ sortTarget: SortTarget.VERSION }, { minCreateRevision: 3 }]) {
    const task = startSelection(store, { ...old, ...more }, DEFAULT_APPLY_SETTINGS);
    let slices = 1;
    while (task.step?.() === undefined && slices < 1_000) slices += 1;
    assert.ok(slices >= 10 && slices < 1_000, `${slices} slices`);
  }
});
