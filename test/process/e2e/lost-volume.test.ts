/** A cluster with --wal-dir, of which one of the two volumes is missing. */
import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { keysOf, put } from "../../support/harness/diagnosis.ts";
import { temporaryDirectory } from "../../support/harness/process.ts";

async function setUp(t: TestContext, members: number) {
  const wals = temporaryDirectory("wal-volumes");
  const flagsOf = (name: string) => [`--wal-dir=${join(wals, name)}`];
  const cluster = await ProcessCluster.start("holdfast", { members, flagsOf });
  t.after(() => cluster.dispose());
  await put(cluster.member(0), "old");
  await cluster.caughtUp();
  return { cluster, wals };
}

test("a missing WAL volume on all members → they exit, and serve when it is back", async (t) => {
  const { cluster, wals } = await setUp(t, 3);
  const { members } = cluster;
  for (const member of members) await member.stop();
  renameSync(wals, `${wals}-away`);
  for (const server of members.map((member) => member.launch())) {
    assert.equal((await server.exited).code, 1);
    assert.match(server.log, /there is no WAL in .* nothing was changed/);
  }
  for (const { name } of members) renameSync(join(`${wals}-away`, name), join(wals, name));
  await Promise.all(members.map((member) => member.start()));
  for (const member of members) assert.deepEqual(await keysOf(member), ["old"]);
});
