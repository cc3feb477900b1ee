/** This release opens the data of every release, but never works beside one before 0.8.0. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { holdfastCommand, poll, run } from "../../support/harness/process.ts";
import { checkOutRelease, skipWithoutRelease } from "../../support/harness/release.ts";

const release = "0.7.0";
const REFUSAL = /incompatible version: .*0\.7\.0.*0\.8\.0/;

test(`version skew: a member of ${release} → refused and sent nothing, until it is upgraded`, {
  skip: skipWithoutRelease(release),
}, async (t) => {
  const cluster = await ProcessCluster.start("holdfast", {
    members: 3,
    root: checkOutRelease(release),
  });
  t.after(() => cluster.dispose());
  const [old, ...upgraded] = cluster.members;
  const [before, after] = [Buffer.from("before"), Buffer.from("beside")];
  await old.client.must(METHODS.put, { key: before });

  const { program, args } = holdfastCommand();
  const defrag = await run(program, [...args, "utl", "defrag", "--data-dir", old.dataDirectory]);
  assert.match(defrag.stderr, /is in use by .*process .*: stop it first/);

  for (const member of upgraded) {
    await member.stop();
    member.root = undefined;
  }
  await Promise.all(upgraded.map((member) => member.start()));
  for (const { server } of upgraded) await server.says(REFUSAL);
  await upgraded[0].client.must(METHODS.put, { key: after });
  await poll("the old member has no leader", async () => (await old.status())?.leader === 0n);
  const all = { key: Buffer.from("b"), rangeEnd: Buffer.from("c") };
  const stale = await old.client.must(METHODS.range, { ...all, serializable: true });
  assert.equal(stale.kvs.length, 1);

  await old.stop();
  old.root = undefined;
  await old.start();
  assert.equal((await old.client.must(METHODS.range, all)).kvs.length, 2);
});
