/**
 * The days after a mistake. An operator restores or recovers one host of a healthy cluster, and
 * leaves it running. Then hosts reboot and links fail, while clients write to any host that lets
 * them. Consecutive seeds take each mistake in turn, with agents, without them and with both.
 *
 * The majority must never be stopped without an operator's yes, and no client may see older data
 * after newer.
 */
import assert from "node:assert/strict";
import { checkRestore } from "#recovery";
import { recover, recoverStopped, restore } from "./sim-disaster.ts";
import type { SimulatedHost } from "./sim-host.ts";
import { type Hosts, MixedCluster, NOTICE_MS } from "./sim-mixed.ts";

export const STRAYS = [
  "one host restored",
  "one host recovered",
  "one host restored behind a partition",
  "every host restored alone",
  "one host restored with a yes behind a partition",
] as const;

const EVENTS = 5;
/** Longer than any period that a host measures. */
const OUTAGE_MS_MAX = 12_000;
const SAMPLE_MS = 250;

export class Aftermath extends MixedCluster {
  readonly #mistake: (typeof STRAYS)[number];

  constructor(seed: number) {
    super(seed);
    this.#mistake = STRAYS[seed % STRAYS.length];
  }

  /** Returns the kind of cluster and the mistake. */
  async run(): Promise<string> {
    const { cluster, hosts } = this;
    const { prng } = cluster;
    await this.bootstrap();
    cluster.invariants.mayFork = true;
    cluster.note(`fault: ${this.kind}: ${this.#mistake}`);
    const serving = await this.#err();
    const waiting = hosts.filter((host) => !serving.includes(host));
    const sinceMs = cluster.nowMs;
    for (let count = 0; count < EVENTS; count += 1) await this.#pass(serving);
    await this.#watch(serving, NOTICE_MS);

    const since = this.acknowledged.filter(({ atMs }) => atMs > sinceMs);
    const stale = since.filter(({ host }) => waiting.includes(host)).map(({ key }) => key);
    assert.deepEqual(stale, [], "clients of the stray host saw older data after newer");
    assert.ok(since.at(-1)!.atMs > cluster.nowMs - 1_000, "the cluster does not serve again");

    const end = prng.pick(["kept", "overruled", "overruled in silence"]);
    cluster.note(`operator: ${end}`);
    if (end === "overruled in silence") {
      const [stray] = waiting;
      this.partition([stray]);
      await cluster.run(NOTICE_MS);
      assert.ok(await this.operator.keep([stray]), "a host that waits refuses the command");
      await cluster.run(NOTICE_MS / 2);
      assert.ok(stray.facts().member.isServing, "the chosen host does not serve");
      this.partition([]);
      await this.converge(() => this.operator.attend([stray]));
    } else {
      assert.ok(
        await this.operator.keep(end === "kept" ? serving : waiting),
        "no side may be kept",
      );
      await this.converge();
    }
    await this.checkWrites();
    return `${this.kind}: ${this.#mistake}`;
  }

  /** Makes the mistake, lets the sides meet, and returns the hosts that must go on serving. */
  async #err(): Promise<Hosts> {
    const { cluster, hosts } = this;
    const [first, ...rest] = hosts;
    const snapshot = first.node.image();
    if (this.#mistake === "every host restored alone") {
      for (const host of hosts) host.crash();
      for (const { node } of hosts) await cluster.settled(restore([node], snapshot));
      this.acknowledged = [];
      for (const host of hosts) host.start();
      // An agent's --join can take longer than NOTICE_MS to resolve, and it sees nobody until then.
      await cluster.run(3 * NOTICE_MS);
      const serving = hosts.filter((host) => !isStopped(host));
      assert.equal(serving.length, 1, "the restored hosts have one writer");
      return serving;
    }
    if (this.#mistake.includes("with a yes")) await this.#restoreCutOff(first);
    else {
      first.crash();
      await cluster.run(NOTICE_MS / 2);
      // The restore has seen these writes in the backups, and records them as discarded.
      const backups = [rest[0].facts().lineage];
      await cluster.settled(
        this.#mistake === "one host recovered"
          ? recoverStopped(first.node)
          : restore([first.node], snapshot, backups),
      );
      if (this.#mistake.endsWith("partition")) this.partition([first]);
      first.start();
    }
    await this.#watch(rest, NOTICE_MS);
    this.partition([]);
    await this.#watch(rest, NOTICE_MS);
    return rest;
  }

  /** `holdfast disaster restore`, whose question cannot show the majority. Both sides write. */
  async #restoreCutOff(host: SimulatedHost): Promise<void> {
    const { cluster } = this;
    this.partition([host]);
    await cluster.run(NOTICE_MS);
    const { plan, refusal } = checkRestore(await cluster.settled(host.control.freshHosts()), []);
    assert.ok(plan, refusal);
    await cluster.settled(recover(host, plan, true));
    const sinceMs = cluster.nowMs;
    await cluster.run(NOTICE_MS / 2);
    const writers = this.acknowledged.filter(({ atMs }) => atMs > sinceMs).map((one) => one.host);
    assert.equal(new Set(writers).size, this.hosts.length, "both sides accept writes");
  }

  /** One outage, and a pause that may be too short for the hosts to notice its end. */
  async #pass(serving: Hosts): Promise<void> {
    const { cluster, hosts } = this;
    const { prng } = cluster;
    const some = (): Hosts => hosts.filter(() => prng.chance(0.5));
    const [down, cut] = [some(), prng.chance(0.5) ? some() : []];
    cluster.note(`fault: down: ${namesOf(down)}; cut off: ${namesOf(cut)}`);
    for (const host of down) host.crash();
    this.partition(cut);
    await this.#watch(serving, prng.below(OUTAGE_MS_MAX));
    for (const host of down) {
      host.start();
      await this.#watch(serving, prng.below(OUTAGE_MS_MAX / 2));
    }
    this.partition([]);
    await this.#watch(serving, prng.below(NOTICE_MS / 2));
  }

  async #watch(serving: Hosts, ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= SAMPLE_MS) {
      await this.cluster.run(Math.min(left, SAMPLE_MS));
      assert.equal(namesOf(serving.filter(isStopped)), "", "the side that served is stopped");
    }
  }
}

function isStopped(host: SimulatedHost): boolean {
  const { member, replacedBy } = host.facts() ?? {};
  return member?.isFenced === true || replacedBy !== undefined;
}

function namesOf(hosts: Hosts): string {
  return hosts.map(({ name }) => name).join();
}
