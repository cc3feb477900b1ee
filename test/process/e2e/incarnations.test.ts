/** Lost disks and misplaced recovery flags, with real processes and the commands they suggest. */
import assert from "node:assert/strict";
import { readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { prove } from "../../support/fixtures/proof.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import {
  advice,
  health,
  keysOf,
  page,
  put,
  untilIncarnation,
  untilVoters,
} from "../../support/harness/diagnosis.ts";
import { keepDataOf } from "../../support/harness/disaster.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Operator } from "../../support/harness/operator.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";

type Three = readonly [ClusterMember, ClusterMember, ClusterMember];

const WAIT_MS = 60_000;
const skip = SKIP_UNLESS_LONG;

async function cluster(t: TestContext, members = 3): Promise<ProcessCluster> {
  const started = await ProcessCluster.start("holdfast", { members });
  t.after(() => started.dispose());
  for (const member of started.members) await untilIncarnation(member);
  await put(started.member(0), "old");
  for (const member of started.members) assert.deepEqual(await keysOf(member), ["old"]);
  return started;
}

/** All boot without their volumes, bootstrap again and take writes; m1 gets its volume back. */
async function split(t: TestContext): Promise<ProcessCluster> {
  const three = await cluster(t);
  const [m1, m2, m3] = three.members as Three;
  for (const member of three.members) await member.stop();
  const volume = `${m1.dataDirectory}.unmounted`;
  renameSync(m1.dataDirectory, volume);
  for (const member of [m2, m3]) member.wipe();
  // The empty m1 responds to one member at a time, so that it is gone before the first election.
  const meetsM1 = (member: ClusterMember) =>
    poll("the handshake with m1", async () => {
      return !(await advice(member, "bootstrap-pending")).includes(m1.peerUrl);
    });
  for (const member of [m1, m2]) member.launch();
  await meetsM1(m2);
  m2.pause();
  m3.launch();
  await meetsM1(m3);
  await m1.kill();
  m2.resume();
  m1.wipe();
  renameSync(volume, m1.dataDirectory);
  await Promise.all([m2.ready(), m3.ready()]);
  for (const key of ["new1", "new2"]) await put(m2, key);
  for (const member of [m2, m3]) await untilIncarnation(member);
  for (const member of [m2, m3]) await member.stop();
  await Promise.all([m2.start(), m3.start()]);
  m1.launch();
  return three;
}

test("a wiped majority: both sides report the conflict, and the old data can be kept", async (t) => {
  const three = await split(t);
  const texts = await Promise.all(three.members.map((one) => advice(one, "incarnation-conflict")));
  for (const member of three.members) {
    await poll("both sides in full", async () => {
      const { status, text } = await page(member, "/readyz/incarnation");
      const sides = [
        /\(m1: 1 keys, revision 2\)/,
        /\(m2, m3: 2 keys, revision 3\)/,
        /served only by m2, m3/,
      ];
      return status === 503 && sides.every((side) => side.test(text));
    });
    await member.server.says(/"level":"error".*different incarnations.*`holdfast disaster`/);
  }
  assert.doesNotMatch(texts.join(), /delete |remove /);
  const { code, stdout } = await health(three.members);
  assert.equal(code, 5);
  assert.doesNotMatch(stdout, /never joined|does not respond/);
  assert.deepEqual(readdirSync(three.member(0).dataDirectory).filter(isAside), []);
  await prove(new Operator(three.members), "incarnation-conflict", {
    says: /run `holdfast disaster`/,
    remedy: () => keepDataOf(three.member(0).dataDirectory).then(() => untilVoters(three, 3)),
  });
  for (const member of three.members) assert.deepEqual(await keysOf(member), ["old"]);
  for (const member of three.members) assert.equal((await page(member, "/readyz")).text, "ok\n");
});

