import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "#errors";
import {
  decodeKeyValue,
  decodeWatchResponse,
  encodeCompactionRequest,
  encodeWatchRequest,
  marshal,
  type WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from "#wire";
import { Service, type StreamRecord } from "./harness.ts";
import { metricOf } from "../cluster/metric.ts";

const PATH = "/etcdserverpb.Watch/Watch";
const EMPTY: WatchCreateRequest = {
  key: "",
  rangeEnd: "",
  startRevision: 0,
  progressNotify: false,
  filters: [],
  prevKv: false,
  watchId: 0,
  fragment: false,
};

const ask = (stream: StreamRecord, request: WatchRequest) =>
  stream.send(marshal(encodeWatchRequest, request));
const create = (stream: StreamRecord, request: Partial<WatchCreateRequest>) =>
  ask(stream, { kind: "create", create: { ...EMPTY, ...request } });
const next = async (stream: StreamRecord): Promise<WatchResponse> =>
  decodeWatchResponse(await stream.next());

/** Events as "+key@revision" and "-key@revision". */
const eventsOf = (response: WatchResponse) =>
  response.events.map(({ type, kv }) => {
    const { key, modRevision } = decodeKeyValue(kv);
    return `${type === "put" ? "+" : "-"}${key}@${modRevision}`;
  });

test("watch service: the created response comes first, then each change as it happens (WA-01, WA-05, WA-10)", async () => {
  const service = await Service.open();
  const stream = service.stream(PATH);
  create(stream, { key: "k", rangeEnd: "l" });
  const created = await next(stream);
  assert.deepEqual(
    [created.created, created.canceled, created.watchId, created.header.revision],
    [true, false, 0, 1],
  );
  assert.equal(created.header.memberId, service.member.id);
  await service.put({ key: "k1" });
  await service.put({ key: "other" });
  await service.deleteRange({ key: "k1" });
  assert.deepEqual(eventsOf(await next(stream)), ["+k1@2"]);
  const deleted = await next(stream);
  assert.deepEqual(eventsOf(deleted), ["-k1@4"]);
  assert.equal(deleted.header.revision, 4);
});

test("watch service: history from a start revision, then live, with no gap (WA-05)", async () => {
  const service = await Service.open();
  for (let at = 0; at < 50; at += 1) await service.put({ key: `k${at}` });
  const stream = service.stream(PATH);
  create(stream, { key: "k", rangeEnd: "l", startRevision: 2 });
  await service.put({ key: "klast" });
  const seen: string[] = [];
  assert.equal((await next(stream)).created, true);
  while (seen.length < 51) seen.push(...eventsOf(await next(stream)));
  assert.equal(seen.length, 51);
  assert.equal(seen[0], "+k0@2");
  assert.equal(seen.at(-1), "+klast@52");
});

test("watch service: ids, cancels and refusals (WA-03, WA-04, WA-08)", async () => {
  const service = await Service.open();
  const stream = service.stream(PATH);
  create(stream, { key: "a" });
  create(stream, { key: "a", watchId: 7 });
  create(stream, { key: "a", watchId: 7 });
  create(stream, { key: "b", rangeEnd: "a" });
  ask(stream, { kind: "cancel", watchId: 99 });
  ask(stream, { kind: "cancel", watchId: 7 });
  const answers = [];
  for (let count = 0; count < 5; count += 1) {
    const { created, canceled, watchId, cancelReason } = await next(stream);
    answers.push([created, canceled, watchId, cancelReason]);
  }
  assert.deepEqual(answers, [
    [true, false, 0, ""],
    [true, false, 7, ""],
    [true, true, -1, "mvcc: duplicate watch ID provided on the WatchStream"],
    [true, true, -1, "mvcc: watcher range is empty"],
    [false, true, 7, ""],
  ]);
});

/**
 * Clients may choose any int64 as an ID, for example at random. Regression: IDs beyond 2^53 came
 * back rounded, so the client recognized none, and the second of two adjacent IDs was a duplicate.
 */
test("watch service: ids beyond 2^53 → each is returned unchanged, and can be used to cancel its watch (WA-04)", async () => {
  const service = await Service.open();
  const stream = service.stream(PATH);
  const ids = [2n ** 62n + 1n, 2n ** 62n + 2n, -(2n ** 63n)];
  for (const watchId of ids) create(stream, { key: "a", watchId });
  for (const watchId of ids) assert.deepEqual((await next(stream)).watchId, watchId);
  ask(stream, { kind: "cancel", watchId: 2n ** 62n + 2n });
  const { canceled, watchId } = await next(stream);
  assert.deepEqual([canceled, watchId], [true, 2n ** 62n + 2n]);
});

test("watch service: a watch from a compacted revision is created, then canceled with the compact revision (WA-06)", async () => {
  const service = await Service.open();
  for (let at = 0; at < 5; at += 1) await service.put({ key: `k${at}` });
  const compaction = marshal(encodeCompactionRequest, { revision: 4, physical: false });
  await service.ok("/etcdserverpb.KV/Compact", compaction);
  const stream = service.stream(PATH);
  create(stream, { key: "k0", startRevision: 2 });
  assert.equal((await next(stream)).created, true);
  const { canceled, compactRevision, cancelReason } = await next(stream);
  assert.deepEqual([canceled, compactRevision, cancelReason], [true, 4, ""]);
});

test("watch service: prev_kv and filters (WA-09, WA-11)", async () => {
  const service = await Service.open();
  await service.put({ key: "k", value: Buffer.from("old") });
  const stream = service.stream(PATH);
  create(stream, { key: "k", prevKv: true, filters: [0] });
  await next(stream);
  await service.put({ key: "k", value: Buffer.from("new") });
  await service.deleteRange({ key: "k" });
  const { events } = await next(stream);
  assert.equal(events.length, 1);
  const previous = events[0]?.prevKv;
  assert.ok(previous !== undefined);
  assert.equal(decodeKeyValue(previous).value.toString(), "new");
  const { key, value, version } = decodeKeyValue(events[0]?.kv as Buffer);
  assert.deepEqual([key, value.length, version], ["k", 0, 0]);
});

test("watch service: a progress request is answered with id -1 (WA-13, DV-07)", async () => {
  const service = await Service.open();
  const stream = service.stream(PATH);
  create(stream, { key: "k" });
  await next(stream);
  await service.put({ key: "x" });
  ask(stream, { kind: "progress" });
  const { watchId, header, events } = await next(stream);
  assert.deepEqual([watchId, header.revision, events.length], [-1, 2, 0]);
});

test("watch service: progress notifications come when nothing else does (WA-12)", async () => {
  const service = await Service.open();
  const stream = service.stream(PATH);
  create(stream, { key: "k", progressNotify: true });
  await next(stream);
  await service.put({ key: "other" });
  for (let minute = 0; minute < 12 && stream.messages.length < 2; minute += 1) {
    service.time.advance(60_000);
    for (let round = 0; round < 5; round += 1) await service.round();
  }
  const { watchId, header, events } = await next(stream);
  assert.deepEqual([watchId, header.revision, events.length], [0, 2, 0]);
});

test("watch service: a request that is not create, cancel or progress is ignored (WA-18)", async () => {
  const service = await Service.open();
  const stream = service.stream(PATH);
  stream.send(Buffer.alloc(0));
  create(stream, { key: "k" });
  assert.equal((await next(stream)).created, true);
});

test("watch service: a stop of the member ends the stream with Unavailable (WA-15)", async () => {
  const service = await Service.open();
  const stream = service.stream(PATH);
  create(stream, { key: "k" });
  await next(stream);
  service.rpc.drain();
  assert.deepEqual(await stream.ended(), {
    code: Code.UNAVAILABLE,
    message: "etcdserver: server stopped",
  });
});

test("watch service: a client that stops reading becomes a slow watcher and loses no events", async () => {
  const service = await Service.open();
  const stream = service.stream(PATH);
  create(stream, { key: "k", rangeEnd: "l" });
  await next(stream);
  stream.call.pauseMessages();
  const value = Buffer.alloc(100_000);
  for (let at = 0; at < 100; at += 1) {
    await service.put({ key: `k${at}`, value });
    await service.round();
  }
  assert.equal(metricOf(service.member, "etcd_debugging_mvcc_slow_watcher_total"), 1);
  stream.call.resumeMessages();
  const seen: string[] = [];
  while (seen.length < 100) seen.push(...eventsOf(await next(stream)));
  assert.deepEqual(
    seen,
    Array.from({ length: 100 }, (_, at) => `+k${at}@${at + 2}`),
  );
});

test("watch service: a create request between two fragments → answered after the last fragment (WA-14)", async () => {
  // etcd's client drops a fragmented response if another response arrives in the middle of it.
  const service = await Service.open();
  const value = Buffer.alloc(1_000_000);
  for (let at = 0; at < 8; at += 1) await service.put({ key: `k${at}`, value });
  const stream = service.stream(PATH);
  create(stream, { key: "k", rangeEnd: "l", prevKv: true, fragment: true });
  await next(stream);
  stream.call.pauseMessages();
  await service.deleteRange({ key: "k", rangeEnd: "l" });
  create(stream, { key: "z" });
  for (let round = 0; round < 10; round += 1) await service.round();
  stream.call.resumeMessages();
  const seen: [number, boolean][] = [];
  for (let count = 0; count < 5; count += 1) {
    const { events, fragment } = await next(stream);
    seen.push([events.length, fragment]);
  }
  assert.deepEqual(seen, [
    [2, true],
    [2, true],
    [2, true],
    [2, false],
    [0, false],
  ]);
  await service.put({ key: "z" });
  assert.deepEqual(eventsOf(await next(stream)), ["+z@11"]);
});
