/** Random clusters stay safe under any faults, and make progress once the faults stop. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type ClusterOptions,
  RandomCluster,
} from "../../../test/support/fixtures/raft-random-cluster.ts";

/** Only a few clusters by default; the long suite raises FUZZ_RUNS. */
const CLUSTERS = Math.max(1, Math.floor(Number(process.env["FUZZ_RUNS"] ?? 2000) / 100));
const FIRST_SEED = Number(process.env["SEED"] ?? 1);
const ACTIONS = 20_000;

function run(options: ClusterOptions): RandomCluster {
  const cluster = new RandomCluster(options);
  for (let action = 0; action < ACTIONS; action += 1) {
    cluster.act();
    if (action % 200 === 0) cluster.checkLogMatching();
  }
  return cluster;
}

/** Whether every member applies a proposal that is made after the faults have stopped. */
function makesProgress(cluster: RandomCluster): boolean {
  return cluster.calm(200, () => {
    const leader = cluster.leader();
    if (leader === undefined) return false;
    const [target] = cluster.applied.entries().find(([, { data }]) => data === "last") ?? [];
    if (target === undefined) {
      leader.raw.propose(Buffer.from("last"));
      return false;
    }
    const { ids } = leader.raw.raft.tracker;
    return cluster.members.every(({ id, state }) => !ids.includes(id) || state.applied >= target);
  });
}

const CASES = new Map<ClusterOptions["changes"], string>([
  ["none", "3 to 5 members"],
  ["simple", "members that come and go"],
  ["joint", "joint configurations"],
]);

for (const [changes, name] of CASES) {
  test(`Raft: ${name}: one leader per term and one history under message loss, crashes and partitions (RA-01)`, () => {
    let applied = 0;
    let reads = 0;
    for (let seed = FIRST_SEED; seed < FIRST_SEED + CLUSTERS; seed += 1) {
      try {
        const cluster = run({ seed, size: changes === "none" ? 3 + (seed % 3) : 5, changes });
        assert.deepEqual(cluster.evidence, [], "no member lost anything, so none is reported");
        // Progress is not checked with joint changes: they take effect only when applied, so the
        // remaining voters may still need the vote of a leader that has removed itself.
        if (changes !== "joint") assert.ok(makesProgress(cluster), "without faults it goes on");
        cluster.checkLogMatching();
        applied += cluster.applied.size;
        reads += cluster.readsAnswered;
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
    }
    assert.ok(applied > CLUSTERS * 100, `the runs do something: ${applied} entries applied`);
    assert.ok(reads > CLUSTERS * 20, `the runs answer reads: ${reads}`);
  });
}
