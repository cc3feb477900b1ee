import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Code } from "#errors";
import { HEADER, headerAnswer, World } from "../../../test/support/fixtures/client.ts";
import { METHODS } from "./methods.ts";

async function connected(t: TestContext, count: number): Promise<World> {
  const world = new World(count);
  t.after(() => world.client.close());
  await world.connectAll();
  return world;
}

test("Link: a host falls silent → its reads move within a second, and no write follows them", async (t) => {
  const world = await connected(t, 2);
  const { kv } = world.client;
  world.server(0).isStopped = true;
  const startMs = world.time.monotonicMs();
  await world.end(Promise.all([kv.get("k"), kv.get("k")]));
  assert.ok(world.time.monotonicMs() - startMs < 1_000);
  await world.pass(20_000);
  for (let count = 0; count < 4; count += 1) await world.end(kv.put("k", "v"));
  world.server(0).isStopped = false;
  await world.pass(100);
  for (let count = 0; count < 4; count += 1) await world.end(kv.put("k", "v"));
  assert.equal(world.server(0).asked.filter((name) => name === "Put").length, 2);
});

test("Link: a host falls silent → its idle watch resumes elsewhere, without a gap", async (t) => {
  const world = await connected(t, 2);
  for (const server of world.servers) server.incarnation = "00112233445566aa";
  const watch = world.client.watch("k");
  await world.settle();
  const [other, silent] = world.servers.toSorted((a, b) => a.watches.length - b.watches.length);
  silent.watches[0].created(1, 10);
  await world.pass(60_000);
  assert.deepEqual([other.watches.length, silent.opened], [0, 1]);
  // Other keys have changed meanwhile, and revision 11 may be compacted.
  assert.ok(silent.watches[0].progressRequests > 0);
  silent.watches[0].send({ watchId: -1, header: { ...HEADER, revision: 50 } });
  await world.settle();
  silent.isStopped = true;
  await world.pass(1_250);
  assert.equal(other.watches[0]?.creates[0]?.startRevision, 51);
  watch.cancel();
});

test("Link: a host falls silent → lease renewals move before the next one is due", async (t) => {
  const world = await connected(t, 2);
  world.client.lease.keepAlive(1n, { ttlSeconds: 60 });
  await world.settle();
  const [other, silent] = world.servers.toSorted((a, b) => a.renewals.length - b.renewals.length);
  silent.isStopped = true;
  await world.pass(1_250);
  assert.deepEqual(other.asked, ["renewal"]);
});

test("Link: a host pauses → its write and its pinned read wait, and are sent once", async (t) => {
  const world = await connected(t, 2);
  const { kv } = world.client;
  world.server(0).isStopped = true;
  const calls = [kv.put("k", "v"), kv.put("k", "v"), kv.get("k", { endpoint: "s0:1" })];
  await world.pass(4_000);
  world.server(0).isStopped = false;
  await world.end(Promise.all(calls));
  assert.deepEqual(world.asked, ["Put", "Range", "Put"]);
});

test("Link: a host pauses → an idempotent command is not sent twice", async (t) => {
  const world = await connected(t, 2);
  const command = { ...METHODS.status, repeat: "idempotent" } as const;
  for (const server of world.servers) server.behavior = () => headerAnswer();
  world.server(0).isStopped = true;
  const calls = [world.client.unary(command, {}), world.client.unary(command, {})];
  await world.pass(4_000);
  world.server(0).isStopped = false;
  await world.end(Promise.all(calls));
  assert.equal(world.asked.length, 2);
});

test("Link: a slow read stays on a server that responds to probes", async (t) => {
  const world = await connected(t, 2);
  for (const server of world.servers) server.behavior = () => "silence";
  const read = world.client.kv.get("k");
  await world.pass(8_000);
  for (const server of world.servers) server.answerHeld();
  await world.end(read);
  assert.deepEqual(world.asked, ["Range"]);
});

test("Link: all hosts pause → a read tries each once, and waits on the last", async (t) => {
  const world = await connected(t, 3);
  for (const server of world.servers) server.isStopped = true;
  const read = world.client.kv.get("k");
  await world.pass(7_000);
  for (const server of world.servers) server.isStopped = false;
  await world.end(read);
  assert.equal(world.asked.length, 3);
});

test("Link: a member redirects its clients → even a write goes to the next", async (t) => {
  const world = await connected(t, 2);
  const refusal = { code: Code.UNAVAILABLE, message: "there is no connection available" };
  world.server(0).behavior = () => refusal;
  world.server(1).behavior = () => headerAnswer();
  for (let count = 0; count < 4; count += 1) await world.end(world.client.kv.put("k", "v"));
  assert.deepEqual([world.server(0).asked.length, world.server(1).asked.length], [1, 4]);
});

test("getStream: refused → tries each endpoint once", async (t) => {
  const world = await connected(t, 3);
  const refusal = { code: Code.UNAVAILABLE, message: "there is no connection available" };
  for (const server of world.servers) server.behavior = () => refusal;
  await assert.rejects(world.end(world.client.kv.getStream("k")), refusal);
  for (const { asked } of world.servers) assert.deepEqual(asked, ["RangeStream"]);
});

test("Link: the leader falls silent, and the others refuse for a while → few calls are lost", async (t) => {
  const world = await connected(t, 3);
  const refusal = { code: Code.UNAVAILABLE, message: "there is no connection available" };
  const startMs = world.time.monotonicMs();
  for (const server of world.servers) {
    server.behavior = () => {
      const ms = world.time.monotonicMs() - startMs;
      return ms > 300 && ms < 1_500 ? refusal : headerAnswer();
    };
  }
  world.server(0).isStopped = true;
  const done = { get: 0, put: 0 };
  const calls: Promise<unknown>[] = [];
  for (let count = 0; count < 40; count += 1) {
    calls.push(world.client.kv.get("k").then(() => (done.get += 1)));
    calls.push(world.client.kv.put("k", "v").then(() => (done.put += 1)));
    await world.pass(50);
  }
  await world.pass(1_000);
  assert.ok(done.get === 40 && done.put >= 38, JSON.stringify(done));
  world.client.close();
  await Promise.allSettled(calls);
});
