/** --initial-cluster-token keeps clusters apart, and empty members never outvote a restored one. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { advice, keysOf, page, put, untilVoters } from "../../support/harness/diagnosis.ts";
import { keepDataOf } from "../../support/harness/disaster.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { holdfastCommand, poll, run, temporaryDirectory } from "../../support/harness/process.ts";
import { writeCompat } from "#datadir";
import { hostDisk } from "#host";

type Three = readonly [ClusterMember, ClusterMember, ClusterMember];

const WAIT_MS = 60_000;
const TOKEN = "first";
const OTHER_TOKEN = "--initial-cluster-token=second";
const skip = SKIP_UNLESS_LONG;

async function cluster(t: TestContext): Promise<ProcessCluster> {
  const options = { members: 3, token: TOKEN };
  const three = await ProcessCluster.start("holdfast", options);
  t.after(() => three.dispose());
  await put(three.member(0), "old");
  return three;
}

async function holdfast(...words: string[]): Promise<void> {
  const { program, args } = holdfastCommand();
  const { code, stderr } = await run(program, [...args, ...words], { deadlineMs: WAIT_MS });
  assert.equal(code, 0, stderr);
}

/** Kills and wipes all members, then restores m1. With `TOKEN` the IDs stay the same. */
async function restoreFirst(t: TestContext, three: ProcessCluster, token: string): Promise<Three> {
  const m1 = three.member(0);
  const directory = temporaryDirectory("holdfast");
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const file = join(directory, "snap.db");
  await holdfast("ctl", `--endpoints=${m1.address}`, "snapshot", "save", file);
  await Promise.all(three.members.map((member) => member.kill()));
  for (const member of three.members) member.wipe();
  await holdfast(
    ...["utl", "snapshot", "restore", file, "--name=m1", `--data-dir=${m1.dataDirectory}`],
    `--initial-cluster=${three.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",")}`,
    `--initial-advertise-peer-urls=${m1.peerUrl}`,
    `--initial-cluster-token=${token}`,
  );
  return three.members as Three;
}

async function untilAllHave(three: ProcessCluster, keys: readonly string[]): Promise<void> {
  for (const member of three.members) {
    const hasKeys = async () => (await keysOf(member)).join() === keys.join();
    await poll(`${member.name} has the keys`, hasKeys, WAIT_MS).catch((error: Error) => {
      throw new Error(`${error.message}\n${member.server.tail()}`);
    });
  }
  await untilVoters(three, 3);
}

test("--initial-cluster-token: a different token starts a new cluster, although the old one still runs", {
  skip,
}, async (t) => {
  const three = await cluster(t);
  const [m1, m2, m3] = three.members as Three;
  await m1.stop();
  m1.wipe();
  const { log } = await started(m1, [OTHER_TOKEN]);
  assert.match(log, /another cluster is running at the listed peer URLs/);
  await m2.stop();
  m2.wipe();
  m2.launch([OTHER_TOKEN]);
  await advice(m1, "bootstrap-pending");
  await m3.stop();
  await m3.bootWithoutVolume([OTHER_TOKEN]);
  m3.launch();
  await m1.server.ready(WAIT_MS);
  await advice(m1, "incarnation-conflict");
  assert.equal((await page(m1, "/readyz")).status, 200, "a rolling replacement can go on");
  await m3.stop();
  m3.wipe();
  m3.launch([OTHER_TOKEN]);
  await untilVoters(three, 3);
  await put(m1, "new");
  await untilAllHave(three, ["new"]);
});

async function started(member: ClusterMember, flags: readonly string[]): Promise<{ log: string }> {
  const server = member.launch(flags);
  await server.says('"recovered"', { deadlineMs: WAIT_MS });
  return { log: server.log };
}

for (const token of [TOKEN, "restored"]) {
  const ids = token === TOKEN ? "the same IDs" : "new IDs";

  test(`snapshot restore with ${ids}: empty members join the restored one, also after a wipe`, {
    skip,
  }, async (t) => {
    const three = await cluster(t);
    const [m1, m2, m3] = await restoreFirst(t, three, token);
    await started(m1, []);
    const refused = m2.launch([OTHER_TOKEN]);
    assert.equal((await refused.exited).code, 1);
    assert.match(refused.log, /holds restored data and is waiting for m2/);
    for (const member of [m2, m3]) member.launch();
    await untilAllHave(three, ["old"]);
    assert.doesNotMatch(m2.server.log + m3.server.log, /bootstrapping a new cluster/);

    // Restart with another token, so that only the stored cluster state has the original one.
    for (const member of [m1, m2]) {
      await member.stop();
      await member.launch([OTHER_TOKEN]).ready(WAIT_MS);
    }
    await m3.stop();
    m3.wipe();
    m3.launch();
    await untilAllHave(three, ["old"]);
  });

  test(`snapshot restore with ${ids}: the restored member starts last → the empty members wait for it, and join it`, {
    skip: token === TOKEN ? false : skip,
  }, async (t) => {
    const three = await cluster(t);
    const [m1, m2, m3] = await restoreFirst(t, three, token);
    for (const member of [m2, m3]) member.launch();
    for (const member of [m2, m3]) await advice(member, "bootstrap-pending");
    m1.launch();
    await untilAllHave(three, ["old"]);
  });

  test(`snapshot restore with ${ids}: all members start at once → the restored data is served`, {
    skip,
  }, async (t) => {
    const three = await cluster(t);
    for (const member of await restoreFirst(t, three, token)) member.launch();
    await untilAllHave(three, ["old"]);
  });

  test(`snapshot restore with ${ids}: the empty members took writes → running the suggested commands keeps the restored data`, {
    skip,
  }, async (t) => {
    const three = await cluster(t);
    const [m1, m2] = await restoreFirst(t, three, token);
    await three.bootstrapAgain(m1);
    for (const key of ["new1", "new2"]) await put(m2, key);
    m1.launch();
    for (const member of three.members) {
      assert.match(await advice(member, "incarnation-conflict"), /Next: run `holdfast disaster`/);
    }
    assert.equal((await page(m1, "/readyz")).status, 503);
    assert.doesNotMatch(m1.server.log, /first writes/);
    await keepDataOf(m1.dataDirectory);
    await untilAllHave(three, ["old"]);
  });
}

test("compat version: a wiped member adopts the imported etcd version from its peers, and keeps it", {
  skip,
}, async (t) => {
  const three = await cluster(t);
  const m3 = three.member(2);
  // Save the emulated etcd version, as an import does. It is independent of the cluster version.
  for (const member of three.members) {
    await member.stop();
    await writeCompat(hostDisk, member.dataDirectory, 5);
    await member.start();
  }
  for (const isWiped of [true, false]) {
    await m3.stop();
    if (isWiped) m3.wipe();
    m3.launch();
    await untilAllHave(three, ["old"]);
    assert.match((await page(m3, "/version")).text, /"etcdserver":"3\.5\./);
  }
});
