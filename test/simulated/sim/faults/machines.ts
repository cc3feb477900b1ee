/** Machine faults: power failures, and processes that are killed or paused. */
import type { ClusterNode } from "../../cluster/node.ts";
import { anyNode, type FaultRun, leaderOrAny } from "./run.ts";

/** Longest downtime of a `blink`, which is a very short power failure. */
const BLINK_MAX_MS = 30;
/** A crash during disk I/O interrupts a random call among this many upcoming disk calls. */
const CALLS_MAX = 24;

export function down(
  { hosts, later }: FaultRun,
  nodes: readonly ClusterNode[],
  lengthMs: number,
  end: (node: ClusterNode) => void,
): void {
  const running = nodes.filter(({ isRunning }) => isRunning);
  for (const node of running) end(node);
  later(lengthMs, () => hosts.restart(running));
}

export function crash(node: ClusterNode): void {
  node.crash();
}

export const machines = {
  crash: (run: FaultRun) => down(run, [anyNode(run)], run.lengthMs, crash),
  crashLeader: (run: FaultRun) => down(run, [leaderOrAny(run)], run.lengthMs, crash),
  blink: (run: FaultRun) => down(run, [anyNode(run)], run.prng.below(BLINK_MAX_MS), crash),
  kill: (run: FaultRun) => down(run, [anyNode(run)], run.lengthMs, (node) => node.kill()),
  crashAll: (run: FaultRun) => down(run, run.cluster.nodes, run.lengthMs, crash),

  /** The power fails inside a write, a sync, a truncation or a rename. */
  crashInWrite: (run: FaultRun) => {
    const node = anyNode(run);
    node.disk.interruptNext(run.prng.below(CALLS_MAX), () => {
      run.cluster.note(`${node.host} loses its power in a call of its disk`);
      node.crash();
      run.later(run.prng.below(BLINK_MAX_MS), () => run.hosts.restart([node]));
    });
    run.later(run.lengthMs, () => node.disk.cancelInterruption());
  },

  pause: (run: FaultRun) => pause(run, anyNode(run)),
  pauseLeader: (run: FaultRun) => pause(run, leaderOrAny(run)),

  /** Crashes the leader, delays messages between candidates, and crashes voters as they vote. */
  electionStorm: (run: FaultRun) => {
    const { cluster, prng, lengthMs } = run;
    const delayMaxMs = prng.below(cluster.settings.electionTimeoutMs);
    const hosts = cluster.nodes.map(({ host }) => host);
    const pairs = hosts.flatMap((one, at) => hosts.slice(at + 1).map((other) => [one, other]));
    run.links.disturb(run, pairs as [string, string][], { delayMaxMs });
    cluster.onVote = (host) => {
      const voter = cluster.nodes.find((node) => node.host === host);
      if (voter === undefined || prng.chance(0.3)) return;
      // Crash in a later event, when the vote has been sent.
      run.later(0, () => down(run, [voter], prng.below(BLINK_MAX_MS), crash));
    };
    const leader = cluster.leader();
    if (leader !== undefined) down(run, [leader], lengthMs, crash);
    run.later(lengthMs, () => {
      cluster.onVote = undefined;
    });
  },
} as const;

export function pause(run: FaultRun, { process }: ClusterNode): void {
  process.pause();
  run.later(run.lengthMs, () => process.resume());
}
