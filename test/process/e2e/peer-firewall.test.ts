/** Three real processes in network namespaces, of which one loses packets at a firewall. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { type TestContext, test } from "node:test";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { put } from "../../support/harness/diagnosis.ts";
import { NamespaceNetwork, namespacesMissing } from "../../support/harness/network.ts";
import { poll } from "../../support/harness/process.ts";

const skip = namespacesMissing() || (spawnSync("nft", ["-v"]).status !== 0 && "nft is missing");

async function started(t: TestContext, network = new NamespaceNetwork()): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.start("holdfast", { members: 3, network });
  t.after(() => cluster.dispose());
  return cluster;
}

function blockPeerPort({ place }: ClusterMember): void {
  const [program = "", ...prefix] = place.prefix;
  const chain = "add table ip t; add chain ip t i { type filter hook input priority 0; }";
  const rule = `add rule ip t i tcp dport ${place.peerPort} drop`;
  execFileSync(program, [...prefix, "nft", `${chain}; ${rule}`]);
}

test("peer port: the leader's is blocked → it gives way, replaces its streams, and serves", {
  skip,
}, async (t) => {
  const cluster = await started(t);
  const victim = await cluster.leader();
  blockPeerPort(victim);
  await poll("another leader", async () => (await cluster.leader()) !== victim);
  await poll(
    "the end of its four streams",
    async () => victim.server.log.split("acknowledges no data").length > 4,
  );
  await victim.server.ready();
  await put(victim, "k");
});

test("/readyz: a follower is cut off → it says so, and is ready again after the cut", {
  skip,
}, async (t) => {
  const network = new NamespaceNetwork();
  const cluster = await started(t, network);
  const { place, server } = (await cluster.followers())[0] as ClusterMember;
  network.cut(place.peerHost);
  await poll("the stall", async () => server.log.includes("this member cannot serve"));
  const readiness = async () => (await fetch(`${server.url}/readyz`)).text();
  await poll("the reason", async () => /hears neither a leader/.test(await readiness()));
  network.heal(place.peerHost);
  await server.ready(30_000);
  assert.match(await readiness(), /^ok$/m);
});
