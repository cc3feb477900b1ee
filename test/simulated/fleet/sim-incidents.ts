/**
 * One mishap or some planned work, on a simulated fleet, watched with `holdfast health`. A
 * mishap must give exactly one cause, the right one, and its advice must end it. Planned work must
 * give no error. Consecutive seeds take each scenario in turn.
 */
import assert from "node:assert/strict";
import { incidentLines, incidentsOf } from "#assessment";
import type { FleetCommand } from "#fleet";
import { type Finding, findingText } from "#runbook";
import type { Assessment } from "#verdict";
import { SimulatedCluster } from "../cluster/harness.ts";
import { healthOf } from "./sim-health.ts";
import { SimulatedHost, type World } from "./sim-host.ts";
import { Operator } from "./sim-operator.ts";

type Hosts = readonly SimulatedHost[];

const DEAD_AFTER_MS = 14_000;
/** Elections end and reports expire within this time. */
const NOTICE_MS = 7_000;
const WAIT_MS_MAX = 120_000;
/** The zone of each host. Only "east" votes, if there is such a zone. */
const LAYOUTS = {
  three: ["a", "a", "a"],
  standby: ["a", "a", "a", "a"],
  crowded: ["a", "a", "b"],
  zones: ["a", "a", "b", "b", "c"],
  sites: ["east", "east", "east", "west", "west", "west"],
};

const textOf = ({ findings }: Assessment) =>
  incidentsOf(findings).flatMap(incidentLines).join("\n");

export class WatchedFleet implements World {
  readonly cluster: SimulatedCluster;
  readonly hosts: SimulatedHost[];
  settings: World["settings"];
  readonly #scenario: string;
  readonly #cuts = new Set<string>();

