import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { errors } from "#errors";
import * as wire from "#wire";
import { grantAnswer, HEADER, renewal, World } from "../../../test/support/fixtures/client.ts";
import { SWEEPERS_MAX } from "./limits.ts";

/** A server for locks that nobody else wants. `next` changes what it does with one transaction. */
async function setUp(t: TestContext) {
  const world = new World(1);
  t.after(() => world.client.close());
  const pairs = new Map();
  /** The senders of events, by watch ID. */
  const watches = new Map();
  const server = { next: "", respondLate: () => {}, revision: 10 };
  const header = () => ({ ...HEADER, revision: server.revision });
  const range = ({ key }) => {
    const kvs = [...pairs.values()].filter((pair) => pair.key.startsWith(key));
    const { revision } = server;
    return { revision, kvs: kvs.map(wire.marshalKeyValue), more: false, count: kvs.length };
  };
  const put = (key: string) => {
    const revision = ++server.revision;
    const createRevision = pairs.get(key)?.createRevision ?? revision;
    const rest = { version: 1, value: Buffer.alloc(0), lease: 7n };
    pairs.set(key, { key, createRevision, modRevision: revision, ...rest });
    const events = [{ type: "put", kv: wire.marshalKeyValue(pairs.get(key)) }];
    for (const [watchId, send] of watches) send({ watchId, events });
    return { revision };
  };
  const apply = (op) => {
    if (op.kind === "range") return { kind: "range", range: range(op.range) };
    if (op.kind === "put") return { kind: "put", put: put(op.put.key) };
    pairs.delete(op[op.kind].key);
    return { kind: op.kind, [op.kind]: { revision: ++server.revision, deleted: 1, prevKvs: [] } };
  };
  const txn = (call, bytes) => {
    const { next } = server;
    server.next = "";
    if (next === "time out") return call.fail(errors.Timeout.code, errors.Timeout.message);
    const { compare, success, failure } = wire.decodeTxnRequest(bytes);
    const succeeded = compare.every(
      ({ key, operand }) => (pairs.get(key)?.modRevision ?? 0) === (operand?.value ?? 0),
    );
    const responses = (succeeded ? success : failure).map(apply);
    const result = { revision: server.revision, succeeded, responses };
    const response = wire.marshal((writer) => wire.encodeTxnResponse(writer, header(), result));
    if (next === "respond late") server.respondLate = () => call.respond(response);
    else call.respond(response);
  };
  const get = (call, bytes) => {
    const result = range(wire.decodeRangeRequest(bytes));
    call.respond(wire.marshal((writer) => wire.encodeRangeResponse(writer, header(), result)));
  };
  const watch = (call) => {
    const flags = { created: false, canceled: false, fragment: false };
    const empty = { ...flags, compactRevision: 0, cancelReason: "", events: [] };
    const send = (fields) =>
      call.send(wire.marshal(wire.encodeWatchResponse, { header: header(), ...empty, ...fields }));
    call.onMessage = (bytes) => {
      const { create, watchId } = wire.decodeWatchRequest(bytes);
      if (create === undefined) return watches.delete(watchId);
      watches.set(create.watchId, send);
      send({ watchId: create.watchId, created: true });
    };
    call.atEnd(() => watches.clear());
  };
  const grant = (call) => call.respond(grantAnswer(7n, 60));
  const renew = (call) => {
    call.onMessage = () => call.send(renewal(7n, 60));
    call.onHalfClose = () => call.end();
  };
  const methods = new Map([
    ["/etcdserverpb.KV/Range", { kind: "unary", handle: get }],
    ["/etcdserverpb.KV/Txn", { kind: "unary", handle: txn }],
    ["/etcdserverpb.Lease/LeaseGrant", { kind: "unary", handle: grant }],
    ["/etcdserverpb.Lease/LeaseKeepAlive", { kind: "stream", handle: renew }],
    ["/etcdserverpb.Watch/Watch", { kind: "stream", handle: watch }],
  ]);
  world.server(0).restart({ methods });
  const { client } = world;
  const session = await world.end(client.session());
  /** Takes and releases a lock, with one attempt of unknown outcome. */
  const lockAfterTimeout = async (name: string, through = session) => {
    server.next = "time out";
    await world.end((await world.end(client.lock(name, through))).unlock());
    await world.pass(10);
  };
  const keysLater = () => world.pass(500).then(() => [...pairs.keys()]);
  return { world, client, server, session, watches, put, lockAfterTimeout, keysLater };
}

test("Sweeper: a request is applied after the lock's release → its key is deleted", async (t) => {
  const { put, lockAfterTimeout, keysLater } = await setUp(t);
  await lockAfterTimeout("l");
  put("l/7");
  assert.deepEqual(await keysLater(), []);
});

test("Sweeper: another session takes the lock with the same lease → it keeps the lock", async (t) => {
  const { world, client, session, put, lockAfterTimeout, keysLater } = await setUp(t);
  await lockAfterTimeout("l");
  const other = await world.end(client.session({ lease: session.lease }));
  await world.end(client.lock("l", other));
  assert.deepEqual(await keysLater(), ["l/7"]);
  await lockAfterTimeout("m", other);
  put("m/7");
  assert.deepEqual(await keysLater(), ["l/7", "m/7"], "it may be the key of the lease's owner");
});

test("Sweeper: a resignation is answered during the next campaign → that leadership stays", async (t) => {
  const { world, client, server, session, keysLater } = await setUp(t);
  const election = client.election("e");
  server.next = "time out";
  const first = await world.end(election.campaign(session, "v"));
  server.next = "respond late";
  const resigned = first.resign();
  await world.pass(100);
  const second = election.campaign(session, "w");
  await world.pass(100);
  server.respondLate();
  await world.end(Promise.all([resigned, second]));
  assert.deepEqual(await keysLater(), ["e/7"]);
});

test("Sweeper: many locks are in doubt → only the newest are watched, until the session ends", async (t) => {
  const { world, session, watches, lockAfterTimeout } = await setUp(t);
  for (let at = 0; at < SWEEPERS_MAX + 3; at += 1) await lockAfterTimeout(`job-${at}`);
  assert.equal(watches.size, SWEEPERS_MAX);
  session.orphan();
  await world.untilTrue(() => watches.size === 0);
});

test("Sweeper: an aborted campaign is answered after another adopted its key → that leadership stays", async (t) => {
  const { world, client, server, session, lockAfterTimeout, keysLater } = await setUp(t);
  await lockAfterTimeout("e");
  const election = client.election("e");
  const control = new AbortController();
  server.next = "respond late";
  const aborted = election.campaign(session, "v", { signal: control.signal });
  await world.pass(100);
  const leadership = await world.end(election.campaign(session, "w"));
  control.abort();
  server.respondLate();
  await assert.rejects(world.end(aborted), /context canceled/);
  assert.deepEqual(await keysLater(), ["e/7"]);
  await world.end(leadership.resign());
  assert.deepEqual(await keysLater(), []);
});
