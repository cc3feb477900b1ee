/** The context that is passed to a fault when it is injected. */
import type { Prng } from "#base";
import type { SimulatedCluster } from "../../cluster/harness.ts";
import type { ClusterNode } from "../../cluster/node.ts";
import type { Done } from "../observations.ts";
import type { Hosts } from "./hosts.ts";
import type { Links } from "./links.ts";

export interface FaultRun {
  readonly cluster: SimulatedCluster;
  /** Private to this fault, so that its choices do not depend on other faults. */
  readonly prng: Prng;
  readonly lengthMs: number;
  readonly hosts: Hosts;
  readonly links: Links;
  readonly done: Done;
  /** Records that history up to this revision may be compacted. */
  mayCompact(revision: number): void;
  /** No other fault is active, and all hosts are up. */
  isCalm(): boolean;
  /** Holds back other faults for `ms`. */
  hold(ms: number): void;
  /** Schedules a step of the fault. The run does not end before that step. */
  later(ms: number, run: () => void): void;
}

/** Begins a fault, and schedules its end with `later`. */
export type Inject = (run: FaultRun) => void;

export function anyNode({ cluster, prng }: FaultRun): ClusterNode {
  return prng.pick(cluster.nodes);
}

/** The leader; any member while there is none. */
export function leaderOrAny(run: FaultRun): ClusterNode {
  return run.cluster.leader() ?? anyNode(run);
}

export function othersOf({ cluster }: FaultRun, node: ClusterNode): string[] {
  return cluster.nodes.filter((other) => other !== node).map(({ host }) => host);
}
