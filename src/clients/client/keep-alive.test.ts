import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import type { ServerStream } from "#grpc";
import { ClientError, isRefusal } from "./error.ts";
import type { Hold } from "./patterns/hold.ts";
import { grantAnswer, renewal, txnAnswer, World } from "../../../test/support/fixtures/client.ts";

const LEASE = 0x77n;

test("keepAlive: renews after a third of the TTL, all leases on one stream (LE-04)", async () => {
  const world = new World(1);
  const server = world.server(0);
  const renewed: number[] = [];
  world.client.lease.keepAlive(LEASE, { onRenewed: ({ ttlSeconds }) => renewed.push(ttlSeconds) });
  world.client.lease.keepAlive(0x78n);
  await world.untilTrue(() => server.asked.length === 2);
  assert.equal(server.renewals.length, 1);
  const [stream] = server.renewals;
  stream?.send(renewal(LEASE, 9));
  stream?.send(renewal(0x78n, 90));
  await world.settle();
  assert.deepEqual(renewed, [9]);
  await world.pass(2_700);
  assert.equal(server.asked.length, 2);
  await world.pass(800);
  assert.equal(server.asked.length, 3);
  world.client.close();
});

test("keepAlive: a lease unknown to the server is lost with LeaseNotFound (LE-04)", async () => {
  const world = new World(1);
  const server = world.server(0);
  const keeper = world.client.lease.keepAlive(LEASE);
  await world.untilTrue(() => server.asked.length === 1);
  server.renewals[0]?.send(renewal(LEASE, 0));
  await world.untilTrue(() => keeper.lost.aborted);
  assert.ok(isRefusal(keeper.lost.reason, "LeaseNotFound"));
  await world.untilTrue(() => server.renewals[0]?.isOver === true);
  world.client.close();
});

test("keepAlive: with no server reachable, a lease is lost only as its TTL runs out", async () => {
  const world = new World(1);
  const server = world.server(0);
  const keeper = world.client.lease.keepAlive(LEASE);
  await world.untilTrue(() => server.asked.length === 1);
  server.renewals[0]?.send(renewal(LEASE, 5));
  await world.settle();
  server.kill();
  await world.pass(4_500);
  assert.equal(keeper.lost.aborted, false);
  await world.pass(800);
  assert.equal(keeper.lost.aborted, true);
  assert.ok(keeper.lost.reason instanceof ClientError);
  world.client.close();
});

/** Milliseconds from now until `lost` is aborted. */
async function lostAfter(world: World, { lost }: { readonly lost: AbortSignal }): Promise<number> {
  const beganMs = world.time.monotonicMs();
  await world.untilTrue(() => lost.aborted);
  return world.time.monotonicMs() - beganMs;
}

/** Asserts that the loss was reported in the last third of the TTL. */
function assertInTime(lostMs: number, ttlMs: number): void {
  assert.ok(lostMs > (ttlMs * 2) / 3 && lostMs <= ttlMs, `${lostMs} of ${ttlMs} ms`);
}

test("Session: is lost before its lease expires if the first renewal gets no response", async () => {
  // Regression: the client waited 10 s whatever the TTL, so a lock had two holders for up to 8 s.
  const world = new World(1);
  world.server(0).behavior = () => grantAnswer(LEASE, 2);
  const session = await world.end(world.client.session({ ttlSeconds: 2 }));
  assertInTime(await lostAfter(world, session), 2_000);
  world.client.close();
});

test("Session: the TTL counts from when the grant was sent, not from a late response", async () => {
  const world = new World(1);
  await world.connectAll();
  const server = world.server(0);
  server.behavior = () => grantAnswer(LEASE, 9);
  server.isStopped = true;
  const opening = world.client.session({ ttlSeconds: 9 });
  await world.pass(3_000);
  server.isStopped = false;
  assertInTime(3_000 + (await lostAfter(world, await world.end(opening))), 9_000);
  world.client.close();
});

test("Session: time spent waiting for a connection does not count against the TTL", async () => {
  const world = new World(1);
  const server = world.server(0);
  server.behavior = () => grantAnswer(LEASE, 2);
  server.isDown = true;
  const opening = world.client.session({ ttlSeconds: 2 });
  await world.pass(5_000);
  server.isDown = false;
  assertInTime(await lostAfter(world, await world.end(opening)), 2_000);
  world.client.close();
});

test("keepAlive: after a late response, the TTL counts from when its request was sent", async () => {
  const world = new World(1);
  await world.connectAll();
  const server = world.server(0);
  const keeper = world.client.lease.keepAlive(LEASE);
  await world.pass(4_000);
  // The second renewal request is in flight when the first gets its response.
  assert.equal(server.asked.length, 2);
  server.renewals[0]?.send(renewal(LEASE, 6));
  assertInTime(4_000 + (await lostAfter(world, keeper)), 6_000);
  world.client.close();
});

