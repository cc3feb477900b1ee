/** Network faults: links that are cut or slow, or that lose, duplicate or reorder messages. */
import type { LinkConditions } from "#fakes";
import type { SimulatedCluster } from "../../cluster/harness.ts";
import { anyNode, type FaultRun, leaderOrAny, othersOf } from "./run.ts";

/** [from, to] host names. */
type Direction = readonly [string, string];

/** Tracks overlapping link faults, so that ending one leaves the others in force. */
export class Links {
  readonly #cluster: SimulatedCluster;
  /** How many faults have cut a direction. */
  readonly #cuts = new Map<string, number>();
  #disturbances: { pairs: readonly Direction[]; conditions: Partial<LinkConditions> }[] = [];

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  /** Cuts directions until the fault ends. */
  cut({ later, lengthMs }: FaultRun, directions: readonly Direction[]): () => void {
    const { network } = this.#cluster;
    for (const [from, to] of directions) {
      const name = `${from}>${to}`;
      this.#cuts.set(name, (this.#cuts.get(name) ?? 0) + 1);
      network.cutOneWay(from, to);
    }
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      for (const [from, to] of directions) {
        const name = `${from}>${to}`;
        const left = (this.#cuts.get(name) ?? 1) - 1;
        this.#cuts.set(name, left);
        if (left === 0) network.restoreOneWay(from, to);
      }
    };
    later(lengthMs, end);
    return end;
  }

  /** Changes the conditions of the links between these pairs until the fault ends. */
  disturb(
    { later, lengthMs }: FaultRun,
    pairs: readonly Direction[],
    conditions: Partial<LinkConditions>,
  ): void {
    const disturbance = { pairs, conditions };
    this.#disturbances.push(disturbance);
    for (const [one, other] of pairs) this.#apply(one, other);
    later(lengthMs, () => {
      this.#disturbances = this.#disturbances.filter((known) => known !== disturbance);
      for (const [one, other] of pairs) this.#apply(one, other);
    });
  }

  #apply(one: string, other: string): void {
    const { network } = this.#cluster;
    network.resetConditions(one, other);
    for (const { pairs, conditions } of this.#disturbances) {
      const isMeant = pairs.some(
        ([a, b]) => (a === one && b === other) || (a === other && b === one),
      );
      if (isMeant) network.setConditions(one, other, conditions);
    }
  }
}

export function bothWays(some: readonly string[], rest: readonly string[]): Direction[] {
  return some.flatMap((one) =>
    rest.flatMap((other): Direction[] => [
      [one, other],
      [other, one],
    ]),
  );
}

function disturbOne(run: FaultRun, conditions: Partial<LinkConditions>): void {
  const node = anyNode(run);
  const pairs = othersOf(run, node).map((other): Direction => [node.host, other]);
  run.links.disturb(run, pairs, conditions);
}

export const links = {
  isolate: (run: FaultRun) => {
    const node = anyNode(run);
    run.links.cut(run, bothWays([node.host], othersOf(run, node)));
  },

  isolateLeader: (run: FaultRun) => {
    const node = leaderOrAny(run);
    run.links.cut(run, bothWays([node.host], othersOf(run, node)));
  },

  /** A host cannot reach one peer, cannot be reached by any, or cannot reach any. */
  oneWay: (run: FaultRun) => {
    const { prng } = run;
    const node = anyNode(run);
    const others = othersOf(run, node);
    const shapes: readonly Direction[][] = [
      [[node.host, prng.pick(others)]],
      others.map((host) => [host, node.host]),
      others.map((host) => [node.host, host]),
    ];
    run.links.cut(run, prng.pick(shapes));
  },

  /** Two groups that do not reach each other, and one member that reaches both. */
  bridge: (run: FaultRun) => {
    const others = othersOf(run, run.prng.chance(0.5) ? leaderOrAny(run) : anyNode(run));
    const half = Math.ceil(others.length / 2);
    run.links.cut(run, bothWays(others.slice(0, half), others.slice(half)));
  },

  /** A random partition: a majority and a minority, or two halves. */
  split: (run: FaultRun) => {
    const node = anyNode(run);
    const others = othersOf(run, node);
    const some = others.slice(0, run.prng.below(others.length));
    const rest = others.filter((host) => !some.includes(host));
    run.links.cut(run, bothWays([node.host, ...some], rest));
  },

  /** Cuts a random set of directions. */
  cuts: (run: FaultRun) => {
    const { cluster, prng } = run;
    const rate = prng.pick([0.2, 0.5, 0.8]);
    const hosts = cluster.nodes.map(({ host }) => host);
    const all = hosts.flatMap((from) =>
      hosts.filter((to) => to !== from).map((to): Direction => [from, to]),
    );
    run.links.cut(
      run,
      all.filter(() => prng.chance(rate)),
    );
  },

  slowLink: (run: FaultRun) => {
    const delayMinMs = run.prng.pick([5, 20, 100]);
    disturbOne(run, { delayMinMs, delayMaxMs: delayMinMs + run.prng.below(800) });
  },
  loss: (run: FaultRun) => disturbOne(run, { lossRate: run.prng.pick([0.02, 0.2, 0.5, 0.9]) }),
  duplicate: (run: FaultRun) =>
    disturbOne(run, { duplicateRate: run.prng.pick([0.05, 0.3, 0.8]), delayMaxMs: 30 }),
  reorder: (run: FaultRun) =>
    disturbOne(run, { reorderRate: run.prng.pick([0.1, 0.5]), delayMaxMs: run.prng.pick([5, 50]) }),

  fallBehind,

  /** A follower falls behind, and its snapshot transfer breaks partway. */
  breakSnapshot: (run: FaultRun) => {
    run.cluster.network.breakNextSnapshot(run.prng.below(30_000));
    fallBehind(run);
  },
} as const;

/** Cuts a follower off until the log entries that it needs may have been compacted. */
function fallBehind(run: FaultRun): void {
  const { cluster, prng } = run;
  const followers = cluster.followers();
  if (followers.length === 0) return;
  const node = prng.pick(followers);
  const { snapshotCount, snapshotCatchUpEntries } = cluster.settings;
  const gap = Math.min(400, snapshotCount + snapshotCatchUpEntries + 10);
  const startIndex = node.running.status().raftIndex;
  const repair = run.links.cut(run, bothWays([node.host], othersOf(run, node)));
  const look = (): void => {
    const index = cluster.leader()?.running.status().raftIndex ?? 0;
    if (index > startIndex + gap) repair();
  };
  for (let ms = 100; ms < run.lengthMs; ms += 100) run.later(ms, look);
}
