/**
 * One simulated run in which disks are wiped: one, a majority or all. The hosts restart at random
 * moments with the flags they always had, or one with --force-new-cluster. An operator then follows
 * the members' own advice.
 *
 * Several timelines may arise, so the checks of simulate.ts, which assume one, do not apply. Here
 * no member may discard its data, or accept keys from another incarnation of the cluster, without
 * an operator's command, and the advice must lead to one healthy cluster with the chosen data.
 */
import { Prng } from "#base";
import { EtcdError } from "#errors";
import { quorumSize } from "#quorum";
import { decodeKeyValue, emptyRangeRequest } from "#wire";
import { readRange } from "../../support/fixtures/read-range.ts";
import { keepDataOf } from "../cluster/disaster.ts";
import { SimulatedCluster } from "../cluster/harness.ts";
import type { ClusterNode, StartOptions } from "../cluster/node.ts";
import { CheckFailed, type Failure, failureOf } from "./outcome.ts";

export interface DiskLossOutcome {
  readonly seed: number;
  /** What happened, such as "3 members, majority wiped, conflict resolved". */
  readonly story: string;
  readonly failure: Failure | undefined;
}

const CHECK_MS = 20;
/** Long enough for every member to have reported its state. */
const SETTLE_MS = 12_000;
const OPERATOR_ROUNDS = 8;
/** The states in which a member asks for `holdfast disaster`, apart from a conflict. */
const STUCK = ["rolled-back-no-quorum", "empty-no-quorum", "stranded"];
const DATA_KEPT = "data of an incarnation is kept";

export async function simulateDiskLoss(seed: number, traceFile?: string): Promise<DiskLossOutcome> {
  const prng = new Prng(seed);
  const cluster = new SimulatedCluster({
    seed,
    size: prng.pick([3, 3, 5]),
    settings: {
      logSegmentBytes: 65_536,
      preVote: prng.chance(0.8),
      rollbackProtection: prng.chance(0.25) ? "strict" : "detect",
      ...(prng.chance(0.5) && { snapshotCount: 5, snapshotCatchUpEntries: 3 }),
    },
    ...(traceFile === undefined ? {} : { traceFile }),
  });
  const run = new DiskLossRun(cluster, prng, seed % 5 !== 3);
  let failure: Failure | undefined;
  try {
    await run.play();
  } catch (error) {
    failure = failureOf(error, cluster.nowMs);
  }
  cluster.abandon();
  return { seed, story: run.story.join(", "), failure };
}

class DiskLossRun {
  readonly story: string[];
  readonly #cluster: SimulatedCluster;
  readonly #prng: Prng;
  /** Host -> the incarnation ID (unique to each bootstrap) of the cluster whose keys it holds. */
  readonly #held = new Map<ClusterNode, string>();
  /** Whether the survivors of a wiped majority first boot without their volumes too. */
  readonly #mayBootstrap: boolean;
  #writes = 0;

  constructor(cluster: SimulatedCluster, prng: Prng, mayBootstrap: boolean) {
    this.#mayBootstrap = mayBootstrap;
    this.#cluster = cluster;
    this.#prng = prng;
    this.story = [`${cluster.nodes.length} members`];
    const { invariants } = cluster;
    invariants.check = () => {
      const failed = invariants.breaches.splice(0).find((one) => one.startsWith("member failed"));
      if (failed !== undefined) throw new Error(`breach: ${failed}`);
    };
    for (const node of cluster.nodes)
      node.listedUrls = cluster.nodes.flatMap((one) => one.peerUrls);
  }

  async play(): Promise<void> {
    const cluster = this.#cluster;
    const prng = this.#prng;
    await cluster.startAll();
    await cluster.until(() => cluster.live.every(hasIncarnation), "an incarnation");
    await this.#pass(200 + prng.below(2_000), true);
    // Sometimes replace a member first, so that its ID differs from the one its flags imply.
    if (prng.chance(0.4)) await this.#lose(1, false);
    const { length } = cluster.nodes;
    const count = prng.pick([1, quorumSize(length), quorumSize(length), length]);
    await this.#lose(count, count < length && prng.chance(0.3));
  }