test("keepAlive: moves to another endpoint when the connection is lost", async () => {
  const world = new World(2);
  await world.connectAll();
  const keeper = world.client.lease.keepAlive(LEASE);
  await world.untilTrue(() => world.asked.length === 1);
  const used = world.servers.find(({ renewals }) => renewals.length === 1);
  const other = world.servers.find((server) => server !== used);
  used?.renewals[0]?.send(renewal(LEASE, 6));
  await world.settle();
  used?.kill();
  await world.untilTrue(() => other?.renewals.length === 1);
  await world.untilTrue(() => other?.asked.length === 1);
  other?.renewals[0]?.send(renewal(LEASE, 6));
  await world.settle();
  await world.pass(3_000);
  assert.equal(keeper.lost.aborted, false);
  keeper.stop();
  assert.equal(keeper.lost.aborted, false);
  world.client.close();
});

test("keepAlive: moves away from an unresponsive member before the lease expires", async () => {
  // Regression: a frozen member keeps its connections open, so no other was tried for 9 s. Shorter
  // leases and their locks expired although a majority was available.
  const world = new World(2);
  await world.connectAll();
  const keeper = world.client.lease.keepAlive(LEASE);
  await world.untilTrue(() => world.asked.length === 1);
  const used = world.servers.find(({ renewals }) => renewals.length === 1);
  const other = world.servers.find((server) => server !== used);
  used?.renewals[0]?.send(renewal(LEASE, 5));
  await world.settle();
  if (used !== undefined) used.isStopped = true;
  await world.untilTrue(() => other?.asked.length === 1 || keeper.lost.aborted);
  assert.equal(keeper.lost.aborted, false);
  other?.renewals[0]?.send(renewal(LEASE, 5));
  await world.pass(3_000);
  assert.equal(keeper.lost.aborted, false);
  world.client.close();
});

test("keepAliveOnce: retries on another member if the first has no leader", async () => {
  // Regression: it failed with "etcdserver: no leader", where etcd's clients retry.
  const world = new World(2);
  await world.connectAll();
  const once = world.client.lease.keepAliveOnce(LEASE);
  once.catch(() => undefined);
  const asked = (): ServerStream[] => world.servers.flatMap(({ renewals }) => renewals);
  await world.untilTrue(() => asked().length === 1);
  asked()[0]?.fail(errors.NoLeader.code, errors.NoLeader.message);
  await world.untilTrue(() => asked().length === 2);
  for (const call of asked()) if (!call.isOver) call.respond(renewal(LEASE, 9));
  assert.equal((await world.end(once)).ttlSeconds, 9);
  world.client.close();
});

test("keepAlive: an exception in onRenewed is uncaught and does not stop renewals", async () => {
  // Regression: the exception was swallowed and ended the stream, which reopened 40 times a second.
  const world = new World(1);
  const server = world.server(0);
  const thrown: string[] = [];
  process.setUncaughtExceptionCaptureCallback(({ message }) => thrown.push(message));
  try {
    const onRenewed = (): void => {
      throw new Error("mine");
    };
    world.client.lease.keepAlive(LEASE, { onRenewed });
    await world.untilTrue(() => server.asked.length === 1);
    server.renewals[0]?.send(renewal(LEASE, 9));
    await world.pass(2_000);
    assert.deepEqual([thrown, server.renewals.length], [["mine"], 1]);
  } finally {
    process.setUncaughtExceptionCaptureCallback(null);
    world.client.close();
  }
});

test("keepAlive: closing the client reports its leases as lost", async () => {
  const world = new World(1);
  const keeper = world.client.lease.keepAlive(LEASE);
  await world.settle();
  world.client.close();
  assert.equal(keeper.lost.aborted, true);
  assert.equal(world.client.lease.keepAlive(LEASE).lost.aborted, true);
});

test("withLock: a TTL of one second, and renewals that take 100 ms → the lock is kept", async () => {
  const world = new World(1);
  const server = world.server(0);
  server.behavior = (path) => {
    if (path.endsWith("LeaseGrant")) return grantAnswer(LEASE, 1);
    return path.endsWith("Range") ? "silence" : txnAnswer(undefined, 10);
  };
  let hold: Hold | undefined;
  const never = Promise.withResolvers<void>();
  const work = (given: Hold) => {
    hold = given;
    return never.promise;
  };
  const done = world.client.withLock("l", work, { ttlSeconds: 1 });
  for (let renewals = 1; renewals <= 10; renewals += 1) {
    await world.untilTrue(
      () => server.asked.filter((name) => name === "renewal").length === renewals,
    );
    await world.pass(100);
    server.renewals[0]?.send(renewal(LEASE, 1));
  }
  assert.equal(hold?.signal.aborted, false);
  never.resolve();
  await world.end(done);
  world.client.close();
});

test("keepAlive: the renewals of one lease are denied → only that one is lost", async () => {
  const world = new World(1);
  const server = world.server(0);
  const { code, message } = errors.PermissionDenied;
  server.onRenewal = (call, id) => {
    if (id === LEASE) return call.fail(code, message);
    call.send(renewal(id, 3));
    call.onHalfClose = () => call.end();
  };
  const denied = world.client.lease.keepAlive(LEASE, { ttlSeconds: 9 });
  const other = world.client.lease.keepAlive(0x78n, { ttlSeconds: 3 });
  assertInTime(await lostAfter(world, denied), 9_000);
  assert.equal((denied.lost.reason as ClientError).detail, message);
  const calls = server.renewals.length;
  await world.pass(4_000);
  assert.equal(other.lost.aborted, false);
  assert.equal(server.renewals.length, calls, "the other lease is back on the stream");
  world.client.close();
});
