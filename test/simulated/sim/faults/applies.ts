/**
 * Faults in which one member applies an entry wrongly: skipped, with a wrong value, or twice.
 *
 * The divergence must be detectable. Suppose the leader diverges, the only member that has applied
 * as much is cut off before it reports its digest, and the third needs a snapshot. Then no member
 * sees a mismatch, and the wrong state has a majority (docs/internals/testing.md). That takes two
 * faults at once, so no other fault begins until the next heartbeats have been answered.
 */
import type { Mistake } from "../../cluster/mistakes.ts";
import { anyNode, type FaultRun, leaderOrAny } from "./run.ts";

/** Heartbeat intervals for which other faults are held back. One heartbeat may be late. */
const COMPARED_HEARTBEATS = 3;

/** Misapplies the next entry that changes keys, if one arrives before the fault ends. */
function goWrong(run: FaultRun, mistake: Mistake): void {
  const { hosts, prng, lengthMs, later } = run;
  const node = prng.chance(0.5) ? leaderOrAny(run) : anyNode(run);
  if (node.member === undefined || !hosts.mayMislead(node)) return;
  const callOff = node.misapply(mistake);
  const { settings, roundTripMaxMs } = run.cluster;
  node.onStrike(() => run.hold(COMPARED_HEARTBEATS * settings.heartbeatMs + 2 * roundTripMaxMs));
  const { process } = node;
  later(lengthMs, () => {
    if (node.process === process && node.isArmed) callOff();
  });
}

export const applies = {
  leftOut: (run: FaultRun) => goWrong(run, "leftOut"),
  wrongValue: (run: FaultRun) => goWrong(run, "wrongValue"),
  twice: (run: FaultRun) => goWrong(run, "twice"),
} as const;
