/** What may happen to a read while it is paused, on each route. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { LocalCall } from "#grpc";
import { memoryBudgetsOf } from "#member";
import {
  emptyRangeRequest,
  encodeCompactionRequest,
  encodeTxnRequest,
  marshal,
  SortOrder,
  SortTarget,
} from "#wire";
import { metricOf } from "../cluster/metric.ts";
import { authRequest } from "../../support/harness/auth.ts";
import { GuardedStore } from "./guarded-store.ts";
import { put, range, Service, type ServiceOptions } from "./harness.ts";

const KEYS = 60;
const VALUE_BYTES = 100_000;
const ALL = { key: "k", rangeEnd: "l" };
const BY_MOD = { ...ALL, sortTarget: SortTarget.MOD };
const ROUTES = {
  "a range": ["Range", range(ALL)],
  "a stream": ["RangeStream", range(ALL)],
  "a sorted range": ["Range", range(BY_MOD)],
  "a sorted stream": ["RangeStream", range(BY_MOD)],
} as const;
const TXN = marshal(encodeTxnRequest, {
  compare: [],
  success: [{ kind: "range", range: { ...emptyRangeRequest(), ...ALL } }],
  failure: [],
});

async function open(options?: ServiceOptions): Promise<Service> {
  const service = await Service.open(options);
  for (let at = 0; at < KEYS; at += 1) {
    await service.put({ key: `k${at}`, value: Buffer.alloc(VALUE_BYTES, at) });
  }
  return service;
}

/** A call whose client is full after each chunk, until `call.drained()`. */
function startSlow(service: Service, name: string, request: Buffer) {
  const path = `/etcdserverpb.KV/${name}`;
  const method = service.rpc.methods.get(path);
  assert.ok(method !== undefined);
  const seen = { bytes: 0, status: undefined as string | undefined };
  const peer = { address: "127.0.0.1:1", isTls: false };
  const call = new LocalCall(
    { path, method },
    { peer, metadata: [], deadlineMs: Number.POSITIVE_INFINITY },
    {
      onMessageStart: () => undefined,
      onChunk: (chunk) => {
        seen.bytes += chunk.length;
        return false;
      },
      onStatus: (code, message) => void (seen.status = code === 0 ? "OK" : message),
    },
  );
  call.start();
  call.request(Buffer.from(request));
  const stalled = async () => {
    await service.untilTrue(() => seen.bytes > 0);
    await service.pass(500);
  };
  const finished = async () => {
    await service.untilTrue(() => {
      call.drained();
      return seen.status !== undefined;
    });
    return seen.status;
  };
  return { call, seen, stalled, finished };
}

const pinnedReads = ({ member }: Service) =>
  metricOf(member, "etcd_mvcc_db_open_read_transactions");
const compactedKeys = ({ member }: Service) =>
  metricOf(member, "etcd_debugging_mvcc_db_compaction_keys_total");

test("long reads: a client that stops reading → is sent no more until it goes on (RS-03)", async () => {
  const service = await open();
  for (const [route, [name, request]] of Object.entries(ROUTES)) {
    const { seen, stalled, finished } = startSlow(service, name, request);
    await stalled();
    assert.ok(seen.bytes < 11 * VALUE_BYTES, `${route} sent ${seen.bytes} bytes`);
    assert.equal(await finished(), "OK", route);
    assert.ok(seen.bytes > KEYS * VALUE_BYTES, route);
    assert.equal(pinnedReads(service), 0, route);
  }
});

test("long reads: a stream at a negative revision, and its keys change → it sends one revision", async () => {
  const service = await open();
  const { seen, stalled, finished } = startSlow(
    service,
    "RangeStream",
    range({ ...ALL, revision: -1 }),
  );
  await stalled();
  for (let at = 0; at < KEYS; at += 1) await service.put({ key: `k${at}`, value: Buffer.alloc(0) });
  assert.equal(await finished(), "OK");
  assert.ok(seen.bytes > KEYS * VALUE_BYTES, `${seen.bytes} bytes`);
});

