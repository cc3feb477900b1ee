/** The operator of a simulated fleet, who runs `holdfast disaster` and notes what it printed. */
import assert from "node:assert/strict";
import { sleep } from "#io";
import { checkDisaster, type DisasterPlan, forkFindings, untilOthersStop } from "#recovery";
import { FleetRefusal } from "../../../src/cluster/fleet/plan/commands.ts";
import type { DisasterHost } from "../../../src/programs/server/recovery/serve-disaster.ts";
import { recover } from "./sim-disaster.ts";
import { keysOnDisk } from "./sim-disk-keys.ts";
import type { SimulatedHost, World } from "./sim-host.ts";

/** How long a fork, or the lack of any leader, lasts before the operator acts. */
const FORK_WAIT_MS = 4_000;
const QUORUM_WAIT_MS = 15_000;
/** The operator takes up to this long to answer the command's question. */
const ANSWER_MS_MAX = 1_500;
const REFERRAL = /^(\w+) has newer data; run this command there$/;
const SHOWN_LINE = /^ {2}(\w+)\b.* with (\d+) writes? that \w+ lacks\.$/gm;

/** The `history-fork` findings of the hosts' supervisors. */
function forksOn(hosts: readonly SimulatedHost[]): string[] {
  return hosts.flatMap(({ name, agent, plain }) => {
    const facts = (agent ?? plain?.host)?.hosts();
    return (facts ? forkFindings(facts) : []).map((one) => `${name}: ${JSON.stringify(one)}`);
  });
}

/** For a fleet that has only ever had one timeline. */
export function assertNoOperatorNeeded({ cluster, hosts }: World): void {
  const [request] = [...cluster.invariants.forkReports, ...forksOn(hosts)];
  assert.ok(request === undefined, `an operator is asked to choose a history: ${request}`);
}

export class Operator {
  /** The keys of the writes that the operator has agreed to discard. */
  readonly shown = new Set<string>();
  /** The keys that the chosen hosts had. */
  readonly chosen = new Set<string>();
  /**
   * The keys that a recovered host had logged, but not committed. The other side may have proposed
   * such a write again, and acknowledged it at another revision.
   */
  readonly uncommitted = new Set<string>();
  /** What each command did. */
  readonly commands: DisasterPlan["kind"][] = [];
  readonly #world: World;
  /** The hosts that refusals have named for having newer data. */
  readonly #referrals = new Set<string>();
  #forkSinceMs: number | undefined;
  #leaderlessSinceMs: number | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  /** Whether a fork was reported at the last call of `attend`. */
  get seesFork(): boolean {
    return this.#forkSinceMs !== undefined;
  }

  /** Call it regularly. Resolves a lasting fork in favor of `side`, and recovers a lost quorum. */
  async attend(side: readonly SimulatedHost[]): Promise<void> {
    const { cluster, hosts } = this.#world;
    const { nowMs } = cluster;
    const [fork] = forksOn(hosts);
    const hasLeader = hosts.some((host) => host.facts()?.member?.leader !== undefined);
    this.#forkSinceMs = fork === undefined ? undefined : (this.#forkSinceMs ?? nowMs);
    this.#leaderlessSinceMs = hasLeader ? undefined : (this.#leaderlessSinceMs ?? nowMs);
    if (nowMs - (this.#forkSinceMs ?? nowMs) >= FORK_WAIT_MS) {
      assert.ok(await this.keep(side), `the side to keep refuses the command for ${fork}`);
      this.#forkSinceMs = cluster.nowMs;
    } else if (nowMs - (this.#leaderlessSinceMs ?? nowMs) >= QUORUM_WAIT_MS) {
      assert.ok(await this.disaster([...side, ...hosts]), "no leader, and no host may recover");
      this.#leaderlessSinceMs = undefined;
    }
  }

  /** Runs the command on `side`, or else where it says to: a standby may have joined that side. */
  async keep(side: readonly SimulatedHost[]): Promise<SimulatedHost | undefined> {
    this.#referrals.clear();
    const isNamed = ({ name }: SimulatedHost): boolean => this.#referrals.has(name);
    return (await this.disaster(side)) ?? this.disaster(this.#world.hosts.filter(isNamed));
  }

  /**
   * Runs the command on one host after another, as src/programs/disaster/with-agent.ts does.
   * Returns the first host that does not refuse it.
   */
  async disaster(hosts: readonly SimulatedHost[]): Promise<SimulatedHost | undefined> {
    for (const host of hosts) {
      const { control } = host;
      const plan = control && (await this.#round(host, control, ["recover", "keep"]));
      if (control === undefined || plan === undefined) continue;
      this.commands.push(plan.kind);
      if (plan.isContested) await this.#round(host, control, ["keep"]);
      return host;
    }
    return undefined;
  }

  /** One question. Returns the plan if it was carried out. */
  async #round(
    host: SimulatedHost,
    control: DisasterHost,
    kinds: readonly DisasterPlan["kind"][],
  ): Promise<DisasterPlan | undefined> {
    const { cluster } = this.#world;
    const reports = await cluster.settled(control.freshHosts());
    const { text, refusal, plan } = checkDisaster(reports, host.node.process.wallMs());
    cluster.note(`operator: disaster on ${host.name}: ${JSON.stringify(refusal ?? text)}`);
    const [, referral] = REFERRAL.exec(refusal ?? "") ?? [];
    if (referral !== undefined) this.#referrals.add(referral);
    if (plan === undefined || !kinds.includes(plan.kind)) return undefined;
    await this.#read(text, host);
    await cluster.run(cluster.prng.below(ANSWER_MS_MAX));
    try {
      await cluster.settled(
        plan.kind === "keep" ? control.keep(plan) : recover(host, plan, cluster.invariants.mayFork),
      );
    } catch (error) {
      // An agent whose leader has none sends the operator there.
      if (error instanceof FleetRefusal) return undefined;
      throw error;
    }
    const pause = () => sleep(cluster.time, cluster.settings.electionTimeoutMs);
    if (plan.isContested) await cluster.settled(untilOthersStop(control, pause));
    return plan;
  }

  /** Consent covers the hosts that the text names, and only as many writes as it counts. */
  async #read(text: string, kept: SimulatedHost): Promise<void> {
    const own = await keysOnDisk(kept.node);
    for (const key of own.committed) this.chosen.add(key);
    for (const key of own.logged) if (!own.committed.has(key)) this.uncommitted.add(key);
    for (const [, name = "", count] of text.matchAll(SHOWN_LINE)) {
      const { logged } = await keysOnDisk(this.#world.cluster.node(name));
      const lacked = [...logged].filter((key) => !own.logged.has(key));
      for (const key of lacked.slice(0, Number(count))) this.shown.add(key);
    }
  }
}
