/** A member whose log is damaged or missing rejoins under a new ID, and no write is lost. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { test } from "node:test";
import { Workload } from "./clients.ts";
import { keepDataOf } from "./disaster.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

const WAL = "/data/member.etcd/member/wal";

async function logFiles({ disk }: ClusterNode): Promise<string[]> {
  const names = (await disk.list(WAL)).filter((name) => name.endsWith(".wal"));
  return names.map((name) => `${WAL}/${name}`);
}

const LOSSES: Readonly<Record<string, (node: ClusterNode) => Promise<void>>> = {
  "a byte is flipped in the middle of it": async (node) => {
    const [path] = await logFiles(node);
    assert.ok(path !== undefined);
    const bytes = await node.disk.readFile(path);
    const file = await node.disk.open(path, "write");
    await file.writeDurable(Buffer.from([(bytes[400] as number) ^ 1]), 400);
    await file.close();
  },
  "it is gone": async (node) => {
    for (const path of await logFiles(node)) await node.disk.remove(path);
    await node.disk.syncDirectory(WAL);
  },
};

/** Disables disk latency during `work`: delays need the timers of a running process. */
async function whileDown(node: ClusterNode, work: (node: ClusterNode) => Promise<void>) {
  const { diskDelayMaxMs } = node;
  node.diskDelayMaxMs = 0;
  await work(node);
  node.diskDelayMaxMs = diskDelayMaxMs;
}

/** Whether the leader lists the node as a voter among three members. */
function isVoter(cluster: SimulatedCluster, { member }: ClusterNode): boolean {
  const rows = cluster.leader()?.running.members() ?? [];
  return rows.length === 3 && rows.some(({ id, isLearner }) => id === member?.id && !isLearner);
}

for (const [name, lose] of Object.entries(LOSSES)) {
  test(`lost log: ${name} → the member replaces itself and catches up fully`, async () => {
    const cluster = await SimulatedCluster.start({ seed: 910, size: 3 });
    const workload = new Workload(cluster);
    await cluster.untilLeader();
    const write = async (count: number): Promise<void> => {
      for (let number = 0; number < count; number += 1) {
        const node = cluster.live[number % cluster.live.length] as ClusterNode;
        await cluster.settled(workload.write(node, `k${number % 5}`, String(number)));
      }
    };
    await write(40);
    // The member list is saved to peers.json shortly after it changes.
    await cluster.run(1_000);
    const victim = cluster.followers()[0] as ClusterNode;
    const before = victim.id;
    victim.crash();
    // Tell the harness to expect a report of lost acknowledged entries.
    victim.wasRolledBack = true;
    await write(20);
    await whileDown(victim, lose);
    await cluster.settled(victim.start());
    await cluster.until(
      () => isVoter(cluster, victim) && victim.id !== before,
      "the member to come back",
    );
    await write(20);
    await cluster.untilApplied();
    const isCalm = (): boolean =>
      cluster.live.every(({ running }) => running.alarms().length === 0);
    await cluster.until(isCalm, "the alarm to be taken back");
    workload.check();
    await cluster.sameHash();
    await cluster.close();
  });
}

/** Regression: the store was moved before the WAL segments that needed it, so starts failed. */
test("lost log: the process is killed after any segment while the log is set aside → the next start completes the recovery", async () => {
  const settings = { logSegmentBytes: 3_000 };
  for (let killedAt = 1, isOver = false; !isOver; killedAt += 1) {
    const cluster = await SimulatedCluster.start({ seed: 915, size: 3, settings });
    const leader = await cluster.untilLeader();
    for (let at = 0; at < 15; at += 1) {
      await cluster.settled(cluster.putOn(leader, `k${at}`, "v".repeat(500)));
    }
    await cluster.run(1_000);
    const victim = cluster.followers()[0] as ClusterNode;
    const before = victim.id;
    victim.crash();
    victim.wasRolledBack = true;
    const [path] = await cluster.settled(logFiles(victim));
    victim.disk.flip(path as string, 400, 0);
    let renamed = 0;
    victim.disk.onCall = (operation, from) => {
      if (operation === "rename" && from.endsWith(".wal")) renamed += 1;
      if (renamed === killedAt) victim.kill();
    };
    await cluster.settled(victim.start()).catch(() => undefined);
    isOver = victim.isRunning;
    victim.disk.onCall = undefined;
    if (!isOver) await cluster.settled(victim.start());
    await cluster.until(() => isVoter(cluster, victim) && victim.id !== before, "it to come back");
    await cluster.close();
  }
});

