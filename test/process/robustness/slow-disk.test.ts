/**
 * A member's disk stalls under load. Its file system is frozen in bursts, so writes and fsyncs hang
 * while the process and its network keep running. This models short hangs, not low IOPS.
 */
import { test } from "node:test";
import { FrozenDisk } from "../../support/harness/frozen-disk.ts";
import { poll } from "../../support/harness/process.ts";
import { RUNS, SEED, runScenario } from "./scenario.ts";

const skip = FrozenDisk.missing();
const times = `${RUNS} times under load (seed ${SEED})`;
const STALLS = 8;
const STALL_MS = 300;
const PAUSE_MS = 100;

test(`slow disk: a member's disk hangs ${STALLS} times for ${STALL_MS} ms, ${times} → ` +
  "writes go on, nothing acknowledged is lost", { skip }, async (t) => {
  // The disk that hangs belongs to m1, which leads in even runs and follows in odd ones.
  const disk = FrozenDisk.make();
  const directoryOf = (name: string): string => `${disk.path}/${name}`;
  const options = { directoryOf: (name: string) => (name === "m1" ? directoryOf(name) : "") };
  try {
    await runScenario(t, options, async ({ cluster, load }, run) => {
      const slow = cluster.member(0);
      const wanted = run % 2 === 0 ? slow : cluster.member(1);
      await poll("leadership moves", async () => {
        if ((await cluster.leader()) === wanted) return true;
        await cluster.moveLeader(wanted).catch(() => {});
        return false;
      });
      await load.acknowledged(50);
      await disk.stall(STALLS, STALL_MS, PAUSE_MS);
      await load.acknowledged(50);
    });
  } finally {
    disk.remove();
  }
});
