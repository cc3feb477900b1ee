/**
 * A simulated fleet whose timeline forks. The two sides take writes apart and then meet, and an
 * operator keeps the one that the seed chooses. Consecutive seeds take each mishap in turn.
 *
 * The fleet must end as one cluster with every acknowledged write, except for those that the
 * operator was shown, and those that the mishap itself left on no disk as committed.
 */
import assert from "node:assert/strict";
import { quorumSize } from "#quorum";
import { SimulatedCluster } from "../cluster/harness.ts";
import { keysOnDisk } from "./sim-disk-keys.ts";
import { SimulatedHost, type World } from "./sim-host.ts";
import { assertNoOperatorNeeded, Operator } from "./sim-operator.ts";

export const MISHAPS = [
  "majority rolled back",
  "majority copied",
  "minority recovered",
  "single voter copied",
  "minority copied",
] as const;
type Mishap = (typeof MISHAPS)[number];
type Sides = [SimulatedHost[], SimulatedHost[]];

const DEAD_AFTER_MS = 5_000;
const SAMPLE_MS = 250;
const WRITE_MS = 200;
const WAIT_MS_MAX = 120_000;
/** A fleet has converged once it has looked so for this long. */
const STEADY_MS = 2_000;
/** The sides meet before an election, after it, or after each has replaced its missing voters. */
const APART_MS = [1_000, 6_000, 6_000, 16_000, 16_000];

export class ForkingFleet implements World {
  readonly cluster: SimulatedCluster;
  readonly hosts: SimulatedHost[] = [];
  readonly settings: World["settings"];
  readonly #mishap: Mishap;
  readonly #operator = new Operator(this);
  #acknowledged: string[] = [];
  #writes = 0;
  /** The hosts that clients do not write to. */
  #idle: readonly SimulatedHost[] = [];
  #cut: readonly string[] = [];
  /** Each side of the cut has a DNS that lists only its own hosts. */
  #isDnsSplit = false;

  constructor(seed: number) {
    const settings = { heartbeatMs: 200, logSegmentBytes: 64 * 1024 };
    this.cluster = new SimulatedCluster({ seed, size: 0, diskDelayMaxMs: 0, settings });
    const { prng } = this.cluster;
    this.#mishap = MISHAPS[seed % MISHAPS.length] as Mishap;
    const size = this.#mishap === "single voter copied" ? 1 : prng.pick([3, 3, 3, 5]);
    const count = size + prng.below(2);
    this.settings = { size, bootstrapExpect: count, deadAfterMs: DEAD_AFTER_MS };
    for (let at = 1; at <= count; at += 1) this.hosts.push(new SimulatedHost(this, `h${at}`, "z"));
  }

