/** A few seeds for every change; `npm run sim -- --disk-loss --runs 1000` runs more. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { IS_LONG } from "../../support/harness/long-suite.ts";
import { simulateDiskLoss } from "./disk-loss.ts";

const SEEDS = Number(process.env["SIM_SEEDS"] ?? (IS_LONG ? 6 : 2));
const FIRST = Number(process.env["SIM_FIRST"] ?? process.env["SEED"] ?? 1);

/**
 * Seed 105: a new cluster's leader exited when told that the old cluster had removed its ID.
 * Seed 236: a survivor's forwarded write was applied in the new cluster.
 * Seeds 247, 482, 952: the same, when that write was the survivor's first message.
 * Seed 188505539: a member that an operator had moved followed the leader that it had just left.
 * Seed 1109: with strict protection, the side to keep waits for a voter of the other side.
 */
const REGRESSIONS = [105, 236, 247, 482, 952, 1109, 188505539];

for (const seed of [...REGRESSIONS, ...Array.from({ length: SEEDS }, (_, at) => FIRST + at)]) {
  test(`sim: disks are wiped, seed ${seed} → data is discarded only on an operator's command`, async (t) => {
    const { story, failure } = await simulateDiskLoss(seed);
    t.diagnostic(story);
    assert.equal(failure?.message, undefined, `npm run sim -- --disk-loss --seed ${seed} --runs 1`);
  });
}
