/** Findings about members that run etcd: each is raised by its cause, and cleared. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { proveEach } from "../../support/fixtures/proof.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { Operator, quoted } from "../../support/harness/operator.ts";
import { freePort } from "../../support/harness/ports.ts";

const { skip } = etcdBinaries();

async function upgrade(member: ClusterMember, flags: string[] = []): Promise<void> {
  member.kind = "holdfast";
  await member.restart(flags);
}

test("findings: a cluster that moves from etcd to Holdfast", { skip }, async (t) => {
  const flags = ["--quota-backend-bytes=1000000"];
  const cluster = await ProcessCluster.start("etcd", { members: 2, electionMs: 500, flags });
  t.after(() => cluster.dispose());
  const [m1, m2] = cluster.members;
  const operator = new Operator([m1]);
  const http = `--listen-client-http-urls=http://127.0.0.1:${await freePort()}`;
  await proveEach(t, operator, {
    "m2 report-missing": { cause: () => m2.restart([http]), remedy: () => m2.restart() },
    "m2 alarm-unexplained": {
      async cause() {
        const tooLarge = { key: Buffer.from("k"), value: Buffer.alloc(1_100_000) };
        assert.equal((await m2.client.call(METHODS.put, tooLarge)).ok, false);
      },
      remedy: (text) => operator.run(quoted(text, "holdfast ctl alarm")),
    },
    "m2 leader-ignores-priorities": {
      cause: () => upgrade(m1, ["--leader-priority=5"]).then(() => cluster.moveLeader(m2)),
    },
    "m2 partly-checked": { remedy: () => upgrade(m2) },
  });
});

test("findings: a member loses its data under a leader that runs etcd", { skip }, async (t) => {
  const cluster = await ProcessCluster.start("etcd", { members: 3, electionMs: 500 });
  t.after(() => cluster.dispose());
  const [m1, m2, m3] = cluster.members;
  await m1.client.must(METHODS.put, { key: Buffer.from("k") });
  for (const member of [m1, m2]) await upgrade(member);
  await proveEach(t, new Operator([m1, m3]), {
    "m2 leader-cannot-repair": {
      async cause() {
        if ((await cluster.leader()) !== m3) await cluster.moveLeader(m3);
        await m2.kill();
        rmSync(m2.dataDirectory, { recursive: true });
        m2.launch();
      },
    },
  });
});
