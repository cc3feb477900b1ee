import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import type { ClientOptions } from "./client-options.ts";
import { type Behavior, World } from "../../../test/support/fixtures/client.ts";
import { STREAMS } from "./methods.ts";

const TOKEN = Buffer.concat([Buffer.from([0x12, 2]), Buffer.from("t1")]);

/** Servers with auth enabled. `login` gives the outcome of each Authenticate call. */
function guarded(
  count: number,
  login: () => Behavior,
  options: Partial<ClientOptions> = {},
): World {
  const world = new World(count, { user: { name: "root", password: "secret" }, ...options });
  for (const server of world.servers) {
    server.behavior = (path) => (path.endsWith("Authenticate") ? login() : Buffer.alloc(0));
  }
  return world;
}

test("Core.login: calls share one token, which is replaced when rejected (FR-34)", async () => {
  const world = new World(1, { user: { name: "root", password: "secret" } });
  const server = world.server(0);
  let token = 0;
  let isValid = true;
  server.behavior = (path) => {
    if (path.endsWith("Authenticate")) {
      token += 1;
      isValid = true;
      return Buffer.concat([Buffer.from([0x12, 2]), Buffer.from(`t${token}`)]);
    }
    return isValid ? Buffer.alloc(0) : errors.InvalidAuthToken;
  };
  await world.end(Promise.all([world.client.kv.get("a"), world.client.kv.get("b")]));
  isValid = false;
  await world.end(world.client.kv.put("k", "v"));
  assert.deepEqual(server.asked, ["Authenticate", "Range", "Range", "Put", "Authenticate", "Put"]);
  assert.deepEqual(server.metadata, [undefined, "t1", "t1", "t1", undefined, "t2"]);
  server.behavior = (path) => {
    return path.endsWith("Authenticate") ? errors.AuthFailed : errors.InvalidAuthToken;
  };
  await assert.rejects(world.end(world.client.kv.get("k")), /authentication failed/);
  world.client.close();
});

test("credentialHeaders: a client that uses TLS gives none for a plaintext URL", () => {
  const world = guarded(1, () => TOKEN);
  const basic = { authorization: `Basic ${Buffer.from("root:secret").toString("base64")}` };
  assert.deepEqual(world.client.credentialHeaders("http://s1:1/health/details"), basic);
  world.client.setEndpoints(["https://s0:1"]);
  assert.deepEqual(world.client.credentialHeaders("https://s1:1/health/details"), basic);
  assert.deepEqual(world.client.credentialHeaders("http://s1:1/health/details"), {});
  world.client.close();
});

test("Core.login: calls carry no token while auth is not enabled", async () => {
  const world = new World(1, { user: { name: "root", password: "secret" } });
  const server = world.server(0);
  server.behavior = (path) => {
    return path.endsWith("Authenticate") ? errors.AuthNotEnabled : Buffer.alloc(0);
  };
  await world.end(world.client.kv.get("a"));
  await world.end(world.client.kv.get("a"));
  assert.deepEqual(server.metadata, [undefined, undefined, undefined]);
  world.client.close();
});

test("Core.login: a call pinned to a dead member does not block other calls", async () => {
  // Regression: the shared login went to the first call's endpoint. If that member was dead,
  // `endpoint health` reported all three as unhealthy.
  const world = guarded(3, () => TOKEN);
  world.server(0).isDown = true;
  const calls = world.client.endpoints.map((endpoint) => {
    return world.client.at(endpoint).status({ timeoutMs: 2_000 });
  });
  const ends = await world.end(Promise.allSettled([...calls, world.client.kv.get("k")]));
  assert.deepEqual(
    ends.map(({ status }) => status),
    ["rejected", "fulfilled", "fulfilled", "fulfilled"],
  );
  world.client.close();
});

test("Core.login: uses the pinned endpoint if no configured one is connected", async () => {
  const world = guarded(2, () => TOKEN);
  world.client.setEndpoints(["s0:1"]);
  world.server(0).isDown = true;
  await world.end(world.client.at("s1:1").status());
  assert.deepEqual(world.server(1).asked, ["Authenticate", "Status"]);
  world.client.close();
});

test("Core.login: retries on another member if the first has no leader", async () => {
  const behaviors: Behavior[] = [errors.NoLeader, TOKEN];
  const world = guarded(2, () => behaviors.shift() ?? "silence");
  await world.end(world.client.kv.put("k", "v"));
  assert.deepEqual(world.asked.toSorted(), ["Authenticate", "Authenticate", "Put"]);
  world.client.close();
});

test("Core.login: calls and streams honor their timeout and signal while it hangs", async () => {
  // Regression: a call with a timeout of 500 ms took 9 s.
  const world = guarded(1, () => "silence");
  const beganMs = world.time.monotonicMs();
  const control = new AbortController();
  const { signal } = control;
  const stream = world.client.stream(STREAMS.watch, { timeoutMs: 500 });
  const aborted = world.client.stream(STREAMS.watch, { signal });
  const ends = Promise.allSettled([world.client.kv.get("k", { timeoutMs: 500 }), stream, aborted]);
  await world.untilTrue(() => world.asked.length === 1);
  control.abort();
  const texts = (await world.end(ends)).map((end) => end.status === "rejected" && `${end.reason}`);
  assert.match(texts.join(), /deadline exceeded.*deadline exceeded.*canceled/);
  assert.ok(world.time.monotonicMs() - beganMs < 1_000);
  world.client.close();
});

test("Core.login: after it times out, a call with time left logs in again", async () => {
  const behaviors: Behavior[] = ["silence", TOKEN];
  const world = guarded(1, () => behaviors.shift() ?? "silence", { timeoutMs: 1_000 });
  const short = world.client.kv.get("k");
  const long = world.client.kv.get("k", { timeoutMs: 5_000 });
  await assert.rejects(world.end(short), /deadline exceeded/);
  await world.end(long);
  assert.deepEqual(world.asked, ["Authenticate", "Authenticate", "Range"]);
  world.client.close();
});

test("snapshot: logs in again if the token has expired", async () => {
  // Regression: the token was not renewed, so of hourly snapshots only the first succeeded.
  const world = guarded(1, () => TOKEN);
  await world.end(world.client.kv.get("k"));
  const behaviors: Behavior[] = [errors.InvalidAuthToken, TOKEN, Buffer.alloc(0)];
  world.server(0).behavior = () => behaviors.shift() ?? "silence";
  const snapshot = await world.end(world.client.at("s0:1").snapshot());
  assert.equal((await world.end(snapshot.next())).done, false);
  assert.deepEqual(world.asked.slice(2), ["Snapshot", "Authenticate", "Snapshot"]);
  world.client.close();
});

test("Core.login: changes to other users outdate one token after another → the call succeeds", async () => {
  const world = guarded(1, () => TOKEN);
  const behaviors: Behavior[] = Array.from({ length: 6 }, () => errors.AuthOldRevision);
  world.server(0).behavior = (path) =>
    path.endsWith("Authenticate") ? TOKEN : (behaviors.shift() ?? Buffer.alloc(0));
  await world.end(world.client.kv.put("k", "v"));
  assert.equal(world.asked.filter((name) => name === "Authenticate").length, 7);
  world.client.close();
});
