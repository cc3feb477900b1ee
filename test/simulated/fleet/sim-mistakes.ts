/**
 * An operator restores or recovers the wrong host, or forgets old hosts, and then undoes that step
 * or does what `holdfast health` says. Consecutive seeds take each mistake in turn, in clusters of
 * agents, of members without one, and of both.
 *
 * The side that serves must go on without a pause, and the other must accept no write. The hosts
 * must end as one cluster, which lacks only writes that the operator was shown or threw away.
 */
import assert from "node:assert/strict";
import { incidentLines, incidentsOf } from "#assessment";
import type { NodeImage } from "../cluster/node.ts";
import { recoverStopped, restore } from "./sim-disaster.ts";
import { healthOf } from "./sim-health.ts";
import { type Hosts, MixedCluster, NOTICE_MS } from "./sim-mixed.ts";

export const MISTAKES = [
  "wrong host recovered",
  "wrong host restored",
  "old hosts forgotten after a recovery",
  "old hosts forgotten after a restore",
  "recovered behind a partition",
  "old hosts forgotten after an unused recovery",
  "wrong host recovered, and restarted late",
] as const;

interface Split {
  readonly serving: Hosts;
  readonly waiting: Hosts;
  /** How long the waiting side may still accept writes, because it was serving too. */
  readonly graceMs?: number;
  /** What the first host had before the mistake, if the operator can put that back. */
  readonly before?: NodeImage;
}

const PAUSE_MS_MAX = 1_000;

export class MistakenCluster extends MixedCluster {
  readonly #mistake: (typeof MISTAKES)[number];
  /** Whether DNS fails as the wrong host starts, so that an agent's --join lists nobody. */
  readonly #losesDns: boolean;

  constructor(seed: number) {
    super(seed);
    this.#mistake = MISTAKES[seed % MISTAKES.length];
    this.#losesDns = seed % 2 === 1;
  }

