import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { headerAnswer, rangeAnswer, World } from "../../../test/support/fixtures/client.ts";
import { EXTRA_ENDPOINTS_MAX } from "./limits.ts";

test("Balancer: reads go round-robin to all connected endpoints", async () => {
  const world = new World(3);
  await world.connectAll();
  for (let count = 0; count < 9; count += 1) await world.end(world.client.kv.get("k"));
  assert.deepEqual(
    world.servers.map(({ asked }) => asked.length),
    [3, 3, 3],
  );
  world.client.close();
});

test("Balancer: an endpoint that returned UNAVAILABLE is avoided for a while", async () => {
  const world = new World(3);
  await world.connectAll();
  world.server(1).behavior = () => errors.NoLeader;
  for (let count = 0; count < 12; count += 1) await world.end(world.client.kv.get("k"));
  assert.equal(world.server(1).asked.length, 1);
  await world.pass(4_000);
  for (let count = 0; count < 3; count += 1) await world.end(world.client.kv.get("k"));
  assert.equal(world.server(1).asked.length, 2);
  world.client.close();
});

test("Balancer: calls fail over from a killed endpoint, and return when it is back", async () => {
  const world = new World(2);
  await world.connectAll();
  world.server(0).kill();
  for (let count = 0; count < 6; count += 1) await world.end(world.client.kv.get("k"));
  assert.equal(world.server(1).asked.length, 6);
  world.server(0).isDown = false;
  await world.pass(3_000);
  for (let count = 0; count < 4; count += 1) await world.end(world.client.kv.get("k"));
  assert.equal(world.server(0).asked.length, 2);
  world.client.close();
});

test("Link: the reconnect backoff grows up to a maximum", async () => {
  const world = new World(1);
  world.server(0).isDown = true;
  const call = world.client.kv.get("k", { timeoutMs: 60_000 });
  await world.pass(30_000);
  const { opened } = world.server(0);
  assert.ok(opened >= 16 && opened <= 26, `${opened} attempts in 30 s`);
  world.server(0).isDown = false;
  await world.end(call);
  world.client.close();
});

test("Link: a host that accepts a connection but never responds times out", async () => {
  const world = new World(1, { connectTimeoutMs: 500 });
  world.server(0).isMute = true;
  const call = world.client.kv.get("k", { failFast: true });
  await assert.rejects(world.end(call), /no response within 500 ms/);
  await world.settle();
  assert.equal(world.server(0).connections, 0);
  world.client.close();
});

test("Link: keepalive drops a silent server, and a repeatable write is retried on another", async () => {
  const world = new World(2, { timeoutMs: 60_000 });
  await world.connectAll();
  const silent = world.server(0);
  for (const server of world.servers) server.behavior = () => "silence";
  const call = world.client.kv.put("k", "v", { isRepeatable: true });
  await world.untilTrue(() => world.asked.length === 1);
  const asked = silent.asked.length === 1 ? silent : world.server(1);
  const other = asked === silent ? world.server(1) : silent;
  other.behavior = () => Buffer.alloc(0);
  asked.isStopped = true;
  const beganMs = world.time.monotonicMs();
  await world.end(call);
  const tookMs = world.time.monotonicMs() - beganMs;
  assert.ok(tookMs > 8_000 && tookMs < 10_000, `${tookMs} ms`);
  assert.equal(other.asked.length, 1);
  world.client.close();
});

test("Balancer: a server that stops responding gets no new calls after one second", async () => {
  const world = new World(2);
  await world.connectAll();
  const [stopped, other] = [world.server(0), world.server(1)];
  stopped.behavior = () => "silence";
  const ends: Promise<unknown>[] = [];
  for (let count = 0; count < 40; count += 1) {
    ends.push(world.client.kv.get("k"));
    await world.pass(200);
  }
  assert.ok(stopped.asked.length <= 4, `${stopped.asked.length} calls`);
  assert.ok(other.asked.length >= 36);
  world.client.close();
  await world.end(Promise.allSettled(ends));
});