test("long reads: the member closes its store while they are paused → each ends, and none is fatal", async () => {
  const service = await open();
  const reads = Object.values(ROUTES).map(([name, request]) => startSlow(service, name, request));
  for (const { stalled } of reads) await stalled();
  await service.until(service.member.close());
  for (const { seen, finished } of reads) {
    assert.equal((await finished()) === "OK", seen.bytes > KEYS * VALUE_BYTES);
  }
  assert.deepEqual(service.fatal, []);
});

test("long reads: canceled while the disk is awaited → compaction need not wait for them", async () => {
  const service = await open();
  await service.restart();
  const disk = Promise.withResolvers<void>();
  service.storage.readDisk = () => disk.promise;
  service.storage.cached.clear();
  const routes = [...Object.values(ROUTES), ["Txn", TXN] as const];
  const reads = routes.map(([name, request]) => startSlow(service, name, request));
  await service.untilTrue(() => pinnedReads(service) === reads.length);
  for (const { call } of reads) call.cancel();
  assert.equal(pinnedReads(service), 0);
  disk.resolve();
  await service.pass(100);
  assert.deepEqual(new Set(reads.map(({ seen }) => seen.bytes)), new Set([0]));
});

test("long reads: compaction stops waiting for a slow client → Compacted, unless the records are in memory", async () => {
  const service = await open();
  const reads = Object.values(ROUTES).map(([name, request]) => startSlow(service, name, request));
  for (const { stalled } of reads) await stalled();
  await service.put({ key: "k0" });
  const compaction = { revision: service.member.currentRevision, physical: false };
  await service.ok("/etcdserverpb.KV/Compact", marshal(encodeCompactionRequest, compaction));
  for (let step = 0; compactedKeys(service) === 0; step += 1) {
    assert.ok(step < 10_000, "compaction waits without end");
    await service.pass(50);
  }
  const ends = [];
  for (const { finished } of reads) ends.push(await finished());
  assert.deepEqual(ends, [errors.Compacted.message, errors.Compacted.message, "OK", "OK"]);
  assert.equal(pinnedReads(service), 0);
});

test("long reads: memory is short → only those that build a large result are refused", async () => {
  const memory = memoryBudgetsOf(2 ** 30, 2 ** 20);
  let usedBytes = 0;
  const processMemory = { usedBytes: () => usedBytes, reclaim: () => undefined };
  const service = await open({ settings: { memory }, processMemory });
  usedBytes = memory.high;
  await service.pass(1_000);
  const newest = range({ ...BY_MOD, sortOrder: SortOrder.DESCEND, limit: 1 });
  for (const [name, request] of [
    ROUTES["a range"],
    ROUTES["a stream"],
    ["Range", newest] as const,
  ]) {
    assert.equal(await startSlow(service, name, request).finished(), "OK");
  }
  for (const [name, request] of [ROUTES["a sorted range"], ["Txn", TXN] as const]) {
    assert.match(String(await startSlow(service, name, request).finished()), /its memory limit/);
  }
  assert.equal(pinnedReads(service), 0);
});

test("long reads: a get whose caller loses its role while the disk is awaited → denied", async () => {
  const store = await GuardedStore.open();
  const { service } = store;
  await store.must({ path: "/etcdserverpb.KV/Put", bytes: put({ key: "pub/a" }) });
  await service.pass(1_000);
  const disk = Promise.withResolvers<void>();
  let isAwaited = false;
  service.storage.cached.clear();
  service.storage.readDisk = () => {
    isAwaited = true;
    return disk.promise;
  };
  const get = { path: "/etcdserverpb.KV/Range", bytes: range({ key: "pub/a" }) };
  const reply = store.start(get, store.ann);
  await service.untilTrue(() => isAwaited);
  await store.must(authRequest({ type: "userRevokeRole", name: "ann", role: "ann" }));
  disk.resolve();
  await service.untilTrue(() => reply.status !== undefined);
  assert.match(String(reply.status), /permission denied/);
});