  /** Returns the kind of cluster, the mistake, and how it ended. */
  async run(): Promise<string> {
    const { cluster } = this;
    const { prng } = cluster;
    await this.bootstrap();
    cluster.invariants.mayFork = true;
    cluster.note(`fault: ${this.kind}: ${this.#mistake}`);
    const split = await this.#err();
    await this.#watch(split);
    if (this.#mistake === "old hosts forgotten after a restore") await this.#interrupt(split);
    await this.#readHealth(split);

    const [first] = this.hosts;
    const { serving, waiting, before } = split;
    const end = prng.pick(before ? ["kept", "overruled", "undone"] : ["kept", "overruled"]);
    cluster.note(`operator: ${end}`);
    this.operator.chosen.clear();
    if (end === "undone") {
      first.rollBack(before);
      this.acknowledged = this.acknowledged.filter(({ host }) => host !== first);
      first.start();
    } else {
      const side = end === "kept" ? serving : waiting;
      assert.ok(await this.operator.keep(side), "the side to keep refuses the command");
    }
    await this.converge();
    await this.checkWrites();
    return `${this.kind}: ${this.#mistake}: ${end}`;
  }

  /** Makes the mistake, up to the moment at which the two sides meet. */
  async #err(): Promise<Split> {
    const { cluster } = this;
    const [first, ...rest] = this.hosts;
    const isCut = this.#mistake === "recovered behind a partition";
    if (isCut) this.partition([first]);
    else first.crash();
    await cluster.run(NOTICE_MS);
    const before = first.node.image();
    const start = async (hosts: Hosts): Promise<void> => {
      for (const host of hosts) host.start();
      await cluster.run(NOTICE_MS);
    };
    switch (this.#mistake) {
      case "wrong host recovered":
      case "wrong host restored":
        await cluster.settled(
          this.#mistake === "wrong host restored"
            ? restore([first.node], before)
            : recoverStopped(first.node),
        );
        if (this.#losesDns) {
          this.dnsDownUntilMs = cluster.nowMs + NOTICE_MS;
          // On a fast disk, the host can start before its old cluster has dialed it.
          first.diskMsMax = 1;
        }
        first.start();
        return { serving: rest, waiting: [first], before };
      case "wrong host recovered, and restarted late":
        await cluster.settled(recoverStopped(first.node));
        await start([first]);
        for (const host of this.hosts) host.crash();
        await start(rest);
        first.start();
        return { serving: rest, waiting: [first], before };
      case "old hosts forgotten after an unused recovery":
      case "old hosts forgotten after a recovery":
        if (this.#mistake.includes("unused")) this.idle = [first];
        for (const host of rest) host.crash();
        await start([first]);
        assert.ok(await this.operator.disaster([first]), "the survivor may recover");
        await cluster.run(NOTICE_MS);
        for (const host of rest) host.start();
        this.idle = [];
        return { serving: [first], waiting: rest, before };
      case "old hosts forgotten after a restore": {
        for (const host of rest) host.crash();
        const serving = [first, this.addHost(), this.addHost()];
        const nodes = serving.map(({ node }) => node);
        await cluster.settled(restore(nodes, before));
        await start(serving);
        await cluster.run(NOTICE_MS);
        for (const host of rest) host.start();
        return { serving, waiting: rest };
      }
      case "recovered behind a partition": {
        const isUsed = cluster.prng.chance(0.5);
        if (!isUsed) this.idle = [first];
        assert.ok(await this.operator.disaster([first]), "a minority may recover");
        await cluster.run(NOTICE_MS);
        this.partition([]);
        const [serving, waiting] = isUsed ? [[first], rest] : [rest, [first]];
        return { serving, waiting, graceMs: NOTICE_MS / 2, before };
      }
    }
  }

  /** Only the side that serves accepts writes, also after its leadership has moved. */
  async #watch({ serving, waiting, graceMs = 0 }: Split): Promise<void> {
    const { cluster } = this;
    const metMs = cluster.nowMs;
    await cluster.run(graceMs);
    this.idle = [];
    await cluster.run(NOTICE_MS);
    for (const side of [serving, waiting]) {
      const leader = side.find(({ node: { member } }) => member && member.leader === member.id);
      if (leader !== undefined && side.length > 1)
        await cluster.settled(leader.node.running.tryTransferLeadership());
    }
    await cluster.run(NOTICE_MS / 2);
    const since = (hosts: Hosts, fromMs: number) =>
      this.acknowledged.filter(({ host, atMs }) => hosts.includes(host) && atMs > fromMs);
    const wrong = since(waiting, metMs + graceMs).map(({ key }) => key);
    assert.deepEqual(wrong, [], "the side that must wait accepts writes");
    const times = [metMs, ...since(serving, metMs).map(({ atMs }) => atMs), cluster.nowMs];
    const pauseMs = Math.max(...times.slice(1).map((atMs, at) => atMs - times[at]));
    assert.ok(pauseMs <= PAUSE_MS_MAX, `the side that serves stops for ${pauseMs} ms`);
  }

  /** The restored cluster is down for a while. The old hosts must not take its place. */
  async #interrupt({ serving, waiting }: Split): Promise<void> {
    const { cluster } = this;
    const downMs = cluster.nowMs;
    for (const host of serving) host.crash();
    await cluster.run(2 * NOTICE_MS);
    for (const host of serving) host.start();
    await cluster.run(NOTICE_MS);
    const writers = this.acknowledged.filter(({ atMs }) => atMs > downMs).map(({ host }) => host);
    assert.ok(!writers.some((host) => waiting.includes(host)), "the old hosts accept writes");
    assert.ok(writers.length > 0, "the restored cluster does not serve again");
  }

  /** The split must be one finding, which says who serves and names the command. */
  async #readHealth({ serving }: Split): Promise<void> {
    const { findings } = await healthOf(this);
    const text = incidentsOf(findings).flatMap(incidentLines).join("\n");
    this.cluster.note(`operator: ${text}`);
    const causes = incidentsOf(findings).flatMap(({ level, cause }) =>
      level === "error" ? cause : [],
    );
    assert.deepEqual(
      causes.map(({ state }) => state),
      ["history-fork"],
      text,
    );
    const names = serving.map(({ name }) => name).join(", ");
    assert.ok(causes[0].problem.endsWith(`served only by ${names}`), text);
    assert.match(causes[0].action, /`holdfast disaster`/);
  }
}
