/** `undo --from` with data that is not from the cluster's own past. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect } from "#client";
import { ctl } from "../../../../test/harness/ctl.ts";
import {
  hasEtcd,
  type Kind,
  poll,
  start,
  type StartOptions,
  temporaryDirectory,
} from "../../../../test/harness/process.ts";

const FOREIGN = /from another cluster, or before this one was wiped.*--allow-other-cluster/;

async function serve(t: TestContext, kind: Kind, options: StartOptions = {}) {
  const server = await start(kind, options);
  const client = connect({ endpoints: [server.address] });
  t.after(async () => {
    client.close();
    await server.dispose();
  });
  const run = (line: string) => ctl([`--endpoints=${server.address}`, ...line.split(" ")]);
  const stored = async (key: string) => (await client.kv.get(key)).kvs[0]?.value.toString();
  return { server, kv: client.kv, run, stored };
}

test("undo --from: the backups of an earlier incarnation need --allow-other-cluster", async (t) => {
  const directory = temporaryDirectory("undo");
  const flags = [`--backup-location=${directory}`, "--backup-log-period=100ms"];
  const files = (pattern: RegExp) =>
    readdirSync(directory).filter((member) =>
      readdirSync(join(directory, member)).some((name) => pattern.test(name)),
    );
  const old = await serve(t, "holdfast", { flags });
  await old.kv.put("k", "old");
  await poll("the put is archived", async () => files(/_r2_.*\.(db|wal)$/).length === 1, 60_000);
  const [incarnation] = readdirSync(directory)[0]?.split("-") ?? [];
  await old.server.kill();
  const { kv, run, stored } = await serve(t, "holdfast", { flags });
  await poll("both have a snapshot", async () => files(/\.db$/).length === 2, 60_000);
  const line = `undo k --yes --to-revision=2 --from=${directory}`;
  assert.match((await run(line)).stderr, new RegExp(`For another \\(${incarnation}\\), give`));
  await kv.put("k", "new");
  assert.match((await run(`${line} --incarnation=${incarnation}`)).stderr, FOREIGN);
  assert.equal(await stored("k"), "new");
  const done = await run(`${line} --incarnation=${incarnation} --allow-other-cluster`);
  assert.equal(await stored("k"), "old", done.stderr);
});

test("undo --from: a snapshot of another etcd is refused, even with the same member IDs", {
  skip: !hasEtcd() && "needs etcd",
}, async (t) => {
  const path = join(temporaryDirectory("undo"), "snap.db");
  const old = await serve(t, "etcd");
  await old.kv.put("k", "old");
  await old.run(`snapshot save ${path}`);
  const line = `undo k --yes --from=${path}`;
  const other = await serve(t, "etcd");
  assert.match((await other.run(line)).stderr, /no member in common/);
  await old.server.kill();
  const wiped = await serve(t, "etcd", { ports: old.server.ports });
  assert.match((await wiped.run(line)).stderr, /its revision is 2, and the cluster's 1/);
  await wiped.kv.put("k", "new");
  assert.match((await wiped.run(line)).stderr, /the cluster wrote k at revision 2/);
  assert.equal(await wiped.stored("k"), "new");
  assert.equal((await wiped.run(`${line} --allow-other-cluster`)).code, 0);
  assert.equal(await wiped.stored("k"), "old");
});
