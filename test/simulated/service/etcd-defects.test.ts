/**
 * Requests that a single etcd member gets wrong, as reported by the etcd-grove project
 * (docs/compatibility.md).
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Code, errors } from "#errors";
import {
  CampaignRequestSchema,
  decodeKeyValue,
  decodeMessage,
  decodeRangeResponse,
  decodeWatchResponse,
  emptyDeleteRangeRequest,
  emptyPutRequest,
  encodeCompactionRequest,
  encodeLeaseGrantRequest,
  encodeMessage,
  encodeTxnRequest,
  encodeWatchRequest,
  HashKVRequestSchema,
  HashKVResponseSchema,
  LeaderRequestSchema,
  marshal,
  ProclaimRequestSchema,
  type RequestOp,
  type WatchCreateRequest,
  type WatchRequest,
} from "#wire";
import { watchOf } from "../../support/fixtures/watch-hub.ts";
import { range, Service, type StreamRecord } from "./harness.ts";

const WATCH = "/etcdserverpb.Watch/Watch";
const TXN = "/etcdserverpb.KV/Txn";

const txnOf = (...success: RequestOp[]): Buffer =>
  marshal(encodeTxnRequest, { compare: [], success, failure: [] });

const putOf = (key: string, value: string): RequestOp => ({
  kind: "put",
  put: { ...emptyPutRequest(), key, value: Buffer.from(value) },
});

async function compact(service: Service, revision: number): Promise<void> {
  const request = marshal(encodeCompactionRequest, { revision, physical: false });
  await service.ok("/etcdserverpb.KV/Compact", request);
  await service.pass(1_000);
}

async function valueOf(service: Service, key: string): Promise<string | undefined> {
  const [kv] = decodeRangeResponse(await service.ok("/etcdserverpb.KV/Range", range({ key }))).kvs;
  return kv && decodeKeyValue(kv).value.toString();
}

async function hashKv(service: Service, revision: bigint) {
  const request = encodeMessage(HashKVRequestSchema, { revision });
  const bytes = await service.ok("/etcdserverpb.Maintenance/HashKV", request);
  const { hash, hashRevision, compactRevision } = decodeMessage(HashKVResponseSchema, bytes);
  return { hash, hashRevision, compactRevision };
}

const ask = (stream: StreamRecord, request: WatchRequest): void =>
  stream.send(marshal(encodeWatchRequest, request));
const create = (stream: StreamRecord, request: Partial<WatchCreateRequest>): void =>
  ask(stream, { kind: "create", create: watchOf(request) });

/** All responses so far, with one line for each event. */
async function linesOf(service: Service, stream: StreamRecord): Promise<string[]> {
  await service.pass(1_000);
  return stream.messages.flatMap((bytes) => {
    const { watchId, created, canceled, events, header } = decodeWatchResponse(bytes);
    if (canceled) return `${watchId} canceled`;
    if (created) return `${watchId} created`;
    if (events.length === 0) return `progress ${header.revision}`;
    return events.map(({ type, kv, prevKv }) => {
      const before = prevKv === undefined ? "" : ` after ${decodeKeyValue(prevKv).modRevision}`;
      const { key, modRevision } = decodeKeyValue(kv);
      return `${watchId} ${type} ${key}@${modRevision}${before}`;
    });
  });
}

/** Revision 3 deletes "a" and "b" with an open-ended range, and then puts "a" again. */
async function deletedAndPutAgain(): Promise<Service> {
  const service = await Service.open();
  await service.ok(TXN, txnOf(putOf("a", "old"), putOf("b", "old")));
  const deleteRange = { ...emptyDeleteRangeRequest(), key: "a", rangeEnd: "\0" };
  await service.ok(TXN, txnOf({ kind: "deleteRange", deleteRange }, putOf("a", "new")));
  return service;
}

test("compaction: at a revision that deleted a key and put it again → the key keeps its value", async () => {
  const service = await deletedAndPutAgain();
  await compact(service, 3);
  assert.equal(await valueOf(service, "a"), "new");
  await service.restart();
  assert.deepEqual([await valueOf(service, "a"), await valueOf(service, "b")], ["new", undefined]);
});

