/** What a program in plain JavaScript may pass. test/simulated/client/ checks every option. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { World } from "../../../test/support/fixtures/client.ts";
import { readBytes } from "./arguments.ts";
import { compare, connect, op } from "./index.ts";

const PEM = "-----BEGIN CERTIFICATE-----";
const endpoints = "127.0.0.1:1";

test("arguments: one that is invalid or would have no effect → TypeError, and nothing is sent", async () => {
  const world = new World(1);
  const { client } = world;
  const { kv } = client;
  const mistakes = [
    [() => kv.put("k", "v", { ttl: 5 }), /^kv.put has no option "ttl"; its .*ttlSeconds/],
    [() => kv.put("k", "v", { prevKv: true }, { fence: 5 }), /^kv.put takes at most 3 arguments/],
    [() => kv.increment("k", 1, {}, {}), /at most 3 arguments/],
    [() => client.watch("k", {}, () => 0), /argument 3 is a value of type function$/],
    [() => client.close({ timeoutMs: 5 }), /takes no arguments/],
    [() => connect({ endpoints }, { tls: {} }), /at most 1 argument/],
    [() => kv.put("k", "v", 5), /as an object/],
    [() => kv.put("k", "v", new Map([["ttlSeconds", 5]])), /as an object, not .* Map/],
    [() => kv.get("k", AbortSignal.abort()), /no option "aborted"/],
    [() => kv.get("k", Promise.resolve({})), /as an object, not .* Promise/],
    [() => kv.put("k", 5), /the value must be a string or bytes, not the number 5$/],
    [() => kv.put(undefined, "v"), /the key must be a string or bytes, not undefined$/],
    [() => kv.put("k\udcc8", "v"), /lone surrogate/],
    [() => kv.put("k", "v", { lease: "5" }), /lease must be a bigint/],
    [() => kv.put("k", "v", { lease: 2n ** 64n }), /64 bits/],
    [() => kv.put("k", "v", { lease: 5n, ttlSeconds: 5 }), /exclude each other/],
    [() => kv.put("k", "v", { fence: 5 }), /`fence` of a lock/],
    [() => kv.get("k", { sortOrder: "desc" }), /sortOrder must be one of "none", "ascend"/],
    [() => kv.get("k", { sortTarget: "toString" }), /sortTarget must be/],
    [() => kv.get("k", { limit: "10" }), /limit must be an integer/],
    [() => kv.get("k", { revision: -1 }), /at least 0/],
    [() => kv.get("k", { serializable: "false" }), /true or false/],
    [() => kv.get("k", { prefix: true, fromKey: true }), /exclude each other/],
    [() => kv.get("k", { timeoutMs: "5" }), /milliseconds/],
    [() => kv.delete("", { prefix: true, namespace: "n/" }), /no option "namespace"/],
    [() => kv.update("k", "v"), /must be a function/],
    [() => kv.increment("k", "1"), /safe integer/],
    [() => kv.compact(undefined), /the revision must be/],
    [() => kv.txn().andThen(op.put("k", "v")), /call commit/],
    [() => kv.txn().if(true), /made by `compare`/],
    [() => kv.txn().andThen([op.get("k")]), /made by `op`/],
    [() => kv.txn(undefined, { timeoutMs: 5 }), /takes at most 1 argument, but argument 2 is/],
    [() => kv.commit({ success: [] }), /three arrays/],
    [() => op.put("k", "v", { ttlSeconds: 5 }), /op.put has no option "ttlSeconds"/],
    [() => compare.modRevision("k", ">", undefined), /an integer/],
    [() => compare.value("k", "==", "v"), /the relation must be one of/],
    [() => client.watch("k", { filters: ["put"] }), /"noPut", "noDelete"/],
    [() => client.watch("k", { requireLeader: false, onStaleChange() {} }), /lost leader/],
    [() => client.session({ lease: "5" }), /bigint/],
    [() => client.session({ lease: 5n, ttlSeconds: 5 }), /exclude each other/],
    [() => client.lock("k", { timeoutMs: 5 }), /client.session/],
    [() => client.withLock("k", { ttlSeconds: 5 }, () => 0), /the work must be a function/],
    [() => client.election("k", { ttlSeconds: 5 }), /takes at most 1 argument, but argument 2 is/],
    [() => client.election("k").lead("v", () => 0, { signal: new AbortController() }), /Signal/],
    [() => client.lease.revoke(5), /bigint/],
    [() => client.guard({ key: "k", conditions: [{ equal: "a" }] }), /no option "equal"/],
    [() => client.cluster.memberAdd("http://a"), /must be an array/],
    [() => client.maintenance.downgrade("Enable", "3.6"), /action must be one of/],
    [() => client.maintenance.deactivateAlarm(1n, "NOSPACE"), /alarm must be one of/],
    [() => connect(endpoints), /as an object/],
    [() => connect({ endpoints, username: "u" }), /no option "username"/],
    [() => connect({ endpoints, user: "u:secret" }), /not a value of type string$/],
    [() => connect({ endpoints, user: { name: "u" } }), /user.password must be/],
    [() => connect({ endpoints, user: { name: "u", password: "p" }, token: "t" }), /exclude/],
    [() => connect({ endpoints, tls: { ca: "ca.pem" } }), /tls.ca must be PEM/],
    [() => connect({ endpoints, tls: { cert: PEM } }), /give both/],
    [() => connect({ endpoints, tls: { ca: PEM, insecureSkipVerify: true } }), /exclude/],
    [() => connect({ endpoints: "http://a:1", tls: {} }), /not encrypted/],
    [() => connect({ endpoints, tls: {} }).setEndpoints("unix:///a"), /not encrypted/],
  ];
  for (const [call, message] of mistakes) {
    await assert.rejects(async () => await call(), { name: "TypeError", message }, String(call));
  }
  await world.settle();
  assert.deepEqual(world.asked, []);
  client.close();
});

test("arguments: an option that is undefined or null → is not set", async () => {
  const world = new World(1);
  const options = { limit: undefined, revision: null, other: undefined };
  assert.equal((await world.end(world.client.kv.get("k", options, undefined))).count, 1);
  world.client.close();
});

test("readBytes: encodes a string as UTF-8, and copies the bytes of a view", () => {
  assert.deepEqual(readBytes("é", "it"), Buffer.of(0xc3, 0xa9));
  const memory = new Uint8Array([1, 2, 3, 4]);
  const bytes = readBytes(memory.subarray(1, 3), "it");
  memory.fill(0);
  assert.deepEqual(bytes, Buffer.of(2, 3));
});
