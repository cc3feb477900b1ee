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
import { areInStep, isSameCluster } from "#recovery";
import { SimulatedCluster } from "../cluster/harness.ts";
import type { NodeImage } from "../cluster/node.ts";
import { recoverStopped, restore } from "./sim-disaster.ts";
import { healthOf } from "./sim-health.ts";
import { SimulatedHost, type World } from "./sim-host.ts";
import { Operator } from "./sim-operator.ts";

export const KINDS = ["agents", "no agents", "some agents"] as const;
export const MISTAKES = [
  "wrong host recovered",
  "wrong host restored",
  "old hosts forgotten after a recovery",
  "old hosts forgotten after a restore",
  "recovered behind a partition",
  "old hosts forgotten after an unused recovery",
  "wrong host recovered, and restarted late",
] as const;

type Hosts = readonly SimulatedHost[];

interface Split {
  readonly serving: Hosts;
  readonly waiting: Hosts;
  /** How long the waiting side may still accept writes, because it was serving too. */
  readonly graceMs?: number;
  /** What the first host had before the mistake, if the operator can put that back. */
  readonly before?: NodeImage;
}

const WRITE_MS = 100;
const SAMPLE_MS = 250;
/** Elections end, reports expire and a new side counts as serving within this time. */
const NOTICE_MS = 8_000;
const PAUSE_MS_MAX = 1_000;
const WAIT_MS_MAX = 120_000;
/** How long the operator waits before following further advice. */
const ADVICE_WAIT_MS = 20_000;
const STEADY_MS = 2_000;

export class MistakenCluster implements World {
  readonly cluster: SimulatedCluster;
  readonly hosts: SimulatedHost[] = [];
  readonly settings = { size: 3, bootstrapExpect: 0, deadAfterMs: 600_000 };
  readonly #kind: (typeof KINDS)[number];
  readonly #mistake: (typeof MISTAKES)[number];
  readonly #operator = new Operator(this);
  #acknowledged: { key: string; host: SimulatedHost; atMs: number }[] = [];
  #writes = 0;
  #unneeded = 0;
  /** The hosts that clients do not write to. */
  #idle: Hosts = [];
  #cut: readonly string[] = [];
  /** Whether DNS fails as the wrong host starts, so that an agent's --join lists nobody. */
  readonly #losesDns: boolean;
  #dnsDownUntilMs = 0;

  constructor(seed: number) {
    const settings = { heartbeatMs: 200, logSegmentBytes: 64 * 1024 };
    this.cluster = new SimulatedCluster({ seed, size: 0, diskDelayMaxMs: 0, settings });
    this.#kind = KINDS[seed % KINDS.length];
    this.#mistake = MISTAKES[seed % MISTAKES.length];
    this.#losesDns = seed % 2 === 1;
  }

