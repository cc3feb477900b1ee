/** States of real members whose repair is under way or blocked, and the commands they suggest. */
import assert from "node:assert/strict";
import { cpSync, renameSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { type Finding, findingText, type StateName } from "#runbook";
import { prove } from "../../support/fixtures/proof.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, ClusterMember } from "../../support/harness/cluster.ts";
import {
  advice,
  keysOf,
  page,
  put,
  reported,
  untilVoters,
} from "../../support/harness/diagnosis.ts";
import { keepDataOf } from "../../support/harness/disaster.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { LoopbackNetwork } from "../../support/harness/network.ts";
import { Operator } from "../../support/harness/operator.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";
import { flipEach, storeFileOf } from "../../support/harness/store-file.ts";
import { asVolumeSnapshot } from "../../support/harness/sparse-files.ts";

type Three = readonly [ClusterMember, ClusterMember, ClusterMember];

const skip = SKIP_UNLESS_LONG;

async function cluster(t: TestContext, flags: string[] = []): Promise<ProcessCluster> {
  const three = await ProcessCluster.start("holdfast", { members: 3, electionMs: 500, flags });
  t.after(() => three.dispose());
  for (const member of three.members) {
    const hasIncarnation = async () =>
      /"incarnation":"/.test((await page(member, "/health/details")).text);
    await poll(`${member.name} has an incarnation`, hasIncarnation);
  }
  await put(three.member(0), "old");
  return three;
}

/** Waits until `health` shows that finding about `member`, and returns its text. */
async function shown(
  endpoints: readonly ClusterMember[],
  member: ClusterMember,
  state: StateName,
): Promise<string> {
  const isIt = (finding: Finding) => finding.state === state && finding.member === member.name;
  const check = await new Operator(endpoints).until(state, ({ findings }) => findings.some(isIt));
  return findingText(check.findings.filter(isIt)[0]);
}

function putBack(member: ClusterMember): void {
  member.wipe();
  renameSync(`${member.dataDirectory}.copy`, member.dataDirectory);
}

test("diagnosis: a store is corrupted repeatedly → three repairs, then faulty-hardware", {
  skip,
}, async (t) => {
  const three = await cluster(t);
  const [m1, m2, m3] = three.members as Three;
  await untilVoters(three, 3);
  const corrupt = async (round: number, beforeRead?: () => void): Promise<void> => {
    const key = `the key of round ${round}`;
    await put(m3, key);
    // Defragment, so that the record is in the file and not cached in memory.
    await m3.client.must(METHODS.defragment, {});
    flipEach(storeFileOf(m3), key);
    beforeRead?.();
    const read = await m3.client.call(METHODS.range, { key: Buffer.from(key), serializable: true });
    // It is forwarded, unless the other members are frozen.
    assert.equal(read.ok, beforeRead === undefined);
  };
  const repaired = async (count: number): Promise<void> => {
    await m3.server.says("repair complete", { times: count, deadlineMs: 60_000 });
    await untilVoters(three, 3);
  };
  const id = (await m3.id()).toString(16);
  // While the others are frozen, the repair cannot end before it is seen.
  await corrupt(1, () => [m1, m2].forEach((member) => member.pause()));
  const text = await reported(m3, "store-repair");
  assert.equal(await shown(three.members, m3, "store-repair"), text);
  for (const member of [m1, m2]) member.resume();
  for (const round of [2, 3, 4]) {
    await repaired(round - 1);
    await corrupt(round);
  }
  const blamed = await reported(m3, "faulty-hardware");
  assert.match(blamed, new RegExp(`after 3 repairs in a day.*holdfast ctl member replace ${id}\``));
  assert.equal(await shown(three.members, m3, "faulty-hardware"), blamed);
});

test("diagnosis: a second, empty process of a running member → duplicate-member, and the original stays", {
  skip,
}, async (t) => {
  const three = await cluster(t);
  const [m1, , m3] = three.members as Three;
  await three.moveLeader(m1);
  const id = await m3.id();
  const second = new ClusterMember("holdfast", "m3", await new LoopbackNetwork().place(), {
    directory: temporaryDirectory("second"),
    initialCluster: three.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(),
    state: "existing",
    flags: [`--initial-advertise-peer-urls=${m3.peerUrl}`, "--election-timeout=500"],
    env: {},
  });
  t.after(() => second.dispose());
  second.launch();
  assert.match(await reported(second, "duplicate-member"), /stop this process/);
  const operator = new Operator([m1, second]);
  await prove(operator, "m3 duplicate-member", { remedy: () => second.stop() });
  await untilVoters(three, 3);
  assert.equal(await m3.id(), id);
});

test("diagnosis: a replaced member that cannot be promoted yet → rejoining, and not ready", {
  skip,
}, async (t) => {
  const three = await cluster(t);
  const [m1, m2, m3] = three.members as Three;
  // Freeze the others between the replacement and the promotion; retry if that window is missed.
  const isCaught = async (): Promise<boolean> => {
    await m3.stop();
    m3.wipe();
    await m3.launch().says(/rejoining under a new member id/);
    for (const member of [m1, m2]) member.pause();
    await m3.server.says(/"state":"rejoining"/);
    if (/"state":"rejoining"/.test((await page(m3, "/health/details")).text)) return true;
    for (const member of [m1, m2]) member.resume();
    await untilVoters(three, 3);
    return false;
  };
  await poll("m3 is a learner", isCaught, 120_000);
  assert.match(await reported(m3, "rejoining"), /votes once it has caught up/);
  assert.equal((await page(m3, "/readyz")).status, 503);
  for (const member of [m1, m2]) member.resume();
  await untilVoters(three, 3);
  assert.deepEqual(await keysOf(m3), ["old"]);
});

test("diagnosis: a wiped member took writes in a new cluster that has no incarnation ID, then meets its old cluster → reported as stranded, and the suggested command rejoins it", {
  skip,
}, async (t) => {
  const three = await cluster(t);
  const [m1, m2, m3] = three.members as Three;
  // The old cluster knows m3 under a new id.
  await m3.stop();
  m3.wipe();
  await m3.start();
  await untilVoters(three, 3);
  for (const member of three.members) await member.stop();
  renameSync(m2.dataDirectory, `${m2.dataDirectory}.copy`);
  m3.wipe();

  // An empty etcd in place of m1 keeps the new cluster from getting an incarnation ID.
  renameSync(m1.dataDirectory, `${m1.dataDirectory}.copy`);
  m1.kind = "etcd";
  await Promise.all(three.members.map((member) => member.start()));
  await put(m3, "new");
  for (const member of three.members) await member.stop();
  m1.kind = "holdfast";
  putBack(m1);
  putBack(m2);
  await Promise.all([m1.start(), m2.start()]);

  m3.launch();
  const text = await reported(m3, "stranded");
  assert.equal(await shown([m1], m3, "stranded"), text);
  await prove(new Operator([m1]), "m3 stranded", {
    remedy: () => keepDataOf(m1.dataDirectory),
  });
  await untilVoters(three, 3);
  assert.deepEqual(await keysOf(m3), ["old"]);
});

test("diagnosis: two rolled-back members wrote without the third → they serve, it reports diverged, and the third's data can be kept", {
  skip,
}, async (t) => {
  const three = await cluster(t);
  const [m1, m2, m3] = three.members as Three;
  for (const member of three.members) await member.stop();
  for (const { dataDirectory } of [m2, m3]) {
    cpSync(dataDirectory, `${dataDirectory}.copy`, { recursive: true });
    asVolumeSnapshot(`${dataDirectory}.copy`);
  }
  await Promise.all(three.members.map((member) => member.start()));
  for (let count = 0; count < 20; count += 1) await put(m1, "later");
  const termOf = async ({ client }: ClusterMember) =>
    (await client.must(METHODS.status, {})).raftTerm;
  const lastTerm = await termOf(m1);
  await Promise.all(three.members.map((member) => member.kill()));
  for (const member of [m2, m3]) putBack(member);
  await Promise.all([m2.start(), m3.start()]);
  // Raise the term of m2 and m3, so that their logs win an election against m1's.
  while ((await termOf(m2)) <= lastTerm + 1n) {
    for (const member of [m3, m2]) await three.moveLeader(member);
  }
  await put(m2, "new");
  m1.launch();
  const text = await reported(m1, "diverged");
  await advice(m2, "history-fork");
  assert.equal((await page(m2, "/readyz")).status, 200);
  assert.deepEqual(await keysOf(m2), ["new", "old"]);
  assert.match(text, /run `holdfast disaster`/);
  assert.equal(await shown(three.members, m1, "diverged"), text);
  for (const member of three.members) await member.stop();
  await m1.launch(["--force-new-cluster"]).ready();
  assert.deepEqual(await keysOf(m1), ["later", "old"]);
});
