import assert from "node:assert/strict";
import { test } from "node:test";
import { IS_LONG } from "../../support/harness/long-suite.ts";
import { Workload } from "./clients.ts";
import { SimulatedCluster, type ClusterOptions } from "./harness.ts";
import { type ClusterNode, STORAGE_FILE, STORE } from "./node.ts";

/** The long suite uses finer time steps. */
const STEP = IS_LONG ? 1 : 4;
const SMALL = { snapshotCount: 20, snapshotCatchUpEntries: 10 };

/** A cluster in which one member is so far behind that the log no longer has what it needs. */
async function lagging(
  options: Partial<ClusterOptions> & { seed: number },
): Promise<{ cluster: SimulatedCluster; late: ClusterNode; workload: Workload }> {
  const cluster = await SimulatedCluster.start({ size: 3, settings: SMALL, ...options });
  await cluster.untilLeader();
  const [late] = cluster.followers();
  assert.ok(late !== undefined);
  late.crash();
  const workload = new Workload(cluster);
  for (let number = 0; number < 120; number += 1) {
    const node = cluster.live[number % 2] as ClusterNode;
    await cluster.settled(workload.write(node, `k${number % 30}`, `${number}`.repeat(40)));
    if (number % 20 === 0) await cluster.run(1_000);
  }
  await cluster.run(5_000);
  return { cluster, late, workload };
}

async function allWell(cluster: SimulatedCluster, workload: Workload): Promise<void> {
  await cluster.untilApplied();
  assert.ok(cluster.snapshotsDelivered > 0, "the log alone did not do");
  workload.check();
  await cluster.sameHash();
  await cluster.close();
}

test("snapshot: a follower far behind → receives one and catches up (RA-05)", async () => {
  const { cluster, late, workload } = await lagging({ seed: 71 });
  await cluster.settled(late.start());
  await cluster.untilApplied();
  // The snapshot's contents must survive a crash.
  late.crash();
  await cluster.settled(late.start());
  await allWell(cluster, workload);
});

test("snapshot: the connection breaks repeatedly → the transfer still completes", async () => {
  for (const atByte of [0, 1, 9_000, 20_000, 30_000]) {
    const { cluster, late, workload } = await lagging({ seed: 72 });
    cluster.network.breakNextSnapshot(atByte);
    await cluster.settled(late.start());
    await cluster.run(20);
    cluster.network.breakNextSnapshot(atByte + 5_000);
    await allWell(cluster, workload);
  }
});

test("snapshot: the follower crashes at any point of the transfer → it reaches the same state", async () => {
  for (let delayMs = 1; delayMs < 100; delayMs += 3 * STEP) {
    const { cluster, late, workload } = await lagging({ seed: 73, diskDelayMaxMs: 1 });
    await cluster.settled(late.start());
    await cluster.run(delayMs);
    late.crash();
    await cluster.settled(late.start());
    await allWell(cluster, workload);
  }
});

test("snapshot: the leader crashes during the transfer → the next leader sends its own snapshot", async () => {
  for (let delayMs = 2; delayMs < 40; delayMs += 3 * STEP) {
    const { cluster, late, workload } = await lagging({ seed: 74, diskDelayMaxMs: 1 });
    const leader = await cluster.untilLeader();
    await cluster.settled(late.start());
    await cluster.run(delayMs);
    leader.crash();
    await cluster.run(3_000);
    await cluster.settled(leader.start());
    await allWell(cluster, workload);
  }
});

test("snapshot: leadership moves during the transfer → the follower installs one complete snapshot", async () => {
  for (let delayMs = 5; delayMs < 300; delayMs += 20 * STEP) {
    const { cluster, late, workload } = await lagging({ seed: 77, diskDelayMaxMs: 3 });
    const leader = await cluster.untilLeader();
    for (const node of cluster.live) {
      cluster.network.setConditions(node.host, late.host, { delayMinMs: 5, delayMaxMs: 25 });
    }
    await cluster.settled(late.start());
    await cluster.run(delayMs);
    const other = cluster.live.find((node) => node !== leader && node !== late);
    if (other !== undefined) {
      const move = cluster.ask<void>(leader, (member, waiter) =>
        member.cluster.moveLeader(other.id, waiter),
      );
      await cluster.settled(move.catch(() => undefined));
    }
    await cluster.settled(workload.write(await cluster.untilLeader(), "k1", "while it travels"));
    await cluster.run(cluster.prng.below(200));
    late.crash();
    await cluster.settled(late.start());
    await allWell(cluster, workload);
  }
});

test("snapshot: a second one arrives while the first is being installed → it is refused", async () => {
  const { cluster, late, workload } = await lagging({ seed: 78 });
  await cluster.settled(late.start());
  const { snapshots } = late.running.core;
  const receive = snapshots.receive.bind(snapshots);
  const install = snapshots.install.bind(snapshots);
  let sendAgain;
  let outcome;
  snapshots.receive = async (arrival, loop) => {
    const chunks = await Array.fromAsync(arrival.chunks, (chunk) => Buffer.from(chunk));
    async function* replay() {
      yield* chunks;
    }
    sendAgain = () =>
      receive({ ...arrival, chunks: replay(), checksum: () => arrival.checksum() }, loop);
    await sendAgain();
  };
  // Raft has accepted the first snapshot, whose store waits in the directory for incoming stores.
  snapshots.install = async (snapshot, loop) => {
    await late.process.sleep(10);
    outcome ??= await sendAgain().then(() => "accepted", String);
    await install(snapshot, loop);
  };
  await allWell(cluster, workload);
  assert.match(outcome, /another snapshot is being installed/);
});

