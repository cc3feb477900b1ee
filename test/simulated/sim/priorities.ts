/** An operator who changes leader priorities during a run, and checks who leads at its end. */
import type { Prng } from "#base";
import { isAnswer, type SimulatedCluster } from "../cluster/harness.ts";
import type { ClusterNode } from "../cluster/node.ts";
import { CheckFailed } from "./outcome.ts";

const PRIORITIES = [0, 1, 1, 2, 5];
const REST_MAX_MS = 8_000;

export class PriorityOperator {
  readonly #cluster: SimulatedCluster;
  readonly #prng: Prng;
  #isStopped = false;

  /** Gives each host its --leader-priority, so create it before they start. */
  constructor(cluster: SimulatedCluster, prng: Prng) {
    this.#cluster = cluster;
    this.#prng = prng;
    for (const node of cluster.nodes) node.leaderPriority = prng.pick(PRIORITIES);
  }

  start(): void {
    this.#cluster.time.after(this.#prng.below(REST_MAX_MS), () => {
      if (this.#isStopped) return;
      if (this.#cluster.live.length > 0) this.#change();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** In a healed cluster: throws unless the sound voter with the highest priority gets to lead. */
  async check(): Promise<void> {
    const cluster = this.#cluster;
    const isBest = (): boolean => {
      const leader = cluster.leader();
      return leader !== undefined && !cluster.live.some((node) => outranks(node, leader));
    };
    await cluster.retried((node) => node.whileRunning(node.running.priorities.release()));
    await cluster.until(isBest, "the highest priority to lead").catch((error: Error) => {
      throw new CheckFailed("leader priority", error.message);
    });
    // A later transfer would extend the leases, whose expiry the other checks wait for.
    cluster.leader()?.running.priorities.hold();
  }

  #change(): void {
    const prng = this.#prng;
    const { live } = this.#cluster;
    const { priorities } = prng.pick(live).running;
    if (prng.chance(0.2)) return priorities.hold();
    const target = prng.pick(live);
    const priority = prng.chance(0.2) ? undefined : prng.pick(PRIORITIES);
    this.#cluster.note(`priority of ${target.host}: ${priority}`);
    // The check holds whichever priorities are in force, so a refusal does not matter.
    priorities.set(target.id, priority).catch((error: unknown) => {
      if (!isAnswer(error)) throw error;
    });
  }
}

function outranks({ id, running }: ClusterNode, leader: ClusterNode): boolean {
  const { core, priorities } = leader.running;
  const hasAlarm = leader.running
    .alarms()
    .some(({ memberId }) => memberId === id || memberId === 0n);
  if (hasAlarm || running.isQuarantined || !core.cluster.voters.includes(id)) return false;
  return priorities.of(id) > priorities.of(leader.id);
}
