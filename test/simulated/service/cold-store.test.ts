/** With an uncached store, every request is answered as usual, and none blocks on a read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryBudgetsOf } from "#member";
import {
  CompareResult,
  CompareTarget,
  decodeWatchResponse,
  emptyDeleteRangeRequest,
  emptyPutRequest,
  emptyRangeRequest,
  encodeCompactionRequest,
  encodeTxnRequest,
  encodeWatchRequest,
  marshal,
  type RangeRequest,
  type RequestOp,
  SortOrder,
  SortTarget,
  type TxnRequest,
} from "#wire";
import { range, Service, type ServiceOptions } from "./harness.ts";

const KEYS = 1_200;
const ALL = { key: "k", rangeEnd: "l" };
const keyOf = (at: number) => `k${String(at).padStart(4, "0")}`;
const putOf = (at: number, fill: string): RequestOp => ({
  kind: "put",
  put: { ...emptyPutRequest(), key: keyOf(at), value: Buffer.alloc(4_000, `${fill}${at}`) },
});
const rangeOf = (request: Partial<RangeRequest>): RequestOp => ({
  kind: "range",
  range: { ...emptyRangeRequest(), ...request },
});
const txn = (service: Service, request: Partial<TxnRequest>) =>
  service.ok(
    "/etcdserverpb.KV/Txn",
    marshal(encodeTxnRequest, { compare: [], success: [], failure: [], ...request }),
  );

/** Every key is written twice. Revision 13 is the last of the first round. */
async function open(isCold: boolean, options?: ServiceOptions): Promise<Service> {
  const service = await Service.open(options);
  for (const fill of ["a", "b"]) {
    for (let first = 0; first < KEYS; first += 100) {
      const success = Array.from({ length: 100 }, (_, at) => putOf(first + at, fill));
      await txn(service, { success });
    }
  }
  await service.restart();
  if (isCold) service.storage.readDisk = () => new Promise((resolve) => setImmediate(resolve));
  return service;
}

async function watch(
  service: Service,
  startRevision: number,
  count: number,
  { fragment = false, write = async (): Promise<unknown> => undefined } = {},
) {
  const stream = service.stream("/etcdserverpb.Watch/Watch");
  const shape = { progressNotify: false, filters: [], prevKv: true, watchId: 0, fragment };
  const create = { ...ALL, ...shape, startRevision };
  stream.send(marshal(encodeWatchRequest, { kind: "create", create }));
  await stream.next();
  await write();
  const events = [];
  while (events.length < count) events.push(...decodeWatchResponse(await stream.next()).events);
  stream.call.cancel();
  return events;
}

const isOld = { target: CompareTarget.VALUE, result: CompareResult.GREATER, ...ALL };
const CASES: Record<string, (service: Service) => Promise<unknown>> = {
  "a get": (service) => service.range({ key: keyOf(7) }),
  "a get at an old revision": (service) => service.range({ key: keyOf(7), revision: 13 }),
  "a page": (service) => service.range({ ...ALL, limit: 500, revision: 13 }),
  "a list that is read twice": (service) => service.range(ALL),
  "old keys without values": (service) => service.range({ ...ALL, keysOnly: true, revision: 13 }),
  "a sorted range": (service) =>
    service.range({ ...ALL, limit: 3, sortTarget: SortTarget.VALUE, sortOrder: SortOrder.DESCEND }),
  "a range stream": async (service) => {
    const stream = service.stream("/etcdserverpb.KV/RangeStream");
    stream.send(range({ ...ALL, limit: 700 }));
    stream.call.halfClose();
    return [await stream.ended(), stream.messages];
  },
  "a read transaction": (service) =>
    txn(service, {
      compare: [{ ...isOld, operand: { kind: "value", value: Buffer.from("a") } }],
      success: [rangeOf({ ...ALL, revision: 13, limit: 600, keysOnly: true })],
    }),
  "a watch from the past": (service) => watch(service, 2, 2 * KEYS),
  "a put with prev_kv": (service) => service.put({ key: keyOf(1), prevKv: true }),
  "a put with ignore_value": (service) => service.put({ key: keyOf(2), ignoreValue: true }),
  "a write transaction": (service) => {
    const put = { ...emptyPutRequest(), key: keyOf(3), prevKv: true };
    const deleteRange = { ...emptyDeleteRangeRequest(), key: "k09", rangeEnd: "l", prevKv: true };
    const success: RequestOp[] = [{ kind: "put", put }, rangeOf({ key: keyOf(4) })];
    return txn(service, { success: [...success, { kind: "deleteRange", deleteRange }] });
  },
  "live events with prev_kv": (service) =>
    watch(service, 0, 100, { write: () => service.deleteRange({ key: "k05", rangeEnd: "k06" }) }),
  fragments: (service) =>
    watch(service, 0, 500, {
      fragment: true,
      write: () => service.deleteRange({ key: "k00", rangeEnd: "k05" }),
    }),
  HashKV: (service) => service.until(service.member.maintenance.hashKv(0)),
  Hash: (service) => service.until(service.member.maintenance.hash()).then(Number.isInteger),
  "a compaction": async (service) => {
    const request = marshal(encodeCompactionRequest, { revision: 20, physical: false });
    await service.ok("/etcdserverpb.KV/Compact", request);
    while (service.member.maintenance.compactionHash(20) === undefined) await service.pass(50);
    return service.member.maintenance.compactionHash(20);
  },
};

test("cold store: no request reads a record that was not prefetched, and results are the same", async (t) => {
  const [warm, cold] = [await open(false), await open(true)];
  for (const [name, run] of Object.entries(CASES)) {
    await t.test(name, async () => {
      cold.storage.cached.clear();
      cold.storage.blockingReads = 0;
      assert.deepEqual(await run(cold), await run(warm));
      assert.equal(cold.storage.blockingReads, 0);
      assert.ok(cold.storage.cached.size > 0);
    });
  }
});

test("cold store: other requests are served while one waits for the disk", async () => {
  const service = await open(true);
  const disk = Promise.withResolvers<void>();
  service.storage.readDisk = () => disk.promise;
  let isAnswered = false;
  const waiting = service.range({ key: keyOf(7) }).finally(() => {
    isAnswered = true;
  });
  assert.equal((await service.put({ key: "other" })).code, 0);
  assert.equal((await service.range({ key: "other" })).code, 0);
  assert.equal(isAnswered, false);
  disk.resolve();
  assert.equal((await waiting).code, 0);
});

test("cold store: when memory is short, a small read transaction is served and a large one refused", async () => {
  const memory = memoryBudgetsOf(2 ** 30, 2 ** 20);
  let usedBytes = 0;
  const processMemory = { usedBytes: () => usedBytes, reclaim: () => undefined };
  const service = await open(true, { settings: { memory }, processMemory });
  usedBytes = memory.high;
  await service.pass(1_000);
  await txn(service, { success: [rangeOf({ key: keyOf(7) })] });
  const large = { compare: [], success: [rangeOf(ALL), rangeOf(ALL)], failure: [] };
  const refused = await service.call("/etcdserverpb.KV/Txn", marshal(encodeTxnRequest, large));
  assert.match(refused.message, /near its memory limit/);
});
