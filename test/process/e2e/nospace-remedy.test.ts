/** The documented remedy for NOSPACE: delete, and compact to the current revision. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { prove } from "../../support/fixtures/proof.ts";
import { METHODS, type TestClient } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Operator } from "../../support/harness/operator.ts";
import { http, LAUNCHER_ENV, poll } from "../../support/harness/process.ts";

const NO_SPACE = "etcdserver: mvcc: database space exceeded";
const key = Buffer.from("after");
const junk = { key: Buffer.from("junk/"), rangeEnd: Buffer.from("junk0") };

/** Long keys fill the store quickly, and their tombstones are as large as their records. */
async function fill(client: TestClient, name = "first"): Promise<void> {
  for (let batch = 0; ; batch += 1) {
    assert.ok(batch < 200, "the writes were never refused");
    const success = Array.from({ length: 100 }, (_, at) => ({
      put: { key: Buffer.from(`junk/${name}/${batch}/${at}`.padEnd(8_000, ".")) },
    }));
    const answer = await client.call(METHODS.txn, { success });
    if (!answer.ok && answer.refusal.message === NO_SPACE) return;
  }
}

for (const [flag, code] of [
  ["--memory-limit=256MiB", "key-index-full"],
  ["--quota-backend-bytes=8000000", "quota-exceeded"],
] as const) {
  test(`NOSPACE under ${flag}: keys are deleted at the compacted revision → writes work, also after a crash`, async (t) => {
    const cluster = await ProcessCluster.start("holdfast", {
      members: 1,
      flags: [flag],
      env: LAUNCHER_ENV,
    });
    t.after(() => cluster.dispose());
    const member = cluster.member(0);
    const { client } = member;
    await fill(client);
    const watch = client.watch();
    watch.send({ create: { ...junk, fragment: true } });
    await watch.until((all) => all.length > 0);
    const { deleted } = await client.must(METHODS.deleteRange, junk);
    await watch.until((all) => all.flatMap(({ events }) => events).length === Number(deleted));
    watch.cancel();
    // Its commands compact to the revision of the delete.
    await prove(new Operator([member]), code, {});

    const assertWritable = async (): Promise<void> => {
      await poll("a put succeeds", async () => {
        const answer = await client.call(METHODS.put, { key });
        if (!answer.ok) assert.notEqual(answer.refusal.message, NO_SPACE);
        return answer.ok;
      });
      assert.deepEqual((await client.must(METHODS.alarm, {})).alarms, []);
    };
    await assertWritable();
    await member.kill();
    await member.start();
    await assertWritable();
    // The compaction had to keep the deleted keys, and only the next one frees their memory.
    if (code === "key-index-full") await prove(new Operator([member]), "key-index-nearly-full", {});
  });
}

test("NOSPACE: the compaction takes longer than ctl's default timeout → the remedy waits for it", async (t) => {
  // With about 1 000 records in the full store, these pauses add up to at least 10 s.
  const flags = [
    "--quota-backend-bytes=8000000",
    "--compaction-batch-limit=100",
    "--compaction-sleep-interval=1s",
  ];
  const cluster = await ProcessCluster.start("holdfast", { members: 1, flags });
  t.after(() => cluster.dispose());
  const member = cluster.member(0);
  await fill(member.client);
  await member.client.must(METHODS.deleteRange, junk);
  await prove(new Operator([member]), "quota-exceeded", {});
});

test("NOSPACE: compacted and disarmed through one member → a write to another does not raise it again", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  // The members commit only when an alarm or a compaction makes them.
  const flags = ["--quota-backend-bytes=8000000", "--backend-batch-interval=1h"];
  const cluster = await ProcessCluster.start("holdfast", { members: 2, flags });
  t.after(() => cluster.dispose());
  const [first, second] = [cluster.member(0), cluster.member(1)];
  const put = () => second.client.call(METHODS.put, { key, value: randomBytes(500_000) });
  await poll("the quota is used up", async () => !(await put()).ok);
  const alarms = async () => (await first.client.must(METHODS.alarm, {})).alarms;
  await poll("the alarm", async () => (await alarms()).length > 0);
  const { header } = await second.client.must(METHODS.deleteRange, { key });
  await first.client.must(METHODS.compact, { revision: header!.revision, physical: true });
  assert.equal((await ctl([`--endpoints=${first.address}`, "alarm", "disarm"])).code, 0);
  await poll("a put succeeds", async () => (await put()).ok);
  assert.deepEqual(await alarms(), []);
});

// Regression: until the next periodic commit, health said that the quota was far from used up.
test("NOSPACE: the alarm is raised → every member reports a size that explains it", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const flags = ["--quota-backend-bytes=8000000", "--backend-batch-interval=1h"];
  const cluster = await ProcessCluster.start("holdfast", { members: 2, flags });
  t.after(() => cluster.dispose());
  const members = [cluster.member(0), cluster.member(1)];
  const put = () => members[0].client.call(METHODS.put, { key, value: randomBytes(200_000) });
  await poll("the quota is used up", async () => !(await put()).ok);
  for (const { client } of members) {
    await poll("the size is near the quota", async () => {
      const { dbSizeInUse } = await client.must(METHODS.status, {});
      return dbSizeInUse > 7_500_000;
    });
  }
});

test("compaction --physical: without a quorum → fails at the default timeout", {
  timeout: 120_000,
}, async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 2 });
  t.after(() => cluster.dispose());
  await cluster.member(1).kill();
  const endpoints = `--endpoints=${cluster.member(0).address}`;
  const { code, stderr } = await ctl([endpoints, "compaction", "--physical", "1"]);
  assert.equal(code, 1);
  assert.match(stderr, /context deadline exceeded/);
});

test("NOSPACE from a key index of 96 MiB, twice: delete and compact → the use falls below the warning of health", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const limitBytes = 384 * 1024 * 1024;
  const cluster = await ProcessCluster.start("holdfast", {
    members: 1,
    flags: [`--memory-limit=${limitBytes}`],
    env: LAUNCHER_ENV,
  });
  t.after(() => cluster.dispose());
  const member = cluster.member(0);
  const { client } = member;
  // The first round's tombstones are still in the index during the second.
  for (const round of ["first", "second"]) {
    await fill(client, round);
    const { header } = await client.must(METHODS.deleteRange, junk);
    await client.must(METHODS.compact, { revision: header.revision, physical: true });
    await poll("no alarm", async () => (await client.must(METHODS.alarm, {})).alarms.length === 0);
    await poll(`the use falls below 70 % of the limit after the ${round} round`, async () => {
      const { body } = await http(`${member.clientUrl}/metrics`);
      return Number(/^holdfast_memory_used_bytes (\S+)$/m.exec(body)?.[1]) < 0.7 * limitBytes;
    });
    await client.must(METHODS.put, { key });
  }
});