test("lost log: the WAL volume is missing on all members → none starts, and their stores stay", async () => {
  const cluster = await SimulatedCluster.start({ seed: 912, size: 3 });
  await cluster.put("k", "v");
  await cluster.run(1_000);
  for (const node of cluster.nodes) node.crash();
  for (const node of cluster.nodes) {
    node.diskDelayMaxMs = 0;
    await node.disk.remove(WAL);
    await assert.rejects(cluster.settled(node.start()), /there is no WAL .* nothing was changed/);
    const stores = (await node.disk.list(dirname(WAL))).filter((name) => name.startsWith("store"));
    assert.deepEqual(stores, ["store"]);
  }
  cluster.abandon();
});

test("lost log: a sole member → refuses to start, and names the WAL", async () => {
  const cluster = await SimulatedCluster.start({ seed: 911, size: 1 });
  const node = await cluster.untilLeader();
  await cluster.put("k", "v");
  await cluster.run(1_000);
  node.crash();
  const flip = LOSSES["a byte is flipped in the middle of it"] as (
    one: ClusterNode,
  ) => Promise<void>;
  await whileDown(node, flip);
  await assert.rejects(cluster.settled(node.start()), /wal/);
  cluster.abandon();
});

// Regression: the member set aside the store that it was meant to keep, and began an empty cluster.
for (const isStartedBefore of [false, true]) {
  const when = isStartedBefore ? "after a start that set it aside" : "at once";
  test(`lost log: the member is forced to go on alone, ${when} → it does not start, and says why`, async () => {
    const cluster = await SimulatedCluster.start({ seed: 913, size: 3 });
    await cluster.untilLeader();
    await cluster.put("k", "v");
    await cluster.run(1_000);
    const node = cluster.followers()[0] as ClusterNode;
    for (const each of cluster.nodes) each.kill();
    node.wasRolledBack = true;
    const flip = LOSSES["a byte is flipped in the middle of it"] as (
      one: ClusterNode,
    ) => Promise<void>;
    await whileDown(node, flip);
    if (isStartedBefore) {
      await cluster.settled(node.start());
      node.kill();
    }
    const wanted = isStartedBefore ? /needs data, but the store/ : /\.wal/;
    await assert.rejects(cluster.settled(node.start({ forceNewCluster: true })), wanted);
    // The refused start changed nothing, so the member can still rejoin its peers later.
    if (!isStartedBefore)
      assert.ok(!(await node.disk.list(WAL)).some((name) => /damaged/.test(name)));
    cluster.abandon();
  });
}

// Regression: peers.json was written only once per membership change. If the disk was full at that
// moment, a member that later lost its log did not know which peers to contact.
test("lost log: saving peers.json fails on a full disk → it is retried later", async () => {
  const cluster = await SimulatedCluster.start({ seed: 914, size: 3 });
  const leader = await cluster.untilLeader();
  await cluster.run(1_000);
  const { disk } = leader;
  const listed = async (): Promise<boolean> => {
    const bytes = await cluster.settled(disk.readFile("/data/member.etcd/member/peers.json"));
    return bytes.includes(`"${guest.id.toString(16)}"`);
  };
  let isFull = true;
  disk.onCall = (operation, path) => {
    if (!isFull || operation !== "open" || !path.endsWith("peers.json.tmp")) return;
    throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
  };
  const guest = await cluster.join("guest", { isLearner: true });
  await cluster.run(1_000);
  assert.ok(!(await listed()));
  isFull = false;
  await cluster.run(20_000);
  assert.ok(await listed());
  await cluster.close();
});

test("lost log: three of five are wiped → only the survivor that is ahead may be recovered", async () => {
  for (let seed = 920; seed < 922; seed += 1) {
    const cluster = await SimulatedCluster.start({ seed, size: 5 });
    await cluster.untilLeader();
    await cluster.run(1_000);
    const [behind, ahead] = cluster.followers() as [ClusterNode, ClusterNode];
    await cluster.settled(behind.stop());
    await cluster.put("last", "v");
    await cluster.run(1_000);
    const lost = cluster.nodes.filter((node) => node !== behind && node !== ahead);
    for (const node of lost) {
      node.wipe();
      node.wasRolledBack = true;
      node.listedUrls = cluster.nodes.flatMap((one) => one.peerUrls);
    }
    await cluster.settled(behind.start());
    await cluster.run(3_000);
    assert.equal((await keepDataOf(cluster, [behind])).host, ahead.host, `seed ${seed}`);
    assert.equal(await cluster.settled(cluster.getOn(behind, "last")), "v");
    cluster.abandon();
  }
});