for (const when of ["before", "during"]) {
  test(`snapshot: a defragmentation begins ${when} the replacement of the store → the new store survives a restart`, async () => {
    const { cluster, late, workload } = await lagging({ seed: 79 });
    await cluster.settled(late.start());
    const { snapshots, state } = late.running.core;
    const old = state.current;
    const path = `${STORE}/${STORAGE_FILE}`;
    const oldFile = await cluster.settled(late.disk.readFile(path));
    // Like the real backend, this one takes a while, and then puts its copy at the store's path.
    old.backend.defragment = async () => {
      await late.process.sleep(2_000);
      await late.disk.remove(path);
      const file = await late.disk.open(path, "create");
      await file.writeDurable(oldFile, 0);
      await file.close();
      await late.disk.syncDirectory(STORE);
    };
    let defragmented: Promise<void> | undefined;
    const install = snapshots.install.bind(snapshots);
    snapshots.install = (snapshot, loop) => {
      if (when === "before") defragmented = late.running.maintenance.defragment();
      return install(snapshot, loop);
    };
    const retire = old.retire.bind(old);
    old.retire = async () => {
      await retire();
      if (when === "during") defragmented = late.running.maintenance.defragment();
    };
    await cluster.untilApplied();
    assert.ok(defragmented !== undefined);
    await cluster.settled(defragmented);
    await cluster.run(5_000);
    const { index } = state.current.backend.durable;
    late.crash();
    await cluster.settled(late.start());
    assert.ok(
      late.running.core.state.current.backend.applied.index >= index,
      "the old store is back",
    );
    await allWell(cluster, workload);
  });
}

test("snapshot: leadership moves again and again → a follower with a slow disk catches up", async () => {
  const { cluster, late, workload } = await lagging({ seed: 78 });
  await cluster.settled(late.start());
  late.diskDelayMaxMs = 400;
  // Each new leader sends its own snapshot, at a later index.
  for (let round = 0; round < 12; round += 1) {
    const leader = await cluster.untilLeader();
    const other = cluster.live.find((node) => node !== leader && node !== late) as ClusterNode;
    for (let number = 0; number < 40; number += 1) {
      await cluster.settled(workload.write(leader, `k${number % 30}`, `${round} ${number}`));
    }
    await cluster.run(1_000);
    await cluster.settled(
      cluster.ask<void>(leader, (member, waiter) => member.cluster.moveLeader(other.id, waiter)),
    );
  }
  late.diskDelayMaxMs = 0;
  await allWell(cluster, workload);
});

test("snapshot: writes continue during the transfer → none is lost or applied twice", async () => {
  const { cluster, late, workload } = await lagging({ seed: 75 });
  cluster.network.setConditions("m1", "m2", { delayMinMs: 5, delayMaxMs: 15 });
  cluster.network.setConditions("m1", "m3", { delayMinMs: 5, delayMaxMs: 15 });
  cluster.network.setConditions("m2", "m3", { delayMinMs: 5, delayMaxMs: 15 });
  workload.start(3, { keys: 5, restMaxMs: 20, prng: cluster.prng });
  await cluster.settled(late.start());
  await cluster.run(3_000);
  await workload.finish();
  await allWell(cluster, workload);
});

// Regression: a member receiving 1 GB warned every 7 s that it could not publish its attributes.
test("snapshot: the transfer outlasts the request timeout → the receiver logs no warning", async (t) => {
  const { cluster, late, workload } = await lagging({ seed: 78 });
  await cluster.settled(late.start());
  const note = t.mock.method(cluster, "note");
  const { snapshots } = late.running.core;
  const receive = snapshots.receive.bind(snapshots);
  async function* slowly(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    await new Promise<void>((resolve) => void cluster.time.after(20_000, resolve));
    yield* chunks;
  }
  snapshots.receive = (arrival, loop) =>
    receive(
      { ...arrival, chunks: slowly(arrival.chunks), checksum: () => arrival.checksum() },
      loop,
    );
  await cluster.run(25_000);
  const lines = note.mock.calls.map((call) => call.arguments[0]).join("\n");
  assert.doesNotMatch(lines, new RegExp(`${late.host} warn`));
  assert.match(lines, /published local member/);
  assert.equal(snapshots.isArriving, false);
  await allWell(cluster, workload);
});

test("membership: known right after a restart, before any entry is applied", async () => {
  const cluster = await SimulatedCluster.start({ seed: 76, size: 3, settings: SMALL });
  for (let number = 0; number < 60; number += 1) await cluster.put("k", String(number));
  await cluster.run(2_000);
  for (const node of cluster.nodes) node.crash();
  for (const node of cluster.nodes) {
    cluster.network.partition(cluster.nodes.map(({ host }) => [host]));
    await cluster.settled(node.start());
    assert.equal(node.running.members().length, 3);
    assert.equal(node.running.isLearner, false);
  }
  await cluster.run(5_000);
  assert.equal(cluster.leader(), undefined, "nobody leads alone");
  cluster.network.heal();
  await cluster.untilApplied();
  await cluster.sameHash();
  await cluster.close();
});