test("Balancer: a draining server finishes its calls, and new calls go elsewhere", async () => {
  const world = new World(2);
  await world.connectAll();
  const [leaving, staying] = [world.server(0), world.server(1)];
  leaving.behavior = () => "silence";
  let isEnded = false;
  const held = world.client.kv.get("k", { endpoint: "s0:1" }).finally(() => {
    isEnded = true;
  });
  await world.untilTrue(() => leaving.asked.length === 1);
  leaving.drain();
  await world.settle();
  for (let count = 0; count < 4; count += 1) await world.end(world.client.kv.put("k", "v"));
  assert.equal(leaving.asked.length, 1);
  assert.equal(staying.asked.length, 4);
  assert.equal(isEnded, false);
  await world.pass(200);
  assert.ok(leaving.opened > 1, "no new connection is tried while the old one has calls");
  leaving.answerHeld();
  await world.end(held);
  world.client.close();
});

test("setEndpoints: closes removed endpoints and keeps the other connections", async () => {
  const world = new World(3);
  await world.connectAll();
  world.client.setEndpoints(["http://s0:1/", "s2:1"]);
  await world.settle();
  assert.deepEqual(world.client.endpoints, ["http://s0:1", "http://s2:1"]);
  for (let count = 0; count < 4; count += 1) await world.end(world.client.kv.get("k"));
  assert.deepEqual(
    world.servers.map(({ asked }) => asked.length),
    [2, 0, 2],
  );
  assert.deepEqual(
    world.servers.map(({ opened, connections }) => [opened, connections]),
    [
      [1, 1],
      [1, 0],
      [1, 1],
    ],
  );
  assert.throws(() => world.client.setEndpoints([]), /at least one/);
  world.client.close();
});

test("setEndpoints: a write in flight on a removed endpoint completes first", async () => {
  // Regression: the write failed with an unknown outcome.
  const world = new World(2);
  await world.connectAll();
  for (const server of world.servers) server.behavior = () => "silence";
  const call = world.client.kv.put("k", "v");
  await world.untilTrue(() => world.asked.length === 1);
  const asked = world.server(world.server(0).asked.length === 1 ? 0 : 1);
  const other = world.servers.indexOf(asked) === 0 ? "s1:1" : "s0:1";
  world.client.setEndpoints([other]);
  await world.settle();
  assert.equal(asked.connections, 1);
  asked.answerHeld();
  await world.end(call);
  await world.settle();
  assert.equal(asked.connections, 0);
  assert.equal(world.asked.length, 1);
  world.client.close();
});

test("Client.close: ends a call in flight on a removed endpoint", async () => {
  const world = new World(2);
  world.server(0).behavior = () => "silence";
  const call = world.client.kv.put("k", "v", { endpoint: "s0:1" });
  await world.untilTrue(() => world.asked.length === 1);
  world.client.setEndpoints(["s1:1"]);
  world.client.close();
  await assert.rejects(world.end(call), /closing/);
  await world.settle();
  assert.equal(world.server(0).connections, 0);
});

test("Balancer: a pinned call goes only to its endpoint, even an unconfigured one", async () => {
  const world = new World(2);
  world.client.setEndpoints(["http://s0:1"]);
  await world.end(world.client.kv.get("k", { endpoint: "s1:1" }));
  assert.deepEqual(
    world.servers.map(({ asked }) => asked.length),
    [0, 1],
  );
  assert.equal(world.server(0).opened, 0);
  world.client.close();
  await world.settle();
  assert.equal(world.server(1).connections, 0);
});

test("setEndpoints: calls pinned to a removed endpoint keep waiting for it", async () => {
  // Regression: pinned calls waited for a closed connection, so a watch hung forever.
  const world = new World(2);
  world.server(0).isDown = true;
  const watch = world.client.watch("k", { endpoint: "s0:1" });
  const call = world.client.kv.get("k", { endpoint: "s0:1" });
  await world.pass(500);
  world.client.setEndpoints(["s1:1"]);
  world.server(0).isDown = false;
  await world.end(call);
  await world.untilTrue(() => world.server(0).watches.length === 1);
  watch.cancel();
  world.client.close();
});

test("setEndpoints: a pinned read is retried on a removed endpoint after a disconnect", async () => {
  const world = new World(2);
  const server = world.server(0);
  server.behavior = () => "silence";
  const call = world.client.kv.get("k", { endpoint: "s0:1" });
  await world.untilTrue(() => world.asked.length === 1);
  server.behavior = () => rangeAnswer("v");
  world.client.setEndpoints(["s1:1"]);
  server.kill();
  server.isDown = false;
  await world.end(call);
  assert.equal(world.server(0).asked.length, 2);
  world.client.close();
});

