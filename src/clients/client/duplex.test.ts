import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { World } from "../../../test/support/fixtures/client.ts";
import { STREAMS } from "./methods.ts";

test("DuplexCall: a slow reader applies backpressure and misses no message", async () => {
  const world = new World(1);
  const stream = await world.end(world.client.stream(STREAMS.watch));
  const [server] = world.server(0).watches;
  assert.ok(server !== undefined);
  for (let id = 1; id <= 200; id += 1) {
    server.events(id, [id], { fragment: false });
    await world.settle();
  }
  assert.ok(server.call.queuedBytes > 8 * 1024 * 1024, `${server.call.queuedBytes}`);
  const ids: number[] = [];
  while (ids.length < 200) {
    const { value } = await world.end(stream.next());
    ids.push(value?.watchId ?? 0);
  }
  assert.deepEqual(
    ids,
    Array.from({ length: 200 }, (_, index) => index + 1),
  );
  world.client.close();
});

test("DuplexCall: sends, half-closes, and ends normally or with the server's error", async () => {
  const world = new World(1);
  const stream = await world.end(world.client.stream(STREAMS.watch));
  await stream.send({ kind: "progress" });
  const [server] = world.server(0).watches;
  await world.untilTrue(() => server?.progressRequests === 1);
  let isHalfClosed = false;
  if (server !== undefined) {
    server.call.onHalfClose = () => {
      isHalfClosed = true;
      server.call.end();
    };
  }
  stream.halfClose();
  assert.equal((await world.end(stream.next())).done, true);
  assert.equal(isHalfClosed, true);
  await assert.rejects(stream.send({ kind: "progress" }), /has ended/);

  const second = await world.end(world.client.stream(STREAMS.watch));
  const { code, message } = errors.NoLeader;
  world.server(0).watches[1]?.call.fail(code, message);
  await assert.rejects(world.end(second.next()), /etcdserver: no leader/);
  await assert.rejects(second.next(), /etcdserver: no leader/);
  world.client.close();
});

test("Client.stream: can be aborted while it waits for a connection and once open", async () => {
  const world = new World(1);
  const control = new AbortController();
  world.server(0).isDown = true;
  const waiting = world.client.stream(STREAMS.watch, { signal: control.signal });
  await world.settle();
  control.abort();
  await assert.rejects(waiting, /context canceled/);
  const late = world.client.stream(STREAMS.watch, { timeoutMs: 300 });
  await assert.rejects(world.end(late), /context deadline exceeded/);
  world.server(0).isDown = false;
  const second = new AbortController();
  const stream = await world.end(world.client.stream(STREAMS.watch, { signal: second.signal }));
  await world.settle();
  second.abort();
  await assert.rejects(stream.next(), /context canceled/);
  await world.settle();
  assert.equal(world.server(0).watches[0]?.call.isOver, true);
  world.client.close();
});

test("snapshot and getStream: fail at once if the server is down and no timeout is set", async () => {
  // Regression: without a timeout, which is normal for snapshots, both waited forever.
  const world = new World(1);
  world.server(0).isDown = true;
  await assert.rejects(world.end(world.client.at("s0:1").snapshot()), /ECONNREFUSED/);
  await assert.rejects(world.end(world.client.kv.getStream("k")), /ECONNREFUSED/);
  const limited = world.client.kv.getStream("k", { timeoutMs: 300 });
  await assert.rejects(world.end(limited), /context deadline exceeded/);
  world.client.close();
});
