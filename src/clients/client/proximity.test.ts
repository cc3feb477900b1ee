import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { rangeAnswer, type WatchEnd, World } from "../../../test/support/fixtures/client.ts";
import type { ClientOptions } from "./client-options.ts";
import type { CallOptions } from "./types.ts";

/** A client that has had time to measure servers with these round-trip times. */
async function worldOf(roundTripsMs: number[], options: Partial<ClientOptions> = {}) {
  const world = new World(roundTripsMs.length, options);
  for (const [at, ms] of roundTripsMs.entries()) world.server(at).roundTripMs = ms;
  await world.end(world.client.kv.get("k"));
  await world.pass(2_000);
  return world;
}

/** How many of six reads each server gets. */
async function shares(world: World, options: CallOptions = {}): Promise<number[]> {
  for (const { asked } of world.servers) asked.length = 0;
  for (let count = 0; count < 6; count += 1) await world.end(world.client.kv.get("k", options));
  return world.servers.map(({ asked }) => asked.length);
}

test("Proximity: a local network, one endpoint, or preferNearest off → round-robin, and no probes", async () => {
  for (const [world, expected] of [
    [await worldOf([0, 0, 0]), [2, 2, 2]],
    [await worldOf([100]), [6]],
    [await worldOf([0, 100], { preferNearest: false }), [3, 3]],
  ] as const) {
    assert.deepEqual(await shares(world), expected);
    assert.ok(world.servers.every(({ probes }) => probes === 0));
    world.client.close();
  }
});

test("Proximity: one slow handshake on a local network → round-robin, and the probes end", async () => {
  const world = new World(2);
  world.server(1).isStopped = true;
  await world.end(world.client.kv.get("k"));
  await world.pass(200);
  world.server(1).isStopped = false;
  await world.settle();
  assert.deepEqual(await shares(world), [3, 3]);
  await world.pass(3_000);
  assert.equal(world.server(1).probes, 1);
  world.client.close();
});

test("Proximity: equally near endpoints share the calls, and far ones get only those that ask for it", async () => {
  const world = await worldOf([100, 300, 150]);
  assert.deepEqual(await shares(world), [3, 0, 3]);
  assert.deepEqual(await shares(world, { preferNearest: false }), [2, 2, 2]);
  world.client.close();
});

test("Proximity: the nearest endpoint is killed → calls go to the next nearest, and return with it", async () => {
  const world = await worldOf([300, 0, 100]);
  assert.deepEqual(await shares(world), [0, 6, 0]);
  world.server(1).kill();
  assert.deepEqual(await shares(world), [0, 0, 6]);
  world.server(1).isDown = false;
  await world.pass(3_000);
  assert.deepEqual(await shares(world), [0, 6, 0]);
  world.client.close();
});

test("Proximity: the nearest endpoint has no leader → it gets no call until a probe succeeds", async () => {
  const world = await worldOf([0, 100]);
  const near = world.server(0);
  near.behavior = () => errors.NoLeader;
  near.hasLeader = false;
  assert.deepEqual(await shares(world), [1, 6]);
  await world.pass(5_000);
  assert.deepEqual(await shares(world), [0, 6]);
  near.behavior = () => rangeAnswer("v");
  near.hasLeader = true;
  await world.pass(1_000);
  assert.deepEqual(await shares(world), [6, 0]);
  world.client.close();
});

test("Proximity: the nearest endpoint hangs → a guard's retries reach another within its bound", async () => {
  const world = await worldOf([0, 100]);
  for (const server of world.servers) server.behavior = () => "silence";
  const opening = world.client.guard({ key: "k", maxStaleMs: 1_000 });
  await world.pass(400);
  assert.ok(world.server(1).asked.includes("LeaseGrant"));
  await assert.rejects(world.end(opening), /no quorum is reachable/);
  world.client.close();
});

test("Proximity: watches opened before the distances are confirmed → they go to the near endpoint", async () => {
  const world = new World(2);
  world.server(1).roundTripMs = 200;
  await world.end(world.client.kv.get("k"));
  await world.untilTrue(() => world.server(1).probes === 1);
  // These two need a stream each.
  for (const requireLeader of [true, false]) world.client.watch("k", { requireLeader });
  await world.pass(500);
  assert.deepEqual([world.server(0).watches.length, world.server(1).watches.length], [2, 0]);
  world.client.close();
});

// A new stream could be refused, for a compaction or an expired token, while this one works.
test("Proximity: a nearer endpoint recovers → calls return to it, and a healthy watch stays", async () => {
  const world = await worldOf([0, 100]);
  const [near, far] = [world.server(0), world.server(1)];
  near.kill();
  far.incarnation = "1";
  const watch = world.client.watch("k");
  await world.untilTrue(() => far.watches[0]?.creates.length === 1);
  const stream = far.watches[0] as WatchEnd;
  stream.created(1, 20);
  await world.end(watch.created);
  near.isDown = false;
  await world.pass(20_000);
  assert.deepEqual(await shares(world), [6, 0]);
  // The only progress requests are the regular ones, every 5 s.
  assert.deepEqual([stream.progressRequests, stream.call.isOver, near.watches], [4, false, []]);
  world.client.close();
});
