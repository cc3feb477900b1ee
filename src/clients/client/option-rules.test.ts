/** What a program in plain JavaScript may pass. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { headerAnswer, World } from "../../../test/support/fixtures/client.ts";
import { compare, connect, op } from "./index.ts";

const txn = (client, parts) =>
  client.kv.commit({ compare: [], success: [], failure: [], ...parts });

test("options: an invalid value or a misspelled name → TypeError, and nothing is sent", async () => {
  const world = new World(1);
  const { client } = world;
  const { kv } = client;
  const mistakes = [
    [() => kv.put("k", "v", { ttl: 5 }), /"ttl": did you mean "ttlSeconds"/],
    [() => kv.put("k", "v", { ttlMs: 5 }), /"ttlSeconds"/],
    [() => kv.put("k", "v", 5), /options must be an object/],
    [() => kv.put("k", "v", { lease_id: 5n }), /"lease"/],
    [() => kv.put("k", "v", { ttlSeconds: 5, prevKV: true }), /"prevKv"/],
    [() => kv.get("k", { sortOrder: "desc" }), /sortOrder must be one of "none", "ascend"/],
    [() => kv.get("k", { sortTarget: "toString" }), /sortTarget must be/],
    [() => kv.get("k", { limit: "all" }), /limit must be a number/],
    [() => kv.get("k", { serializable: "false" }), /true or false/],
    [() => kv.get("k", { prefix: "k/" }), /true or false/],
    [() => kv.get("k", { timeout: 5, withIncarnation: true }), /"timeoutMs"/],
    [() => kv.getStream("k", { keyOnly: true }), /"keysOnly"/],
    [() => kv.delete("k", { withPrefix: true }), /"prefix"/],
    [() => kv.delete("k", { prefix: true, limit: 1 }), /removes every key/],
    [() => kv.delete("k", { perfix: true }), /"prefix"/],
    [() => kv.update("k", () => "v", { ttl: 5 }), /"ttlSeconds"/],
    [() => kv.increment("k", 1, { leaseId: 5n }), /"lease"/],
    [() => txn(client, { success: [op.put("k", "v", { ttl: 5 })] }), /"ttlSeconds"/],
    [() => txn(client, { failure: [op.get("k", { order: "descend" })] }), /"sortOrder"/],
    [() => txn(client, { compare: [compare.modRevision("k", ">", undefined)] }), /a number/],
    [() => client.watch("k", { revision: 5 }), /"startRevision"/],
    [() => client.watch("k", { filters: ["put"] }), /"noPut" and "noDelete"/],
    [() => client.liveMap("k", { abortSignal: AbortSignal.abort() }), /"signal"/],
    [() => client.election("k").observe({ abortSignal: AbortSignal.abort() }).next(), /"signal"/],
    [() => client.session({ ttl: 5 }), /"ttlSeconds"/],
    [() => client.withLock("k", () => 0, { ttl: 5 }), /"ttlSeconds"/],
    [() => client.election("k").lead("v", () => 0, { signal: new AbortController() }), /Signal/],
    [() => client.guard({ key: "k", equal: "a" }), /"equals"/],
    [() => client.cluster.memberAdd(["http://a"], { learner: true }), /"isLearner"/],
    [() => client.maintenance.downgrade("Enable", "3.6"), /action must be one of/],
    [() => client.maintenance.deactivateAlarm(1n, "NOSPACE"), /alarm must be one of/],
    [() => connect({ endpoints: "127.0.0.1:1", username: "u" }), /"user"/],
    [() => connect({ endpoints: "127.0.0.1:1", tls: { ca: "ca.pem" } }), /tls.ca must be PEM/],
  ];
  for (const [call, message] of mistakes) {
    await assert.rejects(async () => await call(), { name: "TypeError", message }, String(call));
  }
  assert.deepEqual(world.asked, []);
  client.close();
});

test("options: other properties, and values that have always worked → are accepted", async () => {
  const world = new World(1);
  for (const options of [
    { requestId: 7, retries: 3, type: "x", endpoints: [], incarnation: "a", ttl: 5 },
    { timeout: 5, timeoutMs: 5_000, limits: undefined },
    { limit: "10", keysOnly: 1, prefix: "", revision: null },
    { limit: false, revision: false },
  ]) {
    assert.equal((await world.end(world.client.kv.get("k", options))).count, 1);
  }
  // As from `isTemporary && id`.
  world.server(0).behavior = () => headerAnswer();
  await world.end(world.client.kv.put("k", "v", { lease: false }));
  world.client.close();
});

test("options: the user is the falsy result of a condition → no login", () => {
  for (const user of ["", false]) {
    assert.doesNotThrow(() => connect({ endpoints: "http://127.0.0.1:1", user }).close());
  }
});
