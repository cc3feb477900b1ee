/** States that need an operator, with real processes: the log, /readyz and `health` all agree. */
import assert from "node:assert/strict";
import { cpSync, renameSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { prove } from "../../support/fixtures/proof.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import {
  health,
  keysOf,
  page,
  put,
  reported,
  untilVoters,
} from "../../support/harness/diagnosis.ts";
import { keepDataOf } from "../../support/harness/disaster.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Operator } from "../../support/harness/operator.ts";
import { poll } from "../../support/harness/process.ts";

type Three = readonly [ClusterMember, ClusterMember, ClusterMember];

const skip = SKIP_UNLESS_LONG;
const [ACTIVATE, DEACTIVATE] = [1, 2];
const [NOSPACE, CORRUPT] = [1, 2];

async function cluster(
  t: TestContext,
  members: number,
  flags: string[] = [],
): Promise<ProcessCluster> {
  const started = await ProcessCluster.start("holdfast", { members, electionMs: 500, flags });
  t.after(() => started.dispose());
  return started;
}

async function states(members: readonly ClusterMember[]): Promise<string[]> {
  const { stdout } = await health(members, "-w", "json");
  const { findings } = JSON.parse(stdout) as { findings: { state: string; member?: string }[] };
  return findings.map(({ state, member = "cluster" }) => `${member} ${state}`);
}

test("diagnosis: two members are rolled back → reported as recovering, and the suggested command repairs the cluster", async (t) => {
  const three = await cluster(t, 3);
  const [m1, m2, m3] = three.members as Three;
  await put(m1, "before");
  for (const member of [m2, m3]) {
    await member.stop();
    cpSync(member.dataDirectory, `${member.dataDirectory}.copy`, { recursive: true });
    await member.start();
  }
  await put(m1, "later");
  assert.deepEqual(await keysOf(m1), ["before", "later"]);
  await Promise.all([m2.kill(), m3.kill()]);
  for (const member of [m2, m3]) {
    member.wipe();
    renameSync(`${member.dataDirectory}.copy`, member.dataDirectory);
  }
  // One at a time, so that the two do not elect each other before m1 has checked them.
  for (const member of [m2, m3]) {
    member.launch();
    await reported(member, "rolled-back-no-quorum");
  }
  const { code, stdout } = await health(three.members);
  assert.equal(code, 5);
  assert.match(stdout, /^m2 +\w+ +recovering /m);
  assert.match(stdout, /^! m[23]: disk rollback detected .* run `holdfast disaster`/m);
  assert.match(stdout, /^ {4}- m[23]: disk rollback detected/m);
  assert.doesNotMatch(stdout, /unreachable|never joined/);

  // After a restart of m1, no member serves gRPC.
  await m1.stop();
  m1.launch();
  await poll("m1 runs", async () => (await page(m1, "/health/details")).status === 200, 60_000);
  await prove(
    new Operator(three.members),
    ["m2 rolled-back-no-quorum", "m3 rolled-back-no-quorum"],
    {
      remedy: () => keepDataOf(m1.dataDirectory),
    },
  );
  await untilVoters(three, 3);
  for (const member of three.members) assert.deepEqual(await keysOf(member), ["before", "later"]);
  await m3.server.says(/"level":"info"[^\n]*integrity: rejoined as voter/);
});

test("diagnosis: each kind of alarm is reported under its own name, and CORRUPT clears when all members agree", {
  skip,
}, async (t) => {
  const three = await cluster(t, 3);
  const [m1, m2, m3] = three.members as Three;
  const alarm = (action: number, memberId: bigint, type: number) =>
    m1.client.must(METHODS.alarm, { action, memberId, alarm: type });
  await alarm(ACTIVATE, 77n, NOSPACE);
  assert.ok((await states([m1])).includes("cluster alarm-of-removed-member"));
  await alarm(DEACTIVATE, 77n, NOSPACE);
  await alarm(ACTIVATE, await m2.id(), CORRUPT);
  assert.ok((await states([m1])).includes("m2 corrupt-member"));
  await alarm(DEACTIVATE, await m2.id(), CORRUPT);

  await m3.stop();
  await m1.server.ready();
  await alarm(ACTIVATE, 0n, CORRUPT);
  const found = await states([m1]);
  for (const state of ["cluster corrupt-cluster", "cluster no-fault-tolerance", "m3 unreachable"]) {
    assert.ok(found.includes(state), `${state} in ${found.join(", ")}`);
  }
  m3.launch();
  await untilVoters(three, 3);
});

test("diagnosis: strict rollback protection with a member down → names the member that it waits for", {
  skip,
}, async (t) => {
  const three = await cluster(t, 3, ["--rollback-protection=strict"]);
  const [m1, m2] = three.members as Three;
  for (const member of three.members) await member.stop();
  for (const member of [m1, m2]) member.launch();
  assert.match(await reported(m1, "rollback-check-pending"), /confirmed current by m3 /);
  assert.ok((await states([m1, m2])).includes("m2 rollback-check-pending"));
  for (const member of [m1, m2]) await member.stop();
  for (const member of [m1, m2]) member.launch(["--rollback-protection=detect"]);
  await m1.server.ready();
});
