/**
 * Three simulated hosts with a client each. Consecutive seeds give agents to all hosts, to none and
 * to some.
 */
import assert from "node:assert/strict";
import { areInStep, isSameCluster } from "#recovery";
import { SimulatedCluster } from "../cluster/harness.ts";
import { SimulatedHost, type World } from "./sim-host.ts";
import { Operator } from "./sim-operator.ts";

export const KINDS = ["agents", "no agents", "some agents"] as const;
/** Elections end, reports expire and a new side counts as serving within this time. */
export const NOTICE_MS = 8_000;

export type Hosts = readonly SimulatedHost[];

const WRITE_MS = 100;
const SAMPLE_MS = 250;
const WAIT_MS_MAX = 120_000;
/** How long the operator waits before following further advice. */
const ADVICE_WAIT_MS = 20_000;
const STEADY_MS = 2_000;

export class MixedCluster implements World {
  readonly cluster: SimulatedCluster;
  readonly hosts: SimulatedHost[] = [];
  readonly settings = { size: 3, bootstrapExpect: 0, deadAfterMs: 600_000 };
  protected readonly kind: (typeof KINDS)[number];
  protected readonly operator = new Operator(this);
  protected acknowledged: { key: string; host: SimulatedHost; atMs: number }[] = [];
  /** The hosts that clients do not write to. */
  protected idle: Hosts = [];
  protected dnsDownUntilMs = 0;
  #writes = 0;
  #unneeded = 0;
  #cut: readonly string[] = [];

  constructor(seed: number) {
    const settings = { heartbeatMs: 200, logSegmentBytes: 64 * 1024 };
    this.cluster = new SimulatedCluster({ seed, size: 0, diskDelayMaxMs: 0, settings });
    this.kind = KINDS[seed % KINDS.length];
  }

  srvRecords(): readonly string[] | undefined {
    if (this.cluster.nowMs < this.dnsDownUntilMs) return undefined;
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

  /** Three members bootstrap. Those that are to have an agent then restart with one. */
  protected async bootstrap(): Promise<void> {
    const { cluster } = this;
    const hosts = [1, 2, 3].map(() => this.addHost());
    const members = hosts.map(({ name, node }) => ({ name, peerUrls: node.peerUrls }));
    for (const host of hosts) {
      host.node.startMode = async () => ({ kind: "bootstrap", members });
      host.hasAgent = false;
      host.start();
    }
    await this.converge();
    const some = cluster.prng.pick([[0], [1], [0, 1], [1, 2]]).map((at) => hosts[at]);
    const agents = { agents: hosts, "no agents": [], "some agents": some }[this.kind];
    for (const host of agents) this.#restartAsAgent(host);
    await this.converge();
    cluster.time.every(WRITE_MS, () => this.#write());
    await cluster.run(NOTICE_MS / 2);
  }

  protected addHost(): SimulatedHost {
    const host = new SimulatedHost(this, `h${this.hosts.length + 1}`, "z");
    host.hasAgent =
      this.kind === "some agents" ? this.cluster.prng.chance(0.5) : this.kind === "agents";
    this.hosts.push(host);
    return host;
  }

  #restartAsAgent(host: SimulatedHost): void {
    host.crash();
    host.hasAgent = true;
    host.start();
  }

  protected partition(side: Hosts): void {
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
      if (!serves(host) || this.idle.includes(host)) continue;
      this.#writes += 1;
      const key = `${host.name}/${this.#writes}@${Math.round(cluster.nowMs)}`;
      void Promise.allSettled([cluster.putOn(host.node, key, key)]).then(([{ status }]) => {
        if (status === "fulfilled") this.acknowledged.push({ key, host, atMs: cluster.nowMs });
      });
    }
  }

  /** Waits until the hosts are one cluster, and calls `sample` regularly until then. */
  protected async converge(sample?: () => unknown): Promise<void> {
    const { cluster, hosts } = this;
    const startMs = cluster.nowMs;
    for (let steadyMs = 0; steadyMs < STEADY_MS;) {
      await cluster.run(SAMPLE_MS);
      await sample?.();
      if (cluster.nowMs > startMs + ADVICE_WAIT_MS && steadyMs === 0) this.#addAgentAsAdvised();
      steadyMs = this.#isOneCluster() ? steadyMs + SAMPLE_MS : 0;
      if (cluster.nowMs > startMs + WAIT_MS_MAX)
        assert.fail(`did not converge\n${hosts.map(viewOf).join("")}`);
    }
  }

  /** A fleet adds no host while one of its members has no agent, and says so. */
  #addAgentAsAdvised(): void {
    const said = this.hosts.map(viewOf).join();
    const [, named = ""] =
      /(?:the leader, |no agent runs )(\w+).*restart \w+ as "holdfast agent"/.exec(said) ??
      /without agents at (.*); restart those members as "holdfast agent"/.exec(said) ??
      [];
    const host = this.hosts.find(({ name, hasAgent }) => named.includes(name) && !hasAgent);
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

  protected async checkWrites(): Promise<void> {
    const { cluster } = this;
    const { shown, chosen } = this.operator;
    this.idle = this.hosts;
    await cluster.untilApplied();
    await cluster.sameHash();
    const leader = await cluster.untilLeader();
    const isLost = (key: string): boolean => cluster.read(leader, key) === undefined;
    const keys = this.acknowledged.map(({ key }) => key);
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