  srvRecords(): readonly string[] | undefined {
    if (this.cluster.nowMs < this.#dnsDownUntilMs) return undefined;
    return this.hosts.flatMap(({ node }) => node.peerUrls);
  }

  canReach(from: string, to: string): boolean {
    return this.#cut.includes(from) === this.#cut.includes(to);
  }

  decided(text: string): void {
    if (/^remove learner \w+: it is not needed$/.test(text)) this.#unneeded += 1;
  }

  /** A fleet at its size removes a further member. Only with an agent can the host stand by. */
  removed(host: SimulatedHost): boolean {
    if (this.#unneeded === 0 || this.hosts.indexOf(host) < this.settings.size) return false;
    this.#unneeded -= 1;
    this.#restartAsAgent(host);
    return true;
  }

  breach(text: string): void {
    this.cluster.invariants.breaches.push(text);
  }

  /** Returns the kind of cluster, the mistake, and how it ended. */
  async run(): Promise<string> {
    const { cluster } = this;
    const { prng } = cluster;
    await this.#bootstrap();
    cluster.invariants.mayFork = true;
    cluster.note(`fault: ${this.#kind}: ${this.#mistake}`);
    const split = await this.#err();
    await this.#watch(split);
    if (this.#mistake === "old hosts forgotten after a restore") await this.#interrupt(split);
    await this.#readHealth(split);

    const [first] = this.hosts;
    const { serving, waiting, before } = split;
    const end = prng.pick(before ? ["kept", "overruled", "undone"] : ["kept", "overruled"]);
    cluster.note(`operator: ${end}`);
    this.#operator.chosen.clear();
    if (end === "undone") {
      first.rollBack(before);
      this.#acknowledged = this.#acknowledged.filter(({ host }) => host !== first);
      first.start();
    } else {
      const side = end === "kept" ? serving : waiting;
      assert.ok(await this.#operator.disaster(side), "the side to keep refuses the command");
    }
    await this.#converge();
    await this.#checkWrites();
    return `${this.#kind}: ${this.#mistake}: ${end}`;
  }

  /** Three members bootstrap. Those that are to have an agent then restart with one. */
  async #bootstrap(): Promise<void> {
    const { cluster } = this;
    const hosts = [1, 2, 3].map(() => this.#addHost());
    const members = hosts.map(({ name, node }) => ({ name, peerUrls: node.peerUrls }));
    for (const host of hosts) {
      host.node.startMode = async () => ({ kind: "bootstrap", members });
      host.hasAgent = false;
      host.start();
    }
    await this.#converge();
    const some = cluster.prng.pick([[0], [1], [0, 1], [1, 2]]).map((at) => hosts[at]);
    const agents = { agents: hosts, "no agents": [], "some agents": some }[this.#kind];
    for (const host of agents) this.#restartAsAgent(host);
    await this.#converge();
    cluster.time.every(WRITE_MS, () => this.#write());
    await cluster.run(NOTICE_MS / 2);
  }

  #addHost(): SimulatedHost {
    const host = new SimulatedHost(this, `h${this.hosts.length + 1}`, "z");
    host.hasAgent =
      this.#kind === "some agents" ? this.cluster.prng.chance(0.5) : this.#kind === "agents";
    this.hosts.push(host);
    return host;
  }

  #restartAsAgent(host: SimulatedHost): void {
    host.crash();
    host.hasAgent = true;
    host.start();
  }

  /** Makes the mistake, up to the moment at which the two sides meet. */
  async #err(): Promise<Split> {
    const { cluster } = this;
    const [first, ...rest] = this.hosts;
    const isCut = this.#mistake === "recovered behind a partition";
    if (isCut) this.#partition([first]);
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
        if (this.#losesDns) this.#dnsDownUntilMs = cluster.nowMs + NOTICE_MS;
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
        if (this.#mistake.includes("unused")) this.#idle = [first];
        for (const host of rest) host.crash();
        await start([first]);
        assert.ok(await this.#operator.disaster([first]), "the survivor may recover");
        await cluster.run(NOTICE_MS);
        for (const host of rest) host.start();
        this.#idle = [];
        return { serving: [first], waiting: rest, before };
      case "old hosts forgotten after a restore": {
        for (const host of rest) host.crash();
        const serving = [first, this.#addHost(), this.#addHost()];
        const nodes = serving.map(({ node }) => node);
        await cluster.settled(restore(nodes, before));
        await start(serving);
        await cluster.run(NOTICE_MS);
        for (const host of rest) host.start();
        return { serving, waiting: rest };
      }
      case "recovered behind a partition": {
        const isUsed = cluster.prng.chance(0.5);
        if (!isUsed) this.#idle = [first];
        assert.ok(await this.#operator.disaster([first]), "a minority may recover");
        await cluster.run(NOTICE_MS);
        this.#partition([]);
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
    this.#idle = [];
    await cluster.run(NOTICE_MS);
    for (const side of [serving, waiting]) {
      const leader = side.find(({ node: { member } }) => member && member.leader === member.id);
      if (leader !== undefined && side.length > 1)
        await cluster.settled(leader.node.running.tryTransferLeadership());
    }
    await cluster.run(NOTICE_MS / 2);
    const since = (hosts: Hosts, fromMs: number) =>
      this.#acknowledged.filter(({ host, atMs }) => hosts.includes(host) && atMs > fromMs);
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
    const writers = this.#acknowledged.filter(({ atMs }) => atMs > downMs).map(({ host }) => host);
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

  #partition(side: Hosts): void {
    const { network } = this.cluster;
    const rest = this.hosts.filter((host) => !side.includes(host));
    this.#cut = side.map(({ name }) => name);
    network.heal();
    network.partition([this.#cut, rest.map(({ name }) => name)]);
  }

  /** A client of each host writes, if the host lets it. */
  #write(): void {
    const { cluster } = this;
    for (const host of this.hosts) {
      if (!serves(host) || this.#idle.includes(host)) continue;
      this.#writes += 1;
      const key = `${host.name}/${this.#writes}@${Math.round(cluster.nowMs)}`;
      void Promise.allSettled([cluster.putOn(host.node, key, key)]).then(([{ status }]) => {
        if (status === "fulfilled") this.#acknowledged.push({ key, host, atMs: cluster.nowMs });
      });
    }
  }

  async #converge(): Promise<void> {
    const { cluster, hosts } = this;
    const startMs = cluster.nowMs;
    for (let steadyMs = 0; steadyMs < STEADY_MS; ) {
      await cluster.run(SAMPLE_MS);
      if (cluster.nowMs > startMs + ADVICE_WAIT_MS && steadyMs === 0) this.#addAgentAsAdvised();
      steadyMs = this.#isOneCluster() ? steadyMs + SAMPLE_MS : 0;
      if (cluster.nowMs > startMs + WAIT_MS_MAX)
        assert.fail(`did not converge\n${hosts.map(viewOf).join("")}`);
    }
  }

  /** A fleet adds no host while one of its members has no agent, and says so. */
  #addAgentAsAdvised(): void {
    const said = this.hosts.map(viewOf).join();
    const [, name] =
      /(?:the leader, |no agent runs )(\w+).*restart \w+ as "holdfast agent"/.exec(said) ?? [];
    const host = this.hosts.find((one) => one.name === name && !one.hasAgent);
    if (host !== undefined) this.#restartAsAgent(host);
  }

  /** At least three voters serve, and any other host is their standby. */
  #isOneCluster(): boolean {
    const members = this.hosts.filter(serves).map((host) => host.facts());
    const [one, ...more] = members;
    const isStandby = ({ agent }: SimulatedHost): boolean =>
      agent?.report().hasData === false && isSameCluster(agent.report().cluster, one.cluster);
    return (
      members.length >= 3 &&
      more.every((other) => areInStep(one, other)) &&
      one.member.members.length === members.length &&
      one.member.members.every(({ isLearner }) => !isLearner) &&
      this.hosts.every((host) => serves(host) || isStandby(host))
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
    const keys = this.#acknowledged.map(({ key }) => key);
    const unseen = keys.filter((key) => isLost(key) && !shown.has(key));
    assert.deepEqual(unseen, [], "gave up writes that the operator was not shown");
    assert.deepEqual([...chosen].filter(isLost), [], "lost writes of the chosen side");
  }
}

function serves(host: SimulatedHost): boolean {
  const { agent, plain } = host;
  return (agent ?? plain?.host) !== undefined && host.facts()?.member?.isServing === true;
}

function viewOf(host: SimulatedHost): string {
  const { name, agent, node } = host;
  const findings = [...(node.member?.faults() ?? []), ...host.findings()];
  const text = agent?.report().note ?? agent?.overview().status().plan.text ?? "no agent";
  return `  ${name}: ${text} [${findings.map(({ state }) => state)}]\n`;
}