  constructor(seed: number) {
    const settings = { heartbeatMs: 200, logSegmentBytes: 64 * 1024 };
    this.cluster = new SimulatedCluster({ seed, size: 0, diskDelayMaxMs: 0, settings });
    this.#scenario = INCIDENTS[seed % INCIDENTS.length];
    const [layout] = SCENARIOS[this.#scenario];
    const size = layout === "zones" ? 5 : 3;
    const voterZones = layout === "sites" ? ["east"] : [];
    this.settings = { size, bootstrapExpect: size, deadAfterMs: DEAD_AFTER_MS, voterZones };
    this.hosts = LAYOUTS[layout].map((zone, at) => new SimulatedHost(this, `h${at + 1}`, zone));
  }

  srvRecords(): readonly string[] {
    return this.hosts.flatMap(({ node }) => node.peerUrls);
  }

  canReach(from: string, to: string): boolean {
    return !this.#cuts.has(`${from} ${to}`);
  }

  breach(text: string): void {
    this.cluster.invariants.breaches.push(text);
  }

  async run(): Promise<string> {
    for (const host of this.hosts) host.start();
    await this.cluster.until(() => this.#isConverged(), "the bootstrap", WAIT_MS_MAX);
    await this.cluster.put("key", "value");
    if (SCENARIOS[this.#scenario][0] !== "crowded") await this.untilGreen();
    await SCENARIOS[this.#scenario][1](this);
    await this.untilGreen();
    return this.#scenario;
  }

  get leader(): SimulatedHost | undefined {
    const leader = this.cluster.leader();
    return this.hosts.find(({ node }) => node === leader);
  }

  /** The hosts that have one of these roles or zones, from a random one on. */
  all(...words: string[]): SimulatedHost[] {
    const rows = this.leader.agent
      .overview()
      .status()
      .hosts.filter(({ role, zone }) => words.includes(role) || words.includes(zone));
    const hosts = this.hosts.filter(({ name }) => rows.some((row) => row.name === name));
    return [...hosts.splice(this.cluster.prng.below(hosts.length)), ...hosts];
  }

  cut(these: Hosts, those = this.hosts.filter((host) => !these.includes(host))): void {
    for (const [a, b] of these.flatMap(({ name }) => those.map((other) => [name, other.name]))) {
      this.#cuts.add(`${a} ${b}`).add(`${b} ${a}`);
      this.cluster.network.cut(a, b);
    }
  }

  heal(): void {
    this.#cuts.clear();
    this.cluster.network.heal();
    for (const host of this.hosts) host.start();
  }

  addHost(zone: string): void {
    this.hosts.push(new SimulatedHost(this, `h${this.hosts.length + 1}`, zone));
    this.hosts.at(-1).start();
  }

  async command(command: FleetCommand): Promise<void> {
    await this.cluster.settled(this.leader.agent.command(command, true));
  }

  /** Runs the `fleet drain` that a finding quotes. */
  drainAsAdvised({ action }: Finding): Promise<void> {
    const [, host] = /`holdfast ctl fleet drain (\w+)`/.exec(action) ?? assert.fail(action);
    return this.command({ kind: "drain", host, undo: false });
  }

  async disaster(hosts: Hosts): Promise<void> {
    this.cluster.invariants.mayFork = true;
    assert.ok(await new Operator(this).disaster(hosts), "every host refuses the command");
  }

  /** Demands one cause, with this code, which names `hosts` and whose text `says` so. */
  async cause(
    code: string,
    hosts: Hosts,
    says: RegExp,
    { tolerance = 0, afterMs = NOTICE_MS, inReach = this.hosts } = {},
  ): Promise<Finding> {
    await this.cluster.run(afterMs);
    const found = await healthOf(this, inReach);
    const text = `${this.#scenario}, with a tolerance of ${found.failureTolerance}:\n${textOf(found)}`;
    this.cluster.note(`operator: ${text}`);
    const causes = found.findings.filter(({ causedBy }) => causedBy === undefined);
    assert.deepEqual(
      [causes.map(({ state }) => state), found.failureTolerance],
      [[code], tolerance],
      text,
    );
    for (const { name } of hosts)
      assert.ok(`${causes[0].member} ${causes[0].problem}`.includes(name), text);
    assert.match(findingText(causes[0]), says);
    if (tolerance < 0)
      assert.doesNotMatch(
        found.problems.join(),
        /another host|fleet drain|replaces it with|removed as a voter/,
      );
    return causes[0];
  }

  async planned(command: FleetCommand): Promise<void> {
    await this.command(command);
    await this.untilGreen(({ severity }) => severity !== "error");
  }

  /** Waits until the fleet has converged without a finding, for several checks in a row. */
  async untilGreen(isAllowed?: (finding: Finding) => boolean): Promise<void> {
    const endMs = this.cluster.nowMs + WAIT_MS_MAX;
    for (let green = 0; green < 5;) {
      const found = await healthOf(this);
      const isWell = this.cluster.nowMs < endMs && (!isAllowed || found.findings.every(isAllowed));
      assert.ok(isWell, `${this.#scenario}:\n${textOf(found)}`);
      if (this.#isConverged()) await this.#correctFlags(found);
      green = found.isHealthy && found.findings.length === 0 && this.#isConverged() ? green + 1 : 0;
    }
  }

  /** After the votes have moved, the hosts are to be restarted with the new voter zones. */
  async #correctFlags({ problems }: Assessment): Promise<void> {
    const [, zone] = /one at a time with --voter-zones=(\w+)/.exec(problems.join()) ?? [];
    if (zone === undefined || this.settings.voterZones.includes(zone)) return;
    this.settings = { ...this.settings, voterZones: [zone] };
    await this.command({ kind: "restart", cancel: false });
  }

  #isConverged(): boolean {
    const { plan, hosts = [] } = this.leader?.agent?.overview().status() ?? {};
    const isPlaced = ({ name, isUp }: SimulatedHost) =>
      !isUp || hosts.some((row) => row.name === name && row.role !== "waiting");
    return plan?.state === "converged" && this.hosts.every(isPlaced);
  }
}

function crash(hosts: SimulatedHost[], count = hosts.length): SimulatedHost[] {
  for (const host of hosts.slice(0, count)) host.crash();
  return hosts.slice(0, count);
}

const VOTERS = ["leader", "voter"];
const NO_LINK = /no connection between.*check the network/;

const SCENARIOS: Record<string, [keyof typeof LAYOUTS, (fleet: WatchedFleet) => Promise<void>]> = {
  "dead voter": [
    "three",
    async (fleet) => {
      const dead = crash(fleet.all(...VOTERS), 1);
      await fleet.cause("unreachable", dead, /start another host/);
      await fleet.cause("unreachable", dead, /start another host/, { afterMs: DEAD_AFTER_MS });
      fleet.addHost("a");
    },
  ],
  "dead voter beside a standby": [
    "standby",
    async (fleet) => {
      const [standby] = fleet.all("standby");
      const dead = crash(fleet.all(...VOTERS), 1);
      await fleet.cause("unreachable", dead, new RegExp(`replaces it with ${standby.name}$`));
      const later = { tolerance: 1, afterMs: DEAD_AFTER_MS + NOTICE_MS };
      const missed = await fleet.cause(
        "standby-missing",
        dead,
        /was removed as a voter.*no standby is left/,
        later,
      );
      if (fleet.cluster.prng.chance(0.5)) fleet.addHost("a");
      else await fleet.drainAsAdvised(missed);
    },
  ],
  "dead standby": [
    "standby",
    async (fleet) => {
      await fleet.cause("standby-missing", crash(fleet.all("standby")), /start another host/, {
        tolerance: 1,
      });
      fleet.addHost("a");
      await fleet.untilGreen();
      crash([fleet.hosts.at(-1)]);
      fleet.addHost("a");
    },
  ],
  "dead replica": [
    "sites",
    async (fleet) => {
      const dead = crash(fleet.all("replica"), 1);
      await fleet.drainAsAdvised(
        await fleet.cause("replica-unreachable", dead, /drain/, { tolerance: 1 }),
      );
    },
  ],
  "dead majority": [
    "standby",
    async (fleet) => {
      await fleet.cause(
        "quorum-unknown",
        crash(fleet.all(...VOTERS), 2),
        /start any that are stopped/,
        { tolerance: -1 },
      );
      fleet.heal();
    },
  ],
  "emptied majority": [
    "three",
    async (fleet) => {
      const [survivor, ...others] = fleet.all(...VOTERS);
      for (const host of crash(others)) host.wipe();
      fleet.heal();
      await fleet.cause("no-quorum", others, /data of h\d, h\d is lost\..*holdfast disaster/, {
        tolerance: -1,
      });
      await fleet.disaster([survivor]);
    },
  ],
  "voter cut off": [
    "standby",
    async (fleet) => {
      const [voter] = fleet.all(...VOTERS);
      fleet.cut([voter]);
      await fleet.cause("partition", [voter], NO_LINK);
      fleet.heal();
    },
  ],
  "cut link": [
    "three",
    async (fleet) => {
      const [a, b] = fleet.all(...VOTERS);
      fleet.cut([a], [b]);
      await fleet.cause("partition", [a, b], NO_LINK);
      await fleet.cause("partition", [a, b], NO_LINK, { afterMs: 0, inReach: [a] });
      fleet.heal();
    },
  ],
  "standby cut from the leader": [
    "standby",
    async (fleet) => {
      const [[standby], { leader }] = [fleet.all("standby"), fleet];
      fleet.cut([standby], [leader]);
      await fleet.cause("partition", [standby, leader], NO_LINK, { tolerance: 1 });
      const status = await fleet.cluster.settled(standby.agent.status());
      assert.deepEqual([status.leader, status.healthyVoters], [leader.name, 3]);
      fleet.heal();
    },
  ],
  "cut between sites": [
    "sites",
    async (fleet) => {
      const [east, west] = [fleet.all("east"), fleet.all("west")];
      fleet.cut(west);
      await fleet.cause("partition", west, /between zone west .* and zone east/, { tolerance: 1 });
      await fleet.cause("partition", west, /down, or the link/, { tolerance: 1, inReach: east });
      await fleet.cause("quorum-unknown", east, /zone east/, {
        tolerance: -2,
        afterMs: 0,
        inReach: west,
      });
      fleet.heal();
    },
  ],
  "lost zone": [
    "zones",
    async (fleet) => {
      const dead = crash(fleet.all("a"));
      await fleet.cause("partition", dead, /^zone a .* does not respond/);
      fleet.heal();
    },
  ],
  "lost site": [
    "sites",
    async (fleet) => {
      const west = fleet.all("west");
      await fleet.cause("quorum-unknown", crash(fleet.all("east")), /recover from the replicas/, {
        tolerance: -2,
      });
      await fleet.disaster(west);
    },
  ],
  fork: [
    "three",
    async (fleet) => {
      const { cluster, hosts, leader } = fleet;
      const [alone] = fleet.all("voter");
      fleet.cut([alone]);
      await cluster.settled(cluster.putOn(leader.node, "majority", "value"));
      await cluster.run(NOTICE_MS);
      await fleet.disaster([alone]);
      await cluster.settled(cluster.putOn(alone.node, "recovered", "value"));
      fleet.heal();
      await fleet.cause("history-fork", hosts, /run `holdfast disaster` .* of the side to keep/);
      await fleet.disaster([cluster.prng.pick([alone, leader])]);
    },
  ],
  restart: ["standby", (fleet) => fleet.planned({ kind: "restart", cancel: false })],
  drain: [
    "standby",
    async (fleet) => {
      const host = fleet.all(...VOTERS)[0].name;
      await fleet.planned({ kind: "drain", host, undo: false });
      assert.deepEqual((await healthOf(fleet)).drained, [host]);
    },
  ],
  resize: [
    "standby",
    async (fleet) => {
      for (const size of [4, 3]) await fleet.planned({ kind: "resize", size });
    },
  ],
  switchover: ["sites", (fleet) => fleet.planned({ kind: "voter-zones", zones: ["west"] })],
  "third zone": [
    "crowded",
    async (fleet) => {
      await fleet.cause("zone-holds-quorum", [], /spread the voters/, { tolerance: 1 });
      fleet.addHost("c");
      await fleet.cause("zone-holds-quorum", [], /the fleet is moving its voters/, {
        tolerance: 1,
      });
    },
  ],
};

export const INCIDENTS = Object.keys(SCENARIOS);