  async #lose(count: number, isForced: boolean): Promise<void> {
    const cluster = this.#cluster;
    const prng = this.#prng;
    this.story.push(`${count} wiped`);
    await cluster.put(`${cluster.live[0]?.running.incarnation}/last`, "v");
    await this.#pass(500, false);
    const nodes = this.#shuffled(cluster.nodes);
    const [wiped, survivors] = [nodes.slice(0, count), nodes.slice(count)];
    const [first] = survivors;
    const before = first && { incarnation: first.running.incarnation, keys: keysOf(first) };
    const away = prng.pick(["down", "down", "cut off", "running"]);
    for (const node of wiped) {
      node.wipe();
      this.#held.delete(node);
    }
    const isBootstrapped =
      this.#mayBootstrap && away !== "running" && count >= quorumSize(nodes.length);
    if (isBootstrapped) await this.#bootstrapWithout(survivors);
    if (away === "down") for (const node of survivors) node.crash();
    if (away === "cut off") {
      cluster.network.partition([wiped.map(hostOf), survivors.map(hostOf)]);
      for (const node of survivors) await this.#start(node);
    }
    await this.#churn(wiped);
    const leader = wiped.find((node) => node === cluster.leader());
    if (leader && first && !isBootstrapped && leader.running.incarnation !== before?.incarnation) {
      throw new CheckFailed("no empty cluster beside a listed host", `${leader.host} leads one`);
    }
    if (first !== undefined && isForced) await this.#force(first);
    cluster.network.heal();
    for (const node of this.#shuffled(cluster.nodes)) {
      await this.#start(node);
      await this.#pass(prng.below(prng.pick([10, 1_500])), true);
    }
    await this.#settle();
    if (first !== undefined && isForced) return this.#expectKeys([first], before?.keys ?? []);
    const chosen = await this.#operate();
    const [request] = cluster.invariants.forkReports;
    if (count < quorumSize(nodes.length) && (chosen ?? request) !== undefined) {
      throw new CheckFailed("a wiped minority rejoins", request ?? "an operator was needed");
    }
    const isOld = (chosen ?? cluster.live[0]?.running.incarnation) === before?.incarnation;
    if (isOld) this.#expectKeys(cluster.nodes, before?.keys ?? []);
    this.story.push(isOld ? "old data kept" : "new data kept");
  }

  /** The survivors boot without their volumes until there is an empty cluster, and stop again. */
  async #bootstrapWithout(survivors: readonly ClusterNode[]): Promise<void> {
    const cluster = this.#cluster;
    const volumes = survivors.map((node) => ({ node, image: node.image() }));
    for (const node of survivors) node.wipe();
    await cluster.startAll();
    for (const { node, image } of volumes) node.putBack(image);
    this.story.push("bootstrapped again");
  }

  /** The wiped hosts start, take writes if they can, and are restarted. */
  async #churn(wiped: readonly ClusterNode[]): Promise<void> {
    const prng = this.#prng;
    const isWritten = prng.chance(0.8);
    for (let round = prng.below(4); round >= 0; round -= 1) {
      for (const node of wiped) await this.#start(node);
      await this.#pass(prng.below(prng.pick([100, 1_500, 6_000])), isWritten);
      if (round > 0) for (const node of wiped) if (prng.chance(0.7)) node.crash();
    }
  }

  async #force(node: ClusterNode): Promise<void> {
    const cluster = this.#cluster;
    node.crash();
    const leader = cluster.leader();
    const isLed = leader !== undefined && !cluster.network.isCut(node.host, leader.host);
    await this.#start(node, { forceNewCluster: true });
    this.story.push(node.isRunning ? "forced" : "force refused");
    if (isLed && node.isRunning && cluster.leader() === leader) {
      throw new CheckFailed("force is refused beside a leader", `${node.host} was forced`);
    }
  }

  /**
   * Does what the members suggest until the cluster is healthy. If that takes `holdfast disaster`,
   * returns the incarnation whose data it has kept.
   */
  async #operate(): Promise<string | undefined> {
    const cluster = this.#cluster;
    for (let round = 0; round < OPERATOR_ROUNDS; round += 1) {
      for (const node of cluster.nodes) await this.#start(node);
      const held = [...new Set(cluster.live.flatMap(({ running }) => running.incarnation ?? []))];
      if (held.length === 1 && cluster.nodes.every((node) => isWhole(node, cluster))) {
        await cluster.untilApplied();
        await cluster.sameHash();
        return undefined;
      }
      const isStuck = STUCK.some((state) => this.#saying(state).length > 0);
      if (held.length > 1 || isStuck) return this.#keep(this.#prng.pick(held), held.length > 1);
      for (const node of this.#saying("rollback-check-pending")) {
        cluster.note(`an operator restarts ${node.host} without strict rollback protection`);
        node.crash();
        node.detects = true;
        await this.#start(node);
        node.detects = false;
      }
      await this.#settle();
    }
    const states = cluster.nodes.map(({ host, member }) => {
      return `${host}: ${
        member
          ?.faults()
          .map(({ state }) => state)
          .join(" ") ?? "down"
      }`;
    });
    throw new CheckFailed("the advice leads to a whole cluster", states.join("; "));
  }

  #saying(state: string): ClusterNode[] {
    return this.#cluster.live.filter(({ running }) =>
      running.faults().some((one) => one.state === state),
    );
  }

  /** Runs `holdfast disaster` on a host of `incarnation`. All must then have only its keys. */
  async #keep(incarnation: string, isConflict: boolean): Promise<string> {
    const cluster = this.#cluster;
    const reporting = this.#saying("incarnation-conflict");
    const silent = cluster.live.find((node) => hasIncarnation(node) && !reporting.includes(node));
    if (isConflict && silent !== undefined)
      throw new CheckFailed("both sides report", `${silent.host} does not`);
    const side = cluster.live.filter(({ running }) => running.incarnation === incarnation);
    const keys = side.flatMap((node) => keysOf(node));
    await keepDataOf(cluster, side);
    await cluster.untilApplied();
    await cluster.sameHash();
    this.#expectKeys(cluster.nodes, keys);
    for (const node of cluster.nodes) expectOnly(node, incarnation);
    return incarnation;
  }

  /** Starts the host as a supervisor would. A refused start leaves it down. */
  async #start(node: ClusterNode, options: StartOptions = {}): Promise<void> {
    if (node.isRunning) return;
    const refused = (error: unknown) => this.#cluster.note(`${node.host}: ${String(error)}`);
    await this.#cluster.settled(node.start(options).then(() => undefined, refused));
  }

  async #settle(): Promise<void> {
    const cluster = this.#cluster;
    for (let passedMs = 0; passedMs < SETTLE_MS; passedMs += 1_000) {
      await this.#pass(1_000, false);
      if (cluster.nodes.every((node) => isWhole(node, cluster))) return;
    }
  }

  /** Advances time, optionally with writes. Each key contains its cluster's incarnation ID. */
  async #pass(ms: number, isWritten: boolean): Promise<void> {
    const cluster = this.#cluster;
    const stepMs = isWritten ? CHECK_MS : 5 * CHECK_MS;
    for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
      await cluster.run(Math.min(stepMs, ms - passedMs));
      for (const node of cluster.live) this.#check(node);
      const targets = cluster.live.filter(
        (node) => hasIncarnation(node) && node.running.leader > 0n,
      );
      if (!isWritten || targets.length === 0 || !this.#prng.chance(0.15)) continue;
      const node = this.#prng.pick(targets);
      this.#writes += 1;
      const key = `${node.running.incarnation}/${this.#writes}`;
      cluster.putOn(node, key, "v").catch(() => cluster.note(`the put of ${key} failed`));
    }
  }

  #check(node: ClusterNode): void {
    const { incarnation, currentRevision } = node.running;
    if (incarnation === undefined) return;
    const held = this.#held.get(node) ?? incarnation;
    if (held !== incarnation) {
      throw new CheckFailed(
        DATA_KEPT,
        `${node.host} went from ${held} to ${incarnation} by itself`,
      );
    }
    if (currentRevision > 1) this.#held.set(node, incarnation);
    expectOnly(node, incarnation);
  }

  #expectKeys(nodes: readonly ClusterNode[], keys: readonly string[]): void {
    for (const node of nodes) {
      if (node.member === undefined || node.member.isQuarantined) continue;
      const has = new Set(keysOf(node));
      const lost = keys.find((key) => !has.has(key));
      if (lost !== undefined) throw new CheckFailed(DATA_KEPT, `${node.host} lacks ${lost}`);
    }
  }

  #shuffled<T>(items: readonly T[]): T[] {
    const ranked = items.map((item) => ({ item, rank: this.#prng.uint32() }));
    return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item);
  }
}

function expectOnly(node: ClusterNode, incarnation: string): void {
  const outside = [
    ...keysOf(node, "\0", `${incarnation}/`),
    ...keysOf(node, `${incarnation}0`, "\0"),
  ].find((key) => key.includes("/"));
  if (outside !== undefined) {
    throw new CheckFailed("incarnations do not mix", `${node.host} has the key ${outside}`);
  }
}

function hostOf({ host }: ClusterNode): string {
  return host;
}

function hasIncarnation({ member }: ClusterNode): boolean {
  return member?.incarnation !== undefined;
}

function isWhole({ member }: ClusterNode, { nodes }: SimulatedCluster): boolean {
  if (member === undefined || member.leader === 0n || member.isQuarantined) return false;
  const voters = member.members().filter(({ isLearner, name }) => !isLearner && name !== "");
  return voters.length === nodes.length && member.alarms().length === 0;
}

/** The keys in the member's local store; none while the member is quarantined. */
function keysOf({ running }: ClusterNode, key = "\0", rangeEnd = "\0"): string[] {
  const found = readRange(running, { ...emptyRangeRequest(), key, rangeEnd });
  return found instanceof EtcdError ? [] : found.kvs.map((kv) => decodeKeyValue(kv).key);
}