test("watch: from a compacted revision that deleted a key and put it again → gets all its events", async () => {
  const service = await deletedAndPutAgain();
  await compact(service, 3);
  await service.restart();
  const stream = service.stream(WATCH);
  create(stream, { key: "a", rangeEnd: "c", startRevision: 3 });
  const events = ["0 created", "0 delete a@3", "0 delete b@3", "0 put a@3"];
  assert.deepEqual(await linesOf(service, stream), events);
});

test("HashKV: revision 0 or below, after a compaction at revision 0 → the current revision's hash", async () => {
  const service = await Service.open();
  await service.put({ key: "a" });
  await compact(service, 0);
  await service.put({ key: "b" });
  const current = await hashKv(service, 3n);
  assert.deepEqual([await hashKv(service, 0n), await hashKv(service, -5n)], [current, current]);
});

test("HashKV: no key is left, and a compaction is removing the records → one hash throughout", async () => {
  const service = await Service.open();
  const puts = Array.from({ length: 100 }, (_, at) => putOf(`k${at}`, "v"));
  for (let count = 0; count < 30; count += 1) await service.ok(TXN, txnOf(...puts));
  const deleteRange = { ...emptyDeleteRangeRequest(), key: "k", rangeEnd: "l" };
  await service.ok(TXN, txnOf({ kind: "deleteRange", deleteRange }));
  const request = marshal(encodeCompactionRequest, { revision: 32, physical: false });
  await service.ok("/etcdserverpb.KV/Compact", request);
  const during = await hashKv(service, 0n);
  await service.pass(5_000);
  assert.deepEqual(await hashKv(service, 0n), during);
});

test("compaction: at revision 0, and the member crashes → its compact revision is still 0", async () => {
  const service = await Service.open();
  await service.put({ key: "a" });
  const request = marshal(encodeCompactionRequest, { revision: 0, physical: false });
  await service.ok("/etcdserverpb.KV/Compact", request);
  await service.until(service.backend.commit());
  await service.crash();
  assert.equal((await hashKv(service, 0n)).compactRevision, 0n);
});

test("put: refused because the quota is reached → it is not applied", async () => {
  const service = await Service.open({ settings: { quotaBytes: 64 * 1024 } });
  const keys = Array.from({ length: 40 }, (_, at) => `k${at}`);
  const codes: Code[] = [];
  for (let at = 0; at < keys.length; at += 10) {
    const puts = keys
      .slice(at, at + 10)
      .map((key) => service.put({ key, value: Buffer.alloc(4_000) }));
    codes.push(...(await Promise.all(puts)).map(({ code }) => code));
    await service.pass(200);
  }
  assert.deepEqual(new Set(codes), new Set([Code.OK, Code.RESOURCE_EXHAUSTED]));
  for (const [at, key] of keys.entries()) {
    assert.equal((await valueOf(service, key)) !== undefined, codes[at] === Code.OK, key);
  }
});

test("txn: nested to any depth, with a very high --max-txn-ops → applied or refused, and the member restarts", async () => {
  const service = await Service.open({ txnOpsMax: 100_000 });
  const applied: number[] = [];
  for (const depth of [200, 254, 255, 256, 257, 258, 300]) {
    let operation = putOf(`k${depth}`, "v");
    for (let level = 1; level < depth; level += 1) {
      operation = { kind: "txn", txn: { compare: [], success: [operation], failure: [] } };
    }
    if ((await service.call(TXN, txnOf(operation))).code === Code.OK) applied.push(depth);
  }
  assert.ok(applied.includes(200) && !applied.includes(300), applied.join());
  await service.crash();
  for (const depth of applied) assert.equal(await valueOf(service, `k${depth}`), "v");
  assert.deepEqual(service.fatal, []);
});