  srvRecords(from: string): readonly string[] {
    const listed = this.hosts.filter(({ name }) => !this.#isDnsSplit || this.canReach(from, name));
    return listed.flatMap(({ node }) => node.peerUrls);
  }

  canReach(from: string, to: string): boolean {
    return this.#cut.includes(from) === this.#cut.includes(to);
  }

  breach(text: string): void {
    this.cluster.invariants.breaches.push(text);
  }

  /** Returns the mishap, and what the operator did after the sides had met. */
  async run(): Promise<string> {
    const { cluster, hosts } = this;
    const { prng } = cluster;
    const operator = this.#operator;
    for (const host of hosts) host.start();
    await this.#converge();
    cluster.time.every(WRITE_MS, () => this.#write());
    await cluster.run(1_000 + prng.below(1_000));

    cluster.invariants.mayFork = this.#mishap !== "minority copied";
    const sides = await this.#split();
    cluster.note(`fault: ${this.#mishap}: ${sides.map(namesOf).join(" against ")}`);
    await cluster.run(prng.pick(APART_MS) + prng.below(1_000));
    const kept = prng.pick(sides);
    cluster.note(`fault: over; the operator prefers ${namesOf(kept)}`);
    operator.commands.length = 0;
    operator.chosen.clear();
    this.#partition([]);
    for (const host of hosts) host.start();
    await this.#converge(kept);
    await this.#checkWrites();
    return `${this.#mishap}: ${operator.commands.join() || "no command"}`;
  }

  async #split(): Promise<Sides> {
    const { prng } = this.cluster;
    const voters = this.hosts.filter(({ node }) => node.isRunning);
    voters.push(...voters.splice(0, prng.below(voters.length)));
    const majority = voters.slice(0, quorumSize(voters.length));
    const minority = voters.slice(majority.length);
    switch (this.#mishap) {
      case "majority rolled back":
        await this.#rollBack(majority, minority);
        return [majority, minority];
      case "minority recovered": {
        this.#partition(minority);
        await this.cluster.run(DEAD_AFTER_MS);
        assert.ok(await this.#operator.disaster(minority), "a minority may recover");
        return [majority, minority];
      }
      case "majority copied":
      case "single voter copied":
        return [voters, this.#copy(prng.pick([majority, voters]))];
      case "minority copied":
        return [voters, this.#copy(minority)];
    }
  }

  /** Meanwhile the intact voters are down, are cut off, or run on and notice the rollback. */
  async #rollBack(hosts: SimulatedHost[], intact: SimulatedHost[]): Promise<void> {
    const { cluster } = this;
    const images = hosts.map((host) => ({ host, image: host.node.image() }));
    await cluster.run(500 + cluster.prng.below(4_000));
    const away = cluster.prng.pick(["down", "down", "cut off", "cut off", "running"]);
    cluster.note(`fault: the intact voters are ${away}`);
    if (away === "down") for (const host of intact) host.crash();
    if (away === "cut off") this.#partition(intact);
    for (const { host, image } of images) host.rollBack(image);
    const left = await Promise.all(this.hosts.map(({ node }) => keysOnDisk(node)));
    this.#acknowledged = this.#acknowledged.filter((key) =>
      left.some(({ committed }) => committed.has(key)),
    );
    if (cluster.prng.chance(0.2)) this.#idle = [...this.hosts];
    for (const host of hosts) host.start();
  }

  /** Starts copies of the hosts' disks at other addresses, from where they reach no original. */
  #copy(originals: readonly SimulatedHost[]): SimulatedHost[] {
    const { prng } = this.cluster;
    const copies = originals.map(({ name, zone, node }) => {
      const copy = new SimulatedHost(this, `${name}copy`, zone);
      copy.node.putBack(node.image());
      return copy;
    });
    this.#idle = prng.pick([[], [], [], copies, [...this.hosts]]);
    this.#isDnsSplit = prng.chance(0.5);
    this.hosts.push(...copies);
    this.#partition(copies);
    for (const copy of copies) copy.start();
    return copies;
  }

  #partition(side: readonly SimulatedHost[]): void {
    const { network } = this.cluster;
    this.#cut = namesOf(side);
    network.heal();
    network.partition([this.#cut, namesOf(this.hosts.filter((host) => !side.includes(host)))]);
  }

  #write(): void {
    const { cluster } = this;
    const host = cluster.prng.pick(this.hosts);
    if (host.node.member === undefined || this.#idle.includes(host)) return;
    this.#writes += 1;
    const key = `${host.name}/${this.#writes}@${Math.round(cluster.nowMs)}`;
    const outcome = Promise.allSettled([cluster.putOn(host.node, key, key)]);
    void outcome.then(([{ status }]) => status === "fulfilled" && this.#acknowledged.push(key));
  }

  async #converge(kept: readonly SimulatedHost[] = []): Promise<void> {
    const { cluster } = this;
    const operator = this.#operator;
    const endMs = cluster.nowMs + WAIT_MS_MAX;
    for (let steadyMs = 0; steadyMs < STEADY_MS;) {
      await cluster.run(SAMPLE_MS);
      if (cluster.invariants.mayFork) await operator.attend(kept);
      else assertNoOperatorNeeded(this);
      assert.ok(operator.commands.length <= 1, `one command was not enough: ${operator.commands}`);
      steadyMs = !operator.seesFork && this.#isOneCluster() ? steadyMs + SAMPLE_MS : 0;
      if (cluster.nowMs > endMs)
        assert.fail(`did not converge\n${this.hosts.map(viewOf).join("")}`);
    }
  }

  #isOneCluster(): boolean {
    const { cluster, hosts, settings } = this;
    const leader = cluster.leader();
    const status = hosts
      .find(({ node }) => node === leader)
      ?.agent?.overview()
      .status();
    return (
      status?.plan.state === "converged" &&
      status.healthyVoters === settings.size &&
      status.standbys === hosts.length - settings.size &&
      cluster.live.length === settings.size
    );
  }

  async #checkWrites(): Promise<void> {
    const { cluster } = this;
    const { shown, chosen } = this.#operator;
    this.#idle = this.hosts;
    await cluster.untilApplied();
    await cluster.sameHash();
    const leader = await cluster.untilLeader();
    const isLost = (key: string): boolean => cluster.read(leader, key) === undefined;
    const unseen = this.#acknowledged.filter((key) => isLost(key) && !shown.has(key));
    assert.ok(unseen.length === 0, `gave up writes that the operator was not shown: ${unseen}`);
    assert.deepEqual([...chosen].filter(isLost), [], "lost writes of the chosen side");
  }
}

function namesOf(hosts: readonly SimulatedHost[]): string[] {
  return hosts.map(({ name }) => name);
}

function viewOf({ name, agent, node }: SimulatedHost): string {
  const findings = [...(node.member?.faults() ?? []), ...(agent?.findings() ?? [])];
  const text = agent?.report().note ?? agent?.overview().status().plan.text;
  return `  ${name}: ${text} [${findings.map(({ state }) => state)}]\n`;
}
