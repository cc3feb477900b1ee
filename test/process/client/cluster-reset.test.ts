/** Watches across a restart and across a wipe of the store, against real processes. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { type Client, ClusterResetError, connect } from "#client";
import {
  hasEtcd,
  http,
  type Kind,
  poll,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const FLAGS = ["--heartbeat-interval", "20", "--election-timeout", "100"];

async function setUp(t: TestContext, kind: Kind) {
  const dataDirectory = join(temporaryDirectory("reset"), "data");
  let server = await start(kind, { dataDirectory, flags: FLAGS });
  const { ports, url } = server;
  const client = connect({ endpoints: [url], timeoutMs: 60_000 });
  t.after(async () => {
    client.close();
    await server.dispose();
  });
  const restart = async (isWiped: boolean): Promise<void> => {
    await server.kill();
    if (isWiped) rmSync(dataDirectory, { recursive: true });
    server = await start(kind, { dataDirectory, ports, flags: FLAGS });
  };
  return { client, url, restart };
}

async function incarnationOf(client: Client): Promise<string | undefined> {
  await poll("an incarnation", async () => (await client.incarnation()) !== undefined);
  return await client.incarnation();
}

for (const kind of ["holdfast", "etcd"] as const) {
  const skip = kind === "etcd" && !hasEtcd() && "etcd is not installed";
  test(`${kind}: a watch survives a restart and ends after a wipe`, { skip }, async (t) => {
    const { client, restart } = await setUp(t, kind);
    const watch = client.watch("key");
    await watch.created;
    await restart(false);
    await client.kv.put("key", "old", { isRepeatable: true });
    assert.equal((await watch.next()).value?.events[0]?.kv.value.toString(), "old");
    await restart(true);
    await assert.rejects(watch.next(), (error) => {
      assert.ok(error instanceof ClusterResetError);
      if (kind === "etcd") assert.equal(error.reason, "revision");
      return true;
    });
    if (kind === "etcd") assert.equal(await client.incarnation(), undefined);
  });
}

test("holdfast: a wipe changes the cluster's incarnation ID, which ends a watch even if the revision does not reveal the wipe", async (t) => {
  const { client, url, restart } = await setUp(t, "holdfast");
  const watch = client.watch("key");
  const first = await incarnationOf(client);
  assert.equal(first, JSON.parse((await http(`${url}/version`)).body).incarnation);
  await poll("the watch knows the incarnation", () => watch.incarnation === first);
  const read = await client.kv.get("key", { withIncarnation: true });
  assert.equal(read.incarnation, first);

  await restart(true);
  await assert.rejects(watch.next(), { reason: "incarnation" });
  assert.notEqual(await incarnationOf(client), first);
  await client.kv.put("key", "new");
  const late = client.watch("key", { startRevision: read.header.revision + 1, incarnation: first });
  await assert.rejects(late.next(), { reason: "incarnation" });
});

test("holdfast: a wipe → `observe` goes on with the next leader", async (t) => {
  const { client, restart } = await setUp(t, "holdfast");
  const election = client.election("e");
  await election.campaign(await client.session(), "old");
  const leaders = election.observe();
  assert.equal(String((await leaders.next()).value?.value), "old");
  const next = leaders.next();
  await incarnationOf(client);
  await client.kv.get("e/", { prefix: true });
  await restart(true);
  await election.campaign(await client.session(), "new");
  assert.equal(String((await next).value?.value), "new");
});

test("holdfast: `lost` of a lock or leadership → aborted if another deletes its key, and not by its release", async (t) => {
  const { client } = await setUp(t, "holdfast");
  const session = await client.session();
  const released = await client.lock("released", session);
  const { lost } = released;
  await released.unlock();
  const leadership = await client.election("e").campaign(session, "me");
  for (const held of [await client.lock("l", session), leadership]) {
    await client.kv.delete(held.key);
    await poll("the loss is noticed", () => held.lost.aborted);
  }
  assert.deepEqual([lost.aborted, session.lost.aborted], [false, false]);
});
