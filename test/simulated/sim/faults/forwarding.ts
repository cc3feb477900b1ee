/** Faults that make a member forward its clients' calls, and faults that hit it while it does. */
import type { ClusterNode } from "../../cluster/node.ts";
import { bothWays } from "./links.ts";
import { crash, down, pause } from "./machines.ts";
import { anyNode, type FaultRun, leaderOrAny, othersOf } from "./run.ts";

/** Longest downtime of a member that is killed to break its connections. */
const RESTART_MAX_MS = 100;
/** Share of deliveries at which a connection is reset. */
const RESET_RATE = 0.15;

export const forwarding = {
  hungDisk: (run: FaultRun) => hangDisk(run, anyNode(run)),

  cutLeaderLink: (run: FaultRun) => {
    const leader = leaderOrAny(run);
    const others = othersOf(run, leader);
    if (others.length > 0) run.links.cut(run, bothWays([leader.host], [run.prng.pick(others)]));
  },

  /** The member that serves another's clients fails too, or the link between the two does. */
  breakForwarding: (run: FaultRun) => {
    const { cluster, prng, links, lengthMs } = run;
    const pairs = cluster.live.flatMap((from) =>
      cluster.live
        .filter(({ id }) => id === from.running.peerCalls.forwardsTo)
        .map((to) => ({ from, to })),
    );
    if (pairs.length === 0) return;
    const { from, to } = prng.pick(pairs);
    cluster.note(`the fault hits ${to.host}, which serves the clients of ${from.host}`);
    run.done.forwardingsBroken += 1;
    if (prng.chance(0.4)) return resetConnections(run, from);
    const loseResponses = (): void => {
      const restart = (): void => down(run, [to], prng.below(RESTART_MAX_MS), crash);
      run.later(lengthMs, restart);
      links.cut(run, [[to.host, from.host]]);
    };
    prng.pick([
      () => down(run, [to], lengthMs, crash),
      () => pause(run, to),
      () => hangDisk(run, to),
      () => links.cut(run, bothWays([from.host], [to.host])),
      () => links.cut(run, [[from.host, to.host]]),
      loseResponses,
    ])();
  },
} as const;

/** Raft's messages still pass, so a write is applied although its response is lost. */
function resetConnections(
  { cluster, prng, later, lengthMs }: FaultRun,
  { host }: ClusterNode,
): void {
  const { resets } = cluster.network;
  resets.set(host, () => prng.chance(RESET_RATE));
  later(lengthMs, () => resets.delete(host));
}

function hangDisk({ cluster, later, lengthMs }: FaultRun, node: ClusterNode): void {
  cluster.note(`${node.host} disk: hangs`);
  node.hangDisk(lengthMs);
  later(lengthMs, () => cluster.note(`${node.host} disk: the hang is over`));
}