test("Balancer: when calls target too many unconfigured endpoints, those waiting for the oldest one fail", async () => {
  const world = new World(EXTRA_ENDPOINTS_MAX + 2);
  for (const server of world.servers) server.isDown = true;
  const [own, ...others] = world.client.endpoints as [string, ...string[]];
  world.client.setEndpoints([own]);
  const [first, ...later] = others.map((endpoint) => {
    return world.client.at(endpoint).status({ timeoutMs: Number.POSITIVE_INFINITY });
  });
  const ends = Promise.allSettled(later);
  await assert.rejects(world.end(first as Promise<unknown>), /too many endpoints/);
  world.client.close();
  for (const end of await ends) {
    assert.match(String(end.status === "rejected" && end.reason), /closing/);
  }
});

test("Balancer: an unpinned call never goes to an endpoint that is not configured", async () => {
  // Regression: a waiting write went to the first endpoint that connected, even one of another
  // cluster that was only asked for its status.
  const world = new World(2, { endpoints: ["http://s0:1"] });
  const [own, other] = [world.server(0), world.server(1)];
  own.isDown = true;
  for (const server of [own, other]) server.behavior = () => headerAnswer();
  const put = world.client.kv.put("k", "v");
  await world.settle();
  await world.end(world.client.at("http://s1:1").status());
  own.isDown = false;
  await world.end(put);
  assert.deepEqual([own.asked, other.asked], [["Put"], ["Status"]]);
  world.client.close();
});

test("endpoints: of two clusters → calls fail until the connected ones agree", async () => {
  const world = new World(2);
  const belongTo = (...clusterIds: bigint[]): void => {
    for (const [at, server] of world.servers.entries()) {
      server.behavior = () => headerAnswer(10, clusterIds[at]);
    }
  };
  const restartAs = async (...clusterIds: bigint[]): Promise<void> => {
    for (const server of world.servers) {
      server.kill();
      server.isDown = false;
    }
    belongTo(...clusterIds);
    await world.pass(3_000);
    await world.connectAll();
  };
  const put = () => world.end(world.client.kv.put("k", "v"));
  for (const id of [0xan, 0xbn]) {
    await restartAs(id, id);
    for (let count = 0; count < 4; count += 1) await put();
  }
  await restartAs(0xan, 0xbn);
  await put();
  const message = /different clusters .*s0:1 to a, .*s1:1 to b/;
  await assert.rejects(put(), { message, isUnprocessed: false });
  await assert.rejects(put(), { message, isUnprocessed: true });
  assert.equal(world.asked.filter((name) => name === "Put").length, 2);
  await world.end(world.client.kv.put("k", "v", { endpoint: "s1:1" }));
  // As behind two proxies, whose connections outlast a restore.
  belongTo(0xbn, 0xbn);
  await assert.rejects(put(), { message });
  await world.settle();
  await put();
  world.client.close();
});

test("endpoints: one of three turns into another cluster → the client stays with the other two", async () => {
  const world = new World(3);
  for (const server of world.servers) server.behavior = () => headerAnswer(10, 0xan);
  await world.connectAll();
  const put = () =>
    world.end(world.client.kv.put("k", "v")).then(({ header }) => header.clusterId, String);
  for (let count = 0; count < 3; count += 1) assert.equal(await put(), 0xan);
  world.server(1).behavior = () => headerAnswer(10, 0xbn);
  const outcomes = [];
  for (let count = 0; count < 12; count += 1) outcomes.push(await put());
  const others = outcomes.filter((outcome) => outcome !== 0xan);
  assert.equal(others.length, 1, "only the put that revealed the other cluster fails");
  assert.match(others[0], /different clusters/);
  world.client.close();
});

test("endpoints: the other cluster's member is fenced → calls work again, and a put that it refuses is sent elsewhere", async () => {
  const world = new World(2);
  for (const [at, server] of world.servers.entries()) {
    server.behavior = () => headerAnswer(10, BigInt(at + 1));
  }
  await world.connectAll();
  const put = () => world.end(world.client.kv.put("k", "v"));
  await put();
  await assert.rejects(put(), /different clusters/);
  await world.settle();
  world.server(1).behavior = (path) =>
    path.endsWith("Status") ? headerAnswer(10, 2n) : errors.MemberQuarantined;
  await assert.rejects(put(), /different clusters/);
  for (let count = 0; count < 6; count += 1) {
    await world.pass(2_000);
    assert.equal((await put()).header.clusterId, 1n);
  }
  world.client.close();
});