test("a wiped majority: it has replaced one of its members → all can get the survivor's data", {
  skip,
}, async (t) => {
  const five = await cluster(t, 5);
  const [survivor, first] = five.members as Three;
  await five.bootstrapAgain(survivor);
  await put(first, "new");
  survivor.launch();
  await advice(survivor, "incarnation-conflict");

  // Regression: the replacement's handshake made the survivor leave Raft.
  await first.stop();
  first.wipe();
  await first.launch().says(/rejoined as voter/, { deadlineMs: WAIT_MS });
  assert.deepEqual(await keysOf(first), ["new"]);
  assert.doesNotMatch(survivor.server.log, /leaving Raft/);

  await keepDataOf(survivor.dataDirectory);
  await untilVoters(five, 5);
  assert.doesNotMatch(first.server.log, /this member was removed/);
  for (const member of five.members) assert.deepEqual(await keysOf(member), ["old"]);
});

test("one member of a running cluster", async (t) => {
  const three = await cluster(t);

  await t.test(
    "--force-new-cluster: refused without changes while the other members have a leader",
    async () => {
      const leader = await three.leader();
      await leader.kill();
      // It waits three of its own election timeouts for the others to elect a leader.
      const forced = leader.launch(["--force-new-cluster", "--election-timeout=20000"]);
      assert.equal((await forced.exited).code, 1);
      assert.match(
        forced.log,
        /--force-new-cluster is refused: the other members have a leader \(m\d/,
      );
      assert.match(forced.log, /holdfast disaster recover DIR/);
      await leader.start();
      await untilVoters(three, 3);
    },
  );

  await t.test(
    "a wiped member: rejoins twice with its original flags, but not after it was removed",
    async () => {
      const m3 = three.member(2);
      for (let round = 0; round < 2; round += 1) {
        const before = await m3.id();
        await m3.stop();
        m3.wipe();
        await m3.start(WAIT_MS);
        const { isLearner } = await m3.client.must(METHODS.status, {});
        assert.equal(isLearner, false, "/health passes only for the voter");
        await untilVoters(three, 3);
        assert.notEqual(await m3.id(), before);
        assert.deepEqual(await keysOf(m3), ["old"]);
        await m3.server.says(/m3: its data directory was empty; it is rejoining/);
        assert.doesNotMatch(m3.server.log, /"level":"(error|fatal)"/);
      }
      const id = await m3.id();
      await m3.stop();
      m3.wipe();
      await three.remove(m3, id);
      const removed = m3.launch();
      assert.equal((await removed.exited).code, 1);
      assert.match(removed.log, /m3 was removed from cluster .* holdfast ctl member add m3/);
    },
  );
});

test("wiped members with an outdated --initial-cluster rejoin, even the one that lists only itself", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const grown = await cluster(t, 1);
  await grown.add();
  await grown.add();
  await untilVoters(grown, 3);
  // m1's flags list only itself, and m2's only two members.
  for (const member of [grown.member(0), grown.member(1)]) {
    await member.stop();
    member.wipe();
    member.launch();
    await poll("the data is back", async () => (await keysOf(member)).includes("old"), WAIT_MS);
    await untilVoters(grown, 3);
  }
  const { members } = await grown.member(0).client.must(METHODS.memberList, {});
  assert.deepEqual(members.map(({ name }) => name).sort(), ["m1", "m2", "m3"]);
});

test("a wiped member that once restored its cluster: rejoins it, and does not restore again", {
  skip,
}, async (t) => {
  const grown = await cluster(t, 1);
  const first = grown.member(0);
  const file = join(temporaryDirectory("restored-first"), "snap.db");
  assert.equal((await ctl([`--endpoints=${first.clientUrl}`, "snapshot", "save", file])).code, 0);
  const startEmpty = async (key: string): Promise<void> => {
    await first.stop();
    first.wipe();
    first.launch([`--initial-restore-from=${file}`]);
    await poll("the data is back", async () => (await keysOf(first)).includes(key), WAIT_MS);
  };
  await startEmpty("old");
  await grown.add();
  await grown.add();
  await untilVoters(grown, 3);
  await put(first, "new");
  await startEmpty("new");
  await untilVoters(grown, 3);
  assert.match(first.server.log, /ignoring --initial-restore-from/);
});

function isAside(name: string): boolean {
  return name.includes("quarantine");
}
