/** `client.guard` against real processes of Holdfast and of etcd. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, describe, test } from "node:test";
import { etcdBinaries } from "../../../../test/support/harness/etcd-binaries.ts";
import { poll, type Server, start } from "../../../../test/support/harness/process.ts";
import { readRegistry } from "./registrations.ts";
import { type Client, connect } from "../index.ts";
import { type Guard, GuardError } from "./guard.ts";

const FLAGS = ["--heartbeat-interval", "20", "--election-timeout", "200"];

async function reasonOf({ signal }: Guard): Promise<string> {
  if (!signal.aborted) await once(signal, "abort");
  assert.ok(signal.reason instanceof GuardError);
  return signal.reason.reason;
}

for (const kind of ["holdfast", "etcd"] as const) {
  describe(`client.guard on ${kind}`, { skip: kind === "etcd" && etcdBinaries("3.4").skip }, () => {
    let server: Server;
    let client: Client;
    const registered = async (name: string) => {
      const { guards } = await readRegistry(client);
      return guards.find(({ registration }) => registration?.name === name)?.registration;
    };

    before(async () => {
      server = await start(kind, { flags: FLAGS, series: "3.4" });
      client = connect({ endpoints: [server.url], timeoutMs: 60_000 });
    });
    after(async () => {
      client?.close();
      await server?.dispose();
    });

    test("Guard: a client with a namespace → registered where a switchover looks, with the whole key", async (t) => {
      const inner = connect({ endpoints: [server.url], timeoutMs: 60_000, namespace: "/app/" });
      t.after(() => inner.close());
      await inner.kv.put("primary", "dc1");
      const conditions = [{ key: "primary", equals: "dc1" }];
      const guard = await inner.guard({ key: "primary", conditions, name: "inner", lock: "l" });
      assert.deepEqual([guard.value, [...guard.values.keys()]], ["dc1", ["primary"]]);
      assert.equal((await registered("inner"))?.key, "/app/primary");
      assert.equal((await inner.kv.get("l/", { prefix: true })).count, 1);
      await client.kv.put("/app/primary", "dc2");
      assert.equal(await reasonOf(guard), "condition-false");
      await guard.close();
    });

    test("Guard: the event loop is blocked beyond maxStaleMs → the signal is aborted when it is next read", async () => {
      await client.kv.put("paused", "1");
      const guard = await client.guard({ key: "paused", maxStaleMs: 2_000 });
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_100);
      assert.equal(guard.signal.aborted, true);
      await guard.close();
    });

    test("Guard: a changed value aborts the guard, which stays registered until closed", async () => {
      await client.kv.put("a", "dc1");
      const guard = await client.guard({ key: "a", equals: "dc1", name: "a", graceMs: 600_000 });
      guard.assertFresh();
      assert.equal(guard.value, "dc1");
      const { header } = await client.kv.put("a", "dc2");
      assert.equal(await reasonOf(guard), "condition-false");
      assert.throws(() => guard.assertFresh(), /key "a" is "dc2", not "dc1"/);
      await poll("the report", async () => (await registered("a"))?.state === "stopping");
      assert.ok(((await registered("a"))?.revision as number) < header.revision);
      await guard.close();
      assert.equal(await registered("a"), undefined);
    });

    test("Guard: with onChange update, assertFresh adopts new values", async () => {
      await client.kv.put("b/one", "1");
      const guard = await client.guard({ key: "b/", prefix: true, onChange: "update" });
      await client.kv.put("b/two", "2");
      await poll("the new key", () => (guard.assertFresh(), guard.values.size === 2));
      assert.equal(guard.values.get("b/two")?.toString(), "2");
      await guard.close();
    });

    test("Guard: guarding all keys ignores the guard's own registration and lock keys", async () => {
      await client.kv.put("any", "1");
      await using all = await client.guard({ key: "", prefix: true, lock: "mutex" });
      assert.ok([...all.values.keys()].every((key) => !/^(\/holdfast|mutex)\//.test(key)));
      const session = await client.session();
      await assert.rejects(client.lock("mutex", session, { tryOnly: true }), /Locked by another/);
      await session.close();
      all.assertFresh();
    });

    test("Guard: opens only if its conditions on JSON fields hold", async () => {
      await client.kv.put("c", '{"dc":{"name":"one","up":true},"hosts":["x"]}');
      const open = (field: string, test: { equals?: string; notEquals?: string }) => {
        return client
          .guard({ key: "c", conditions: [{ field, ...test }] })
          .then((one) => one.close());
      };
      await open("dc.name", { equals: "one" });
      await open("dc.up", { equals: "true" });
      await open("hosts.0", { notEquals: "y" });
      await assert.rejects(open("dc.name", { notEquals: "one" }), { reason: "condition-false" });
      await assert.rejects(open("constructor", { notEquals: "y" }), /has no field/);
      await assert.rejects(open("dc", {}), TypeError);
      await assert.rejects(client.guard({ key: "none" }), { reason: "key-missing" });
      await assert.rejects(client.guard({ key: "c", maxStaleMs: Number.NaN }), RangeError);
    });

    test("Guard: aborts if the server hangs; assertFresh throws after a blocked event loop", async () => {
      await client.kv.put("d", "1");
      const blocked = await client.guard({ key: "d", maxStaleMs: 1_500 });
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_520);
      assert.throws(() => blocked.assertFresh(), GuardError);
      const guard = await client.guard({ key: "d", maxStaleMs: 1_500 });
      server.signal("SIGSTOP");
      assert.equal(await reasonOf(guard), "unreachable");
      server.signal("SIGCONT");
    });

    test("Guard: aborts when the cluster's data is wiped", async () => {
      await client.kv.put("e", "1");
      const guard = await client.guard({ key: "e", maxStaleMs: 120_000 });
      await server.dispose();
      server = await start(kind, { flags: FLAGS, series: "3.4", ports: server.ports });
      assert.match(await reasonOf(guard), /^(cluster-reset|registration-lost)$/);
    });
  });
}

test("Guard: the store is full → rejected with that reason", async (t) => {
  const server = await start("holdfast", { flags: [...FLAGS, "--quota-backend-bytes=100000"] });
  t.after(() => server.dispose());
  using client = connect({ endpoints: [server.url] });
  await client.kv.put("key", "value");
  await assert.rejects(client.kv.put("large", Buffer.alloc(200_000)), /space exceeded/);
  await poll("the alarm", () =>
    client.kv.put("small", "").then(
      () => false,
      () => true,
    ),
  );
  await assert.rejects(client.guard({ key: "key" }), {
    reason: "rejected",
    message: /space exceeded/,
  });
});
