/** --value-compression on real clusters whose members differ in it. */
import assert from "node:assert/strict";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { runUtl } from "#utl";
import { pods } from "../../../bench/pods.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { start, temporaryDirectory } from "../../support/harness/process.ts";
import { storeFileOf } from "../../support/harness/store-file.ts";

const ON = ["--value-compression"];
const SHORT_LOG = [
  "--snapshot-count=20",
  "--snapshot-catchup-entries=10",
  "--backend-batch-limit=10",
];
const source = pods();

async function writePods(member: ClusterMember, count: number): Promise<void> {
  for (let written = 0; written < count; written += 50) {
    const puts = Array.from({ length: 50 }, () => source.next().value);
    await Promise.all(
      puts.map(({ key, value }) =>
        member.client.must(METHODS.put, { key: Buffer.from(key), value }),
      ),
    );
  }
}

async function restart(member: ClusterMember, flags: readonly string[]): Promise<void> {
  if (member.isRunning) await member.kill();
  await member.launch(flags).says("ready to serve client requests");
}

function formatOf({ dataDirectory }: ClusterMember): string | undefined {
  return /holdfast (\d)/.exec(readFileSync(join(dataDirectory, "member/format"), "latin1"))?.[1];
}

async function defragment(member: ClusterMember): Promise<number> {
  await member.client.must(METHODS.defragment, {});
  return statSync(storeFileOf(member)).size;
}

test("--value-compression: on and off for one member, across kills, with equal hashes throughout", async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 3 });
  t.after(() => cluster.dispose());
  const leader = await cluster.leader();
  const [member] = await cluster.followers();
  await writePods(leader, 200);
  await restart(member, ON);
  await member.server.says("value compression is on");
  assert.deepEqual([formatOf(member), formatOf(leader)], ["2", "1"]);
  await writePods(leader, 200);
  await cluster.assertAlike();
  assert.ok((await defragment(member)) < (await defragment(leader)) / 3);
  await restart(member, []);
  await member.server.says("old values stay compressed");
  await writePods(leader, 50);
  await cluster.assertAlike();
  assert.equal(formatOf(member), "2");
  await defragment(member);
  assert.equal(formatOf(member), "1");
  await cluster.assertAlike();
});

/** The pods of these tests fit into it only if they are compressed. */
const SMALL_QUOTA = "--quota-backend-bytes=2000000";
const AFTER = { key: Buffer.from("after") };

test("--value-compression: a restored store → is compressed at the first start, and fits its quota", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 1, flags: ON });
  t.after(() => cluster.dispose());
  const member = cluster.member(0);
  await writePods(member, 800);
  const directory = temporaryDirectory("restored");
  const [snapshot, dataDirectory] = [join(directory, "snapshot.db"), join(directory, "data")];
  await ctl([`--endpoints=${member.clientUrl}`, "snapshot", "save", snapshot]);
  assert.ok(statSync(snapshot).size > 2_000_000);
  const restore = ["snapshot", "restore", snapshot, `--data-dir=${dataDirectory}`];
  assert.equal(await runUtl(restore, { stdout() {}, stderr() {} }), 0);
  const restored = await start("holdfast", { dataDirectory, flags: [...ON, SMALL_QUOTA] });
  t.after(() => restored.dispose());
  assert.equal((await ctl([`--endpoints=${restored.url}`, "put", "after", "x"])).stdout, "OK\n");
});

test("--value-compression: the store of a leader without it → is compressed, and fits the follower's quota", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 3, flags: SHORT_LOG });
  t.after(() => cluster.dispose());
  const [member] = await cluster.followers();
  await member.stop();
  await writePods(await cluster.leader(), 800);
  await restart(member, [...ON, SMALL_QUOTA]);
  await member.server.says(/installing a snapshot.*"format":"store"/);
  await cluster.assertAlike();
  await member.client.must(METHODS.put, AFTER);
});

async function compressedCluster(t: TestContext): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.start("holdfast", { members: 3, flags: SHORT_LOG });
  t.after(() => cluster.dispose());
  for (const member of cluster.members) await restart(member, ON);
  await writePods(await cluster.leader(), 300);
  await cluster.caughtUp();
  return cluster;
}

test("--value-compression: a damaged dictionary is repaired", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const cluster = await compressedCluster(t);
  const [damaged] = await cluster.followers();
  await damaged.stop();
  const path = storeFileOf(damaged);
  const bytes = readFileSync(path);
  // Every dictionary has this marker of a Kubernetes object.
  const marker = Buffer.from("k8s\0");
  for (let at = bytes.indexOf(marker); at >= 0; at = bytes.indexOf(marker, at + 1)) bytes[at] ^= 1;
  writeFileSync(path, bytes);
  await restart(damaged, ON);
  await damaged.server.says(/corrupt record in .*table \\"local\\"/);
  await cluster.assertAlike();
});

for (const [flags, snapshot, format] of [
  [ON, "store", "2"],
  [[], "bbolt", "1"],
] as const) {
  const name = `a follower of format ${format} gets a compressed store in format "${snapshot}"`;
  test(`--value-compression: ${name}`, { skip: SKIP_UNLESS_LONG }, async (t) => {
    const cluster = await compressedCluster(t);
    const [member] = await cluster.followers();
    await member.stop();
    await writePods(await cluster.leader(), 400);
    await restart(member, flags);
    await member.server.says(new RegExp(`installing a snapshot.*"format":"${snapshot}"`));
    await cluster.assertAlike();
    assert.equal(formatOf(member), format);
  });
}
