/**
 * A seeded run of a fleet under faults. Hosts crash, return, change their address, are cloned, lose
 * their disk, get an older one or die for good, the network splits, DNS is late, stale or down, and
 * an operator adds hosts, resizes, drains and restarts. Faults that destroy data are only injected
 * where a cluster can survive them, so no host may report a fork; crashes and partitions come at
 * any time. With voter zones there are two sites, whose link is cut, and between which the operator
 * moves the votes.
 */
import assert from "node:assert/strict";
import type { FleetCommand, FleetStatus } from "#fleet";
import { quorumSize } from "#quorum";
import { AlarmType } from "#wire";
import { SimulatedCluster } from "../cluster/harness.ts";
import type { NodeImage } from "../cluster/node.ts";
import { SimulatedHost, type World } from "./sim-host.ts";
import { assertNoOperatorNeeded } from "./sim-operator.ts";

const SAMPLE_MS = 100;
const FAULTS_MS = 40_000;
const SETTLE_MS_MAX = 120_000;
/** A leader takes a member for healthy for up to an election timeout after it died. */
const NOTICE_MS = 1_500;
/** No other fault comes this long before or after a rollback, so that the peers can detect it. */
const CALM_MS = 4_000;
/** Limits on the number of hosts: after adding a single host, and after adding a group. */
const HOSTS_MAX = 7;
const SCALED_HOSTS_MAX = 9;
const VOTER_ZONES = [["z0"], ["z1"], ["z1"], ["z0", "z1"]];

interface Row {
  readonly id: string;
  readonly isLearner: boolean;
}

export class SimulatedFleet implements World {
  readonly cluster: SimulatedCluster;
  readonly hosts: SimulatedHost[] = [];
  readonly settings: World["settings"];
  /** How often each fault was injected. */
  readonly faults = new Map<string, number>();
  readonly #kinds: readonly Fault[];
  readonly #gone = new Set<SimulatedHost>();
  /** Hosts that do not know their cluster's ID, because they are new or lost their disk. */
  readonly #unaware = new Set<SimulatedHost>();
  /** The id of the member whose data each host holds. */
  readonly #data = new Map<SimulatedHost, string>();
  /** An earlier disk of each host. */
  readonly #images = new Map<SimulatedHost, NodeImage>();
  readonly #clusters = new Set<string>();
  readonly #acknowledged: string[] = [];
  /** Hosts whose member the leader may remove: drained hosts, and clones that share their ID. */
  readonly #drainable = new Set<string>();
  readonly #drainedIds = new Set<string>();
  /** A DNS fault: until `untilMs`, lookups return these outdated records, or fail. */
  #dns: { untilMs: number; records?: readonly string[] | undefined } = { untilMs: 0 };
  #cut = new Set<string>();
  #config: { applied: number; rows: readonly Row[] } = { applied: 0, rows: [] };
  #size: number;
  /** The smallest cluster size that was ever requested, or 0 once a host was drained. */
  #sizeMin: number;
  #writes = 0;
  /** Every zone that has ever been allowed to vote. Empty without voter zones. */
  readonly #allowed = new Set<string>();

  constructor(seed: number, mix: keyof typeof MIXES) {
    this.#kinds = MIXES[mix];
    this.cluster = new SimulatedCluster({
      seed,
      size: 0,
      diskDelayMaxMs: 0,
      settings: { heartbeatMs: 200, logSegmentBytes: 64 * 1024 },
    });
    const { prng } = this.cluster;
    if (mix === "replicas") {
      this.#size = 3;
      this.#sizeMin = 3;
      this.settings = { size: 3, bootstrapExpect: 2, deadAfterMs: 5_000, voterZones: ["z0"] };
      this.#allowed.add("z0");
      for (let at = 0; at < 6; at += 1) this.#addHost(`z${at % 2}`);
      return;
    }
    const count = 3 + prng.below(4);
    const zones = 1 + prng.below(3);
    this.#size = count >= 5 && prng.below(2) === 0 ? 5 : 3;
    this.#sizeMin = this.#size;
    this.settings = { size: this.#size, bootstrapExpect: quorumSize(count), deadAfterMs: 5_000 };
    for (let at = 1; at <= count; at += 1) this.#addHost(`z${prng.below(zones)}`);
  }

  #addHost(zone: string): SimulatedHost {
    const host = new SimulatedHost(this, `h${this.hosts.length + 1}`, zone);
    this.hosts.push(host);
    this.#unaware.add(host);
    return host;
  }

