/** Leader priorities on real processes: the flag, the commands, and what reports them. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "#client";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";

const WAIT_MS = 60_000;

const run = (line: string, at: readonly ClusterMember[]) =>
  ctl([`--endpoints=${at.map(({ clientUrl }) => clientUrl).join()}`, ...line.split(" ")]);

async function must(line: string, at: readonly ClusterMember[]): Promise<string> {
  const { code, stdout, stderr } = await run(line, at);
  assert.equal(code, 0, `${line}: ${stderr}`);
  return stdout;
}

const leads = (cluster: ProcessCluster, member: ClusterMember) =>
  poll(`${member.name} leads`, async () => (await cluster.leader()) === member, WAIT_MS);

test("leader priority: the flag, a change at run time and move-leader decide the leader, and no write fails", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 3 });
  t.after(() => cluster.dispose());
  const [m1, m2, m3] = cluster.members as [ClusterMember, ClusterMember, ClusterMember];

  const audit = join(temporaryDirectory("priority"), "audit.log");
  await m1.stop();
  await m1.launch(["--leader-priority=5", `--audit-log=${audit}`]).ready();
  await leads(cluster, m1);

  using client = connect({ endpoints: [m3.clientUrl], timeoutMs: WAIT_MS });
  let isOver = false;
  const writing = (async (): Promise<void> => {
    while (!isOver) await client.kv.put("k", "v");
  })();
  assert.match(await must("member priority m2 9", [m1]), /^m2 +\w+ +9 +set \(flag: 1\)/m);
  await leads(cluster, m2);
  isOver = true;
  await writing;

  await must(`move-leader ${(await m3.id()).toString(16)}`, [m2]);
  await poll("the hold", async () =>
    /^m3 .*held by move-l/m.test(await must("member priority", [m1])),
  );
  const health = (await run("health", [m1])).stdout;
  assert.match(health, /leader priorities: .*m2 9/);
  assert.match(health, /move-leader holds m3/);
  await must("member priority --release", [m1]);
  await leads(cluster, m2);

  assert.match(await must("member priority m2 reset -w json", [m1]), /"name":"m2","priority":1,/);
  assert.match(await must("member priority -w fields", [m1]), /"Name" : "m1"\n"Priority" : 5\n/);
  await leads(cluster, m1);
  assert.match((await run("member priority m9 1", [m1])).stderr, /no member is named "m9"/);
  assert.match((await run("member priority m1 1.5", [m1])).stderr, /invalid priority "1.5"/);
  assert.match((await run("member priority m1 1001", [m1])).stderr, /must be 0 to 1000/);
  await m1.stop();
  assert.match(readFileSync(audit, "utf8"), /"PrioritySet","targetMember":"\w+","priority":9/);
});