test("watch: its ID is reused while events are queued → none of them reaches the new watch", async () => {
  const service = await Service.open();
  for (let count = 0; count < 50; count += 1) await service.put({ key: "a" });
  const stream = service.stream(WATCH);
  create(stream, { key: "a", watchId: 5, startRevision: 2 });
  ask(stream, { kind: "cancel", watchId: 5 });
  create(stream, { key: "b", watchId: 5 });
  await service.pass(100);
  await service.put({ key: "b" });
  const lines = await linesOf(service, stream);
  assert.deepEqual(lines.slice(lines.indexOf("5 canceled")), [
    "5 canceled",
    "5 created",
    "5 put b@52",
  ]);
});

test("watch: created right after a progress request → no progress comes between its creation and its past events", async () => {
  const service = await Service.open();
  await service.put({ key: "a" });
  const stream = service.stream(WATCH);
  create(stream, { key: "other" });
  await stream.next();
  ask(stream, { kind: "progress" });
  create(stream, { key: "a", startRevision: 2 });
  const lines = await linesOf(service, stream);
  assert.ok(lines.includes("progress 2"), lines.join());
  assert.equal(lines[lines.indexOf("1 created") + 1], "1 put a@2");
});

test("watch: with prev_kv, created while its key is written → every event has the previous pair", async () => {
  const service = await Service.open();
  await service.put({ key: "a" });
  const stream = service.stream(WATCH);
  const puts: Promise<unknown>[] = [];
  for (let count = 0; count < 10; count += 1) {
    create(stream, { key: "a", prevKv: true });
    puts.push(service.put({ key: "a" }));
    await service.round();
  }
  await Promise.all(puts);
  const events = (await linesOf(service, stream)).filter((line) => line.includes("put"));
  assert.ok(events.length >= 10);
  assert.deepEqual(
    events.filter((line) => !line.includes("after")),
    [],
  );
});

test("watch: a thousand watches from a compacted revision → each is canceled once", async () => {
  const service = await Service.open();
  for (let count = 0; count < 3; count += 1) await service.put({ key: "a" });
  await compact(service, 4);
  const stream = service.stream(WATCH);
  for (let count = 0; count < 1_000; count += 1) create(stream, { key: "a", startRevision: 2 });
  await service.untilTrue(() => stream.messages.length >= 2_000);
  const canceled = (await linesOf(service, stream)).filter((line) => line.endsWith("canceled"));
  assert.deepEqual([canceled.length, new Set(canceled).size], [1_000, 1_000]);
});

test("Proclaim: a leader key without a revision → not leader, and no key is created", async () => {
  const service = await Service.open();
  const grant = marshal(encodeLeaseGrantRequest, { id: 1n, ttlSeconds: 600 });
  await service.ok("/etcdserverpb.Lease/LeaseGrant", grant);
  const name = Buffer.from("n");
  const campaign = encodeMessage(CampaignRequestSchema, { name, lease: 1n });
  await service.ok("/v3electionpb.Election/Campaign", campaign);
  const leader = { name, key: Buffer.from("n/2"), lease: 1n };
  const request = encodeMessage(ProclaimRequestSchema, { leader, value: Buffer.from("mine") });
  const { code, message } = errors.ElectionNotLeader;
  assert.deepEqual(await service.call("/v3electionpb.Election/Proclaim", request), {
    code,
    message,
  });
  assert.equal(await valueOf(service, "n/2"), undefined);
});

test("UserAdd and RoleAdd: a name of 40 000 bytes → refused, and the member goes on", async () => {
  const service = await Service.open();
  // Both requests have the name in field 1.
  const request = encodeMessage(LeaderRequestSchema, { name: Buffer.alloc(40_000, "n") });
  const { code, message } = errors.InvalidAuthMgmt;
  for (const method of ["UserAdd", "RoleAdd"]) {
    assert.deepEqual(await service.call(`/etcdserverpb.Auth/${method}`, request), {
      code,
      message,
    });
  }
  assert.equal((await service.put({ key: "k" })).code, Code.OK);
});

test("txn: an operation without a request → refused, and the member goes on", async () => {
  const service = await Service.open();
  // Field 2, `success`, with an empty message.
  assert.equal((await service.call(TXN, Buffer.of(0x12, 0))).code, Code.INVALID_ARGUMENT);
  assert.equal((await service.put({ key: "k" })).code, Code.OK);
});