  srvRecords(): readonly string[] | undefined {
    if (this.cluster.nowMs < this.#dns.untilMs) return this.#dns.records;
    return this.hosts.flatMap(({ node }) => node.peerUrls);
  }

  decided(text: string): void {
    const name = /^remove (\w+): it is drained/.exec(text)?.[1];
    if (name !== undefined && !this.#drainable.has(name)) this.breach(`${name} was never drained`);
    const promoted = this.hosts.find((host) => text === `promote ${host.name} to a voter`);
    if (promoted === undefined || !this.#hasVoterZones) return;
    if (!this.#allowed.has(promoted.zone)) this.breach(`${promoted.name} was to stay a replica`);
    if (promoted.zone !== "z0") this.#count("vote at the second site");
  }

  #count(kind: string): void {
    this.faults.set(kind, (this.faults.get(kind) ?? 0) + 1);
  }

  get #hasVoterZones(): boolean {
    return this.#allowed.size > 0;
  }

  canReach(from: string, to: string): boolean {
    return this.#cut.has(from) === this.#cut.has(to);
  }

  breach(text: string): void {
    this.cluster.invariants.breaches.push(text);
  }

  async run(): Promise<void> {
    const { cluster } = this;
    // Half of the runs have faults during the bootstrap.
    const isCalm = cluster.prng.below(2) === 0;
    for (const host of this.hosts) if (isCalm || cluster.prng.below(4) > 0) host.start();
    await this.#pass(isCalm ? (this.#hasVoterZones ? 12_000 : 8_000) : 0);
    const endMs = cluster.nowMs + FAULTS_MS;
    while (cluster.nowMs < endMs) {
      await this.#inject();
      await this.#pass(cluster.prng.below(cluster.prng.below(3) === 0 ? 7_000 : 1_500));
    }
    this.#partition([]);
    const alive = this.hosts.filter((host) => !this.#gone.has(host));
    for (const host of alive) {
      // The operator gives each clone an id of its own.
      if (host.hostId !== `id-${host.name}`) this.#changeId(host, `id-${host.name}`);
      host.start();
    }
    await this.#settle(alive);
    for (const key of this.#acknowledged) {
      assert.equal(cluster.read(await cluster.untilLeader(), key), key, `lost the write of ${key}`);
    }
  }

  async #settle(alive: SimulatedHost[]): Promise<void> {
    const endMs = this.cluster.nowMs + SETTLE_MS_MAX;
    for (;;) {
      await this.#pass(1_000, false);
      const status = this.#leader()?.agent?.overview().status();
      const drained = status?.hosts.find(({ isDrained }) => isDrained);
      if (drained !== undefined) this.#command({ kind: "drain", host: drained.id, undo: true });
      else if (status !== undefined && this.#isSettled(status, alive)) return;
      if (this.cluster.nowMs < endMs) continue;
      const views = alive.map(
        ({ name, agent }) => `${name}: ${JSON.stringify(agent?.overview().status().plan)}`,
      );
      assert.fail(`did not converge\n${views.join("\n")}\n${JSON.stringify(status?.hosts)}`);
    }
  }

  /** If the voter zones have too few hosts, the operator starts another there. */
  #isSettled(status: FleetStatus, alive: SimulatedHost[]): boolean {
    if (!this.#hasVoterZones) return isSettled(status, alive.length);
    const { voterZones = [], size, plan } = status;
    const inside = alive.filter(({ zone }) => voterZones.includes(zone)).length;
    if (inside >= size) return isSettled(status, inside) && hasReplicas(status, alive);
    if (plan.rule !== "no-standby") return false;
    const host = this.#addHost(voterZones[0] as string);
    alive.push(host);
    host.start();
    return false;
  }

  #leader(): SimulatedHost | undefined {
    const node = this.cluster.leader();
    return this.hosts.find((host) => host.node === node);
  }

  async #pass(ms: number, isWriting = true): Promise<void> {
    for (let left = ms; left > 0; left -= SAMPLE_MS) {
      await this.cluster.run(Math.min(left, SAMPLE_MS));
      this.#check();
      if (isWriting && this.cluster.prng.below(5) === 0) this.#write();
    }
  }

  #write(): void {
    const { live, prng } = this.cluster;
    const node = live[prng.below(Math.max(1, live.length))];
    if (node === undefined) return;
    this.#writes += 1;
    const key = `k${this.#writes}`;
    const outcome = Promise.allSettled([this.cluster.putOn(node, key, key)]);
    void outcome.then(([{ status }]) => status === "fulfilled" && this.#acknowledged.push(key));
  }

  #check(): void {
    assertNoOperatorNeeded(this);
    for (const host of this.hosts) {
      const report = host.agent?.report();
      if (report === undefined) continue;
      const { cluster, member, hasData } = report;
      if (cluster !== undefined) this.#unaware.delete(host);
      if (!hasData) this.#data.delete(host);
      if (member === undefined) continue;
      if (member.hasLostData === true) this.#data.delete(host);
      else this.#data.set(host, member.id);
      if (cluster?.incarnation !== undefined)
        this.#clusters.add(`${cluster.id}/${cluster.incarnation}`);
      if (member.applied > this.#config.applied) this.#adopt(host, member.applied, member.members);
    }
    assert.ok(this.#clusters.size <= 1, `two clusters: ${[...this.#clusters]}`);
    const voters = this.#voters();
    assert.ok(voters.length === 0 || this.#hasQuorum(voters), `too few of ${voters} have data`);
  }

  /** Checks a sampled member list. Samples are more frequent than the steps that add a host. */
  #adopt({ node }: SimulatedHost, applied: number, rows: readonly Row[]): void {
    const learners = rows.filter(({ isLearner }) => isLearner);
    // A rolled-back member replaces itself with a learner, beside the one that the fleet adds.
    const repairs =
      node.member?.alarms().filter(({ alarm }) => alarm === AlarmType.TIME_TRAVEL) ?? [];
    assert.ok(this.#hasVoterZones || learners.length <= 1 + repairs.length, "two learners at once");
    const known = new Set(this.#config.rows.map(({ id }) => id));
    const unannounced = rows.filter(({ id, isLearner }) => !isLearner && !known.has(id));
    assert.ok(known.size === 0 || unannounced.length === 0, "a voter was never a learner");
    this.#config = { applied, rows };
  }

  #voters(): string[] {
    return this.#config.rows.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
  }

  #hasQuorum(voters: readonly string[], without?: SimulatedHost): boolean {
    const held = [...this.#data].filter(([host]) => host !== without).map(([, id]) => id);
    return voters.filter((id) => held.includes(id)).length >= quorumSize(voters.length);
  }

  /**
   * Whether a quorum survives the loss of this host, both among the current voters and after any
   * membership change that may be under way.
   */
  #mayLose(host: SimulatedHost): boolean {
    if (this.#unaware.size + 1 >= this.settings.bootstrapExpect) return false;
    const voters = this.#voters();
    const hosts = this.#leader()?.agent?.overview().status().hosts ?? [];
    const replicas = hosts.filter(({ role }) => role === "replica").map((row) => row.memberId);
    const all = this.#config.rows.map(({ id }) => id).filter((id) => !replicas.includes(id));
    const larger = all.map((id) => [...new Set([...voters, id])]);
    const mayShrink = all.length > Math.min(3, this.#sizeMin);
    const smaller = mayShrink ? voters.map((id) => voters.filter((other) => other !== id)) : [];
    return [voters, ...larger, ...smaller].every((ids) => this.#hasQuorum(ids, host));
  }

  #partition(side: readonly string[]): void {
    const { network } = this.cluster;
    this.#cut = new Set(side);
    network.heal();
    network.partition([
      side,
      this.hosts.map(({ name }) => name).filter((name) => !side.includes(name)),
    ]);
  }

  #command(command: FleetCommand): void {
    const sent = this.#leader()?.agent?.command(command, true);
    void Promise.allSettled([sent]).then(([{ status }]) =>
      this.cluster.note(`${command.kind} ${status}`),
    );
  }

  async #inject(): Promise<void> {
    const { prng } = this.cluster;
    const alive = this.hosts.filter((host) => !this.#gone.has(host));
    const host =
      (prng.below(3) === 0 && this.#leader()) || (alive[prng.below(alive.length)] as SimulatedHost);
    const kind = prng.pick(this.#kinds);
    for (const each of alive) this.#takeImage(each);
    if (kind === "rollback" && this.#images.has(host)) {
      this.#partition([]);
      for (const each of alive) each.start();
      await this.#pass(CALM_MS);
    }
    if (!this.#mayInject(kind, host)) return;
    this.cluster.note(`fault: ${kind} ${host.name}`);
    this.#count(kind);
    switch (kind) {
      case "crash":
        return host.crash();
      case "return":
        return alive
          .filter(({ isUp }) => !isUp)
          .forEach((down) => prng.below(3) > 0 && down.start());
      case "blackout":
        for (const each of alive) each.crash();
        await this.#pass(prng.below(8_000));
        return alive.forEach((each) => each.start());
      case "move":
        host.crash();
        host.move();
        return host.start();
      case "wipe":
      case "lose":
        return this.#destroy(host, kind);
      case "rollback":
        return this.#rollBack(host);
      case "partition":
        return this.#partition(
          alive.filter((each) => each === host || prng.below(3) === 0).map(({ name }) => name),
        );
      case "heal":
        return this.#partition([]);
      case "resize":
        this.#size = 1 + prng.below(5);
        this.#sizeMin = Math.min(this.#sizeMin, this.#size);
        return this.#command({ kind: "resize", size: this.#size });
      case "drain":
        return this.#drain(host);
      case "dns": {
        const records = prng.below(2) === 0 ? this.srvRecords() : undefined;
        this.#dns = { untilMs: this.cluster.nowMs + prng.below(15_000), records };
        return;
      }
      case "clone":
        return this.#changeId(this.#addClone(host), host.hostId);
      case "clone-disk":
        return this.#cloneWithDisk(host);
      case "same-id":
        this.#changeId(host, (alive[prng.below(alive.length)] as SimulatedHost).hostId);
        await this.#pass(prng.below(4_000));
        return prng.below(2) === 0 ? this.#drain(host) : undefined;
      case "scale":
        return this.#scaleDuringOutage(alive);
      case "restart":
        return this.#command({ kind: "restart", cancel: false });
      case "cut-sites":
        return this.#partition(alive.filter(({ zone }) => zone === "z0").map(({ name }) => name));
      case "switchover": {
        const zones = prng.pick(VOTER_ZONES);
        for (const zone of zones) this.#allowed.add(zone);
        return this.#command({ kind: "voter-zones", zones });
      }
    }
  }

  #mayInject(kind: Fault, host: SimulatedHost): boolean {
    const { bootstrapExpect } = this.settings;
    const freeSlots = HOSTS_MAX - this.hosts.length;
    const isEstablished = this.#unaware.size === 0;
    switch (kind) {
      case "wipe":
      case "lose":
        return this.#mayLose(host);
      case "rollback":
        return this.#images.has(host) && this.#leader() !== undefined && this.#mayLose(host);
      case "clone":
        return freeSlots > 0 && (isEstablished || this.#clusters.size === 0);
      case "clone-disk":
        // No clones during a partition: sim-forks.ts has the copies that are cut off.
        return freeSlots > 0 && isEstablished && this.#cut.size === 0 && this.#isListedVoter(host);
      case "same-id":
        return isEstablished;
      case "scale":
        return this.hosts.length + bootstrapExpect <= SCALED_HOSTS_MAX && isEstablished;
      default:
        return true;
    }
  }

  #isListedVoter({ agent, node }: SimulatedHost): boolean {
    const member = agent?.report().member;
    const row = member?.members.find(({ id }) => id === member.id);
    const isServing = member?.isServing === true && this.#leader() !== undefined;
    return isServing && row?.isLearner === false && row.peerUrls[0] === node.peerUrls[0];
  }

  #drain(host: SimulatedHost): void {
    const known = this.#leader()?.agent?.overview().status().hosts ?? [];
    const id = known.find(({ name }) => name === host.name)?.id ?? host.hostId;
    const isUnknownClone = ({ name, hostId }: SimulatedHost): boolean =>
      hostId === id && !known.some((row) => row.name === name && row.id === id);
    for (const { name } of [host, ...this.hosts.filter(isUnknownClone)]) this.#drainable.add(name);
    this.#drainedIds.add(id);
    this.#sizeMin = 0;
    this.#command({ kind: "drain", host: host.name, undo: false });
  }

  #changeId(host: SimulatedHost, hostId: string): void {
    if (this.#drainedIds.has(hostId)) this.#drainable.add(host.name);
    host.crash();
    host.hostId = hostId;
    host.start();
  }

  #addClone({ name, zone }: SimulatedHost): SimulatedHost {
    const clone = this.#addHost(zone);
    this.#partition([...this.#cut, ...(this.#cut.has(name) ? [clone.name] : [])]);
    return clone;
  }

  /** Clones a host with its disk. The original keeps running, or restarts along with its clone. */
  async #cloneWithDisk(original: SimulatedHost): Promise<void> {
    const id = this.#data.get(original);
    if (this.cluster.prng.below(2) === 0) original.crash();
    const clone = this.#addClone(original);
    clone.node.putBack(original.node.image());
    this.#changeId(clone, original.hostId);
    original.start();
    const endMs = this.cluster.nowMs + SETTLE_MS_MAX;
    while (clone.agent?.report().setAside.some((path) => path.endsWith("-copy")) !== true) {
      await this.#pass(SAMPLE_MS);
      // The original may leave the cluster meanwhile, and its clone then finds itself removed.
      if (!this.#voters().includes(id ?? "")) return;
      assert.equal(clone.agent?.report().member, undefined, "the clone runs the original's member");
      assert.ok(this.cluster.nowMs < endMs, "the clone keeps its copy");
      for (const host of this.hosts) if (!this.#gone.has(host)) host.start();
    }
  }

  /** Enough new hosts for a bootstrap arrive while they cannot reach the others. */
  async #scaleDuringOutage(alive: readonly SimulatedHost[]): Promise<void> {
    const added = Array.from({ length: this.settings.bootstrapExpect }, () => this.#addHost("z0"));
    this.#partition(alive.map(({ name }) => name));
    for (const host of added) host.start();
    await this.#pass(5_000);
  }

  /** The disk of a voter that could elect itself would fork the timeline. */
  #takeImage(host: SimulatedHost): void {
    if (this.#images.has(host) || this.#unaware.has(host)) return;
    const rows = host.agent?.report().member?.members ?? [];
    if (rows.filter(({ isLearner }) => !isLearner).length >= 3)
      this.#images.set(host, host.node.image());
  }

  async #rollBack(host: SimulatedHost): Promise<void> {
    host.rollBack(this.#images.get(host) as NodeImage);
    // With a second old disk, two members could form a majority of a former member list.
    this.#images.clear();
    this.#data.delete(host);
    host.start();
    await this.#pass(CALM_MS);
  }

  async #destroy(host: SimulatedHost, kind: "wipe" | "lose"): Promise<void> {
    host.crash();
    host.wipe();
    this.#data.delete(host);
    if (kind === "lose") this.#gone.add(host);
    else {
      this.#unaware.add(host);
      host.start();
    }
    await this.#pass(NOTICE_MS);
  }
}

export const FAULTS = [
  ...(["crash", "crash", "return", "return", "return", "blackout", "move"] as const),
  ...(["wipe", "wipe", "wipe", "lose", "partition", "partition", "heal", "heal"] as const),
  ...(["resize", "drain", "restart", "scale", "scale", "rollback", "rollback"] as const),
  ...(["dns", "clone", "clone-disk", "clone-disk", "same-id"] as const),
] as const;
const SITE_FAULTS = [
  ...(["cut-sites", "cut-sites", "heal", "heal", "return"] as const),
  ...Array.from({ length: 10 }, () => "switchover" as const),
] as const;
const MIXES = {
  faults: FAULTS,
  replicas: [...FAULTS, ...SITE_FAULTS],
  hardware: ["crash", "return", "wipe", "rollback", "rollback", "partition", "heal", "move"],
} as const;
type Fault = (typeof FAULTS | typeof SITE_FAULTS)[number];

/** Every host outside the voter zones runs a healthy replica. */
function hasReplicas(status: FleetStatus, alive: readonly SimulatedHost[]): boolean {
  const { hosts, voterZones = [] } = status;
  const replicas = hosts.filter(({ role, health }) => role === "replica" && health === "healthy");
  return alive.every(
    ({ name, zone }) => voterZones.includes(zone) || replicas.some((row) => row.name === name),
  );
}

/** No zone has two voters more than a zone that has a standby that responds. */
function isSpread({ hosts, zones = [] }: FleetStatus): boolean {
  const most = Math.max(...zones.map(({ voters }) => voters.length));
  const countIn = (zone: string): number =>
    zones.find((one) => one.zone === zone)?.voters.length ?? 0;
  const standbys = hosts.filter(({ role, health }) => role === "standby" && health !== "down");
  return standbys.every(({ zone }) => countIn(zone) + 2 > most);
}

function isSettled(status: FleetStatus, hosts: number): boolean {
  const { plan, size, voters, healthyVoters, standbys } = status;
  if (hosts < size) return plan.rule === "no-standby" && healthyVoters === hosts;
  return (
    plan.state === "converged" && voters === size && standbys === hosts - size && isSpread(status)
  );
}
