/** The clients of a simulated site. They write and renew a lease, only through its hosts. */
import { type SimulatedCluster, isAnswer } from "../cluster/harness.ts";
import type { ClusterNode } from "../cluster/node.ts";
import type { SimulatedHost } from "./sim-host.ts";

const RETRY_MS = 25;
const RENEW_MS = 1_000;

export interface Write {
  readonly key: string;
  readonly revision: number;
  readonly atMs: number;
}

export class SiteClients {
  readonly acknowledged: Write[] = [];
  /** The longest time that a client needed for one write, with its retries. */
  pauseMs = 0;
  readonly #cluster: SimulatedCluster;
  readonly #hosts: readonly SimulatedHost[];
  #writes = 0;
  #isStopped = false;

  constructor(cluster: SimulatedCluster, hosts: readonly SimulatedHost[]) {
    this.#cluster = cluster;
    this.#hosts = hosts;
  }

  /** One writer begins at each host. Resolves once they have stopped. */
  async run(lease: bigint, restMs: number): Promise<void> {
    const writers = this.#hosts.map((_, at) => this.#client(at, restMs, (node) => this.#put(node)));
    const renewer = this.#client(0, RENEW_MS, (node) =>
      this.#cluster.ask(node, (member, waiter) => member.leases.keepAlive(lease, waiter)),
    );
    await Promise.all([...writers, renewer]);
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #put(node: ClusterNode): Promise<void> {
    const cluster = this.#cluster;
    this.#writes += 1;
    const key = `${node.host}/${this.#writes}`;
    const revision = await cluster.putOn(node, key, key);
    this.acknowledged.push({ key, revision, atMs: cluster.nowMs });
  }

  /** Repeats `call` at one host until it fails there, and then moves on to the next. */
  async #client(
    first: number,
    restMs: number,
    call: (node: ClusterNode) => Promise<unknown>,
  ): Promise<void> {
    const cluster = this.#cluster;
    let sinceMs = cluster.nowMs;
    for (let at = first; !this.#isStopped;) {
      const { node } = this.#hosts[at % this.#hosts.length] as SimulatedHost;
      const isDone = serves(node) && (await this.#succeeds(node, call));
      this.pauseMs = Math.max(this.pauseMs, cluster.nowMs - sinceMs);
      await cluster.network.sleep(isDone ? restMs : RETRY_MS);
      if (isDone) sinceMs = cluster.nowMs;
      else at += 1;
    }
  }

  async #succeeds(node: ClusterNode, call: (node: ClusterNode) => Promise<unknown>) {
    const sinceMs = this.#cluster.nowMs;
    try {
      await call(node);
      return true;
    } catch (error) {
      if (!isAnswer(error)) throw error;
      const ms = Math.round(this.#cluster.nowMs - sinceMs);
      this.#cluster.note(`${node.host} warn: a call failed after ${ms} ms: ${String(error)}`);
      return false;
    }
  }
}

function serves({ member }: ClusterNode): boolean {
  return (
    member !== undefined &&
    (member.isLearner ? member.replica.isServing : !member.replica.isCatchingUp)
  );
}
