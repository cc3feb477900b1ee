/**
 * Hosts, links and disks fail, in clusters of agents, of members without one, and of both.
 *
 * First come failures that a cluster survives, during which no member may be fenced and no host may
 * report a fork. The last mishap needs an operator, who runs `holdfast disaster`. The hosts must
 * end as one cluster, which lacks only writes that the operator was shown or that no disk kept.
 */
import assert from "node:assert/strict";
import { keysOnDisk } from "./sim-disk-keys.ts";
import type { SimulatedHost } from "./sim-host.ts";
import { type Hosts, MixedCluster, NOTICE_MS } from "./sim-mixed.ts";
import { assertNoOperatorNeeded } from "./sim-operator.ts";

export const ENDINGS = ["majority rolled back", "majority lost"] as const;
const FAILURES = ["crash", "blackout", "partition", "wipe", "rollback"] as const;
const FAILURE_COUNT = 3;
const SAMPLE_MS = 100;

export class UnluckyCluster extends MixedCluster {
  readonly #ending: (typeof ENDINGS)[number];

  constructor(seed: number) {
    super(seed);
    this.#ending = ENDINGS[seed % ENDINGS.length];
  }

  /** Returns the kind of cluster and the last mishap. */
  async run(): Promise<string> {
    const { cluster, hosts, operator } = this;
    const { prng } = cluster;
    await this.bootstrap();
    for (let count = 0; count < FAILURE_COUNT; count += 1) {
      await this.#fail(prng.pick(FAILURES), prng.pick(hosts));
      await this.converge(() => this.#assertNoSplit());
    }
    cluster.invariants.mayFork = true;
    const intact = prng.pick(hosts);
    const majority = hosts.filter((host) => host !== intact);
    cluster.note(`fault: ${this.#ending}, except for ${intact.name}`);
    if (this.#ending === "majority lost") await this.#lose(majority, intact);
    else await this.#rollBack(majority, intact);
    const kept = this.#ending === "majority lost" ? [intact] : prng.pick([[intact], majority]);
    await this.converge(() => operator.attend(kept));
    assert.ok(operator.commands.length <= 1, `one command was not enough: ${operator.commands}`);
    await this.checkWrites();
    return `${this.kind}: ${this.#ending}`;
  }

  async #fail(failure: (typeof FAILURES)[number], host: SimulatedHost): Promise<void> {
    const { cluster, hosts } = this;
    const image = host.node.image();
    await this.#pass(NOTICE_MS / 2);
    cluster.note(`fault: ${this.kind}: ${failure} ${host.name}`);
    if (failure === "partition") this.partition([host]);
    else for (const one of failure === "blackout" ? hosts : [host]) one.crash();
    if (failure === "wipe") (host.hasAgent ? host : host.node).wipe();
    if (failure === "rollback") host.rollBack(image);
    await this.#pass(cluster.prng.below(NOTICE_MS));
    this.partition([]);
    for (const one of hosts) one.start();
    await this.#pass(NOTICE_MS / 2);
  }

  /** The lost hosts return after the survivor has been recovered. */
  async #lose(majority: Hosts, survivor: SimulatedHost): Promise<void> {
    const { cluster } = this;
    await cluster.run(cluster.prng.below(NOTICE_MS));
    for (const host of majority) host.crash();
    await cluster.run(NOTICE_MS);
    assert.ok(await this.operator.disaster([survivor]), "the survivor may recover");
    this.operator.commands.length = 0;
    await cluster.run(cluster.prng.below(NOTICE_MS));
    for (const host of majority) host.start();
  }

  /** The majority takes writes on its old disks while the intact host is down or cut off. */
  async #rollBack(majority: Hosts, intact: SimulatedHost): Promise<void> {
    const { cluster } = this;
    const images = majority.map(({ node }) => node.image());
    await cluster.run(500 + cluster.prng.below(NOTICE_MS / 2));
    if (cluster.prng.chance(0.5)) intact.crash();
    this.partition([intact]);
    for (const [at, host] of majority.entries()) host.rollBack(images[at]);
    const left = await Promise.all(this.hosts.map(({ node }) => keysOnDisk(node)));
    this.acknowledged = this.acknowledged.filter(({ key }) =>
      left.some(({ committed }) => committed.has(key)),
    );
    for (const host of majority) host.start();
    await cluster.run(cluster.prng.below(2 * NOTICE_MS));
    this.partition([]);
    intact.start();
  }

  async #pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= SAMPLE_MS) {
      await this.cluster.run(Math.min(left, SAMPLE_MS));
      this.#assertNoSplit();
    }
  }

  #assertNoSplit(): void {
    assertNoOperatorNeeded(this);
    const fenced = this.hosts.filter((host) => host.facts()?.member?.isFenced === true);
    assert.deepEqual(
      fenced.map(({ name }) => name),
      [],
      "a member is fenced without a split",
    );
  }
}
