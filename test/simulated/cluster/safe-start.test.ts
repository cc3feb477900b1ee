/** The waits of a member that may lack its data: at a bootstrap, and on a copied directory. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { pathsOf } from "#datadir";
import { prove } from "../../support/fixtures/proof.ts";
import { SimulatedCluster } from "./harness.ts";
import { type ClusterNode, DATA } from "./node.ts";
import { observe } from "./observer.ts";

function hostsOf(t: TestContext, seed: number) {
  const cluster = new SimulatedCluster({ seed, size: 3 });
  t.after(() => cluster.abandon());
  for (const node of cluster.nodes) node.disk.birth = "original";
  const start = (...nodes: ClusterNode[]) =>
    cluster.settled(Promise.all(nodes.map((node) => node.start())));
  return { cluster, start };
}

/** Three members with the key "k". */
async function clusterOf(t: TestContext, seed: number) {
  const { cluster, start } = hostsOf(t, seed);
  await cluster.startAll();
  await cluster.put("k", "old");
  await cluster.run(2_100);
  const leader = await cluster.untilLeader();
  const [a, b] = cluster.followers();
  return { cluster, start, leader, a, b };
}

function replaceWithCopy(node: ClusterNode, image = node.image()): void {
  node.putBack(image);
  node.disk.birth = "copy";
}

test("bootstrap: the third host starts minutes later → the others say so, and then create the cluster", async (t) => {
  const { cluster, start } = hostsOf(t, 1);
  const [a, b, late] = cluster.nodes;
  await start(a, b);
  await cluster.run(120_000);
  assert.equal(cluster.leader(), undefined);
  assert.match(cluster.trace.last(200), /creates no cluster until \S*m3/);
  await prove(observe(cluster), "bootstrap-pending", {
    says: /start every member/,
    remedy: () => start(late),
  });
  await cluster.put("k", "v");
});

test("bootstrap: two of three hosts boot without their volumes → no empty cluster, and the data returns with them", async (t) => {
  const { cluster, start, leader, a, b } = await clusterOf(t, 2);
  for (const node of cluster.nodes) node.crash();
  const volumes = [a, b].map((node) => ({ node, image: node.image() }));
  for (const { node } of volumes) node.wipe();
  await start(a, b);
  await cluster.run(10_000);
  assert.equal(cluster.leader(), undefined);
  await start(leader);
  await cluster.run(10_000);
  assert.equal(cluster.leader(), undefined);
  for (const { node, image } of volumes) node.putBack(image);
  await start(a, b);
  await cluster.put("other", "v");
  await cluster.untilApplied();
  for (const node of cluster.nodes) assert.equal(cluster.read(node, "k"), "old");
});

test("power cut: one member is down for good → the two others serve", async (t) => {
  const { cluster, start, a, b } = await clusterOf(t, 3);
  for (const node of cluster.nodes) node.crash();
  await start(a, b);
  await cluster.put("k", "new");
});

test("copied directory: it is old, and the informed peer is down → no leader until that peer returns, and no write is lost", async (t) => {
  const { cluster, start, leader, a, b } = await clusterOf(t, 4);
  const image = a.image();
  b.crash();
  await cluster.put("k", "new");
  await cluster.run(2_100);
  leader.crash();
  replaceWithCopy(a, image);
  await start(a, b);
  await cluster.run(15_000);
  assert.equal(cluster.leader(), undefined);
  await start(leader);
  await cluster.until(() => cluster.read(b, "k") === "new", "the acknowledged write");
});

test("copied directory: moved to a new disk while a member is down → waits, until the file is deleted", async (t) => {
  const { cluster, start, leader, a } = await clusterOf(t, 5);
  await prove(observe(cluster), "data-directory-copied", {
    cause() {
      leader.crash();
      a.crash();
      replaceWithCopy(a);
      return start(a);
    },
    says: /delete \S+\/member\/birth and restart/,
    async remedy() {
      a.crash();
      await cluster.settled(a.disk.remove(pathsOf(DATA).birth));
      await start(a);
      await cluster.put("k", "new");
      await start(leader);
    },
  });
});

test("copied directory: all members move at once → they serve, and later survive a power cut with one down", async (t) => {
  const { cluster, start, a, b } = await clusterOf(t, 6);
  for (const node of cluster.nodes) node.crash();
  for (const node of cluster.nodes) replaceWithCopy(node);
  await cluster.startAll();
  await cluster.put("k", "new");
  await cluster.run(3_000);
  for (const node of cluster.nodes) node.crash();
  await start(a, b);
  await cluster.put("k", "newer");
});
