/** A simulated fleet: three voters in the east, and three replicas in the west, 40 ms away. */
import assert from "node:assert/strict";
import { EtcdError } from "#errors";
import type { FleetStatus } from "#fleet";
import { decodeKeyValue, emptyRangeRequest } from "#wire";
import { SimulatedCluster } from "../cluster/harness.ts";
import type { ClusterMember } from "../cluster/node.ts";
import { SimulatedHost, type World } from "./sim-host.ts";
import { assertNoOperatorNeeded, Operator } from "./sim-operator.ts";
import { SiteClients, type Write } from "./sim-site-clients.ts";

export type Site = "east" | "west";

export const DEAD_AFTER_MS = 5_000;
const ROUND_TRIP_MS = 40;
const SAMPLE_MS = 200;
const WAIT_MS_MAX = 120_000;
const LEASE = 7n;
/** A renewal that is sent into a cut link takes a request timeout to fail. */
const LEASE_TTL_SECONDS = 20;

export class TwoSites implements World {
  readonly cluster: SimulatedCluster;
  readonly hosts: SimulatedHost[];
  readonly settings = {
    size: 3,
    bootstrapExpect: 2,
    deadAfterMs: DEAD_AFTER_MS,
    voterZones: ["east"],
  };
  readonly clients: Readonly<Record<Site, SiteClients>>;
  /** The ID and incarnation of every cluster that a member has run in. */
  readonly clusters = new Set<string>();
  /** The leaders' decisions since the start was complete. */
  readonly decisions: string[] = [];
  readonly operator = new Operator(this);
  /** After a recovery, the hosts that the operator keeps if a fork is reported. */
  kept: readonly SimulatedHost[] | undefined;
  #isCut = false;
  #running: Promise<unknown> = Promise.resolve();

  constructor(seed: number) {
    this.cluster = new SimulatedCluster({
      seed,
      size: 0,
      diskDelayMaxMs: 0,
      settings: { heartbeatMs: 200, logSegmentBytes: 64 * 1024 },
      siteRoundTripsMs: [ROUND_TRIP_MS, 0, 0],
      siteOf: (host) => Number(host.includes("west")),
    });
    this.hosts = ["east", "west"].flatMap((site) =>
      [1, 2, 3].map((number) => new SimulatedHost(this, `${site}${number}`, site)),
    );
    const clientsOf = (site: Site) => new SiteClients(this.cluster, this.hostsOf(site));
    this.clients = { east: clientsOf("east"), west: clientsOf("west") };
  }

  srvRecords(): readonly string[] {
    return this.hosts.flatMap(({ node }) => node.peerUrls);
  }

  decided(text: string): void {
    this.decisions.push(text);
  }

  canReach(from: string, to: string): boolean {
    return !this.#isCut || from.startsWith("west") === to.startsWith("west");
  }

  breach(text: string): void {
    this.cluster.invariants.breaches.push(text);
  }

  hostsOf(site: Site): SimulatedHost[] {
    return this.hosts.filter(({ zone }) => zone === site);
  }

  get leader(): SimulatedHost | undefined {
    const leader = this.cluster.leader();
    return this.hosts.find(({ node }) => node === leader);
  }

  get acknowledged(): Write[] {
    return [...this.clients.east.acknowledged, ...this.clients.west.acknowledged];
  }

  /** Starts the hosts, and then the clients, which rest for `restMs` after each write. */
  async start(restMs: number): Promise<void> {
    const { cluster, clients } = this;
    for (const host of this.hosts) host.start();
    await this.untilVotesIn("east");
    const leaseGrant = { id: LEASE, ttlSeconds: LEASE_TTL_SECONDS };
    await cluster.retried((node) => cluster.propose(node, { kind: "leaseGrant", leaseGrant }));
    await cluster.put("leased", "leased", LEASE);
    this.#running = Promise.all([clients.east.run(LEASE, restMs), clients.west.run(LEASE, restMs)]);
    this.decisions.length = 0;
    await this.run(1_000);
  }

  /** The operator's command, sent to a host of that site. */
  async switchOver(site: Site): Promise<void> {
    const { agent } = this.hostsOf(site)[0] as SimulatedHost;
    assert.ok(agent !== undefined);
    const sent = agent.command({ kind: "voter-zones", zones: [site] }, true);
    // A fault may take the response. The decisions show whether the command was accepted.
    void sent.catch((error: unknown) => this.cluster.note(`warn: no response: ${String(error)}`));
    await this.cluster.until(() => this.decisions.length > 0, "the command to be accepted");
  }

  cut(): void {
    const names = (site: Site) => this.hostsOf(site).map(({ name }) => name);
    this.cluster.note("fault: the link is cut");
    this.#isCut = true;
    this.cluster.network.partition([names("east"), names("west")]);
  }

  /** Restores the link, and starts the hosts that are down. */
  heal(): void {
    this.cluster.note("fault: over");
    this.#isCut = false;
    this.cluster.network.heal();
    for (const host of this.hosts) host.start();
  }

  async run(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= SAMPLE_MS) {
      await this.cluster.run(Math.min(left, SAMPLE_MS));
      if (this.kept === undefined) assertNoOperatorNeeded(this);
      else await this.operator.attend(this.kept);
      for (const { running } of this.cluster.live) {
        const { clusterId, incarnation } = running;
        if (incarnation !== undefined) this.clusters.add(`${clusterId}/${incarnation}`);
      }
    }
  }

  async until(isDone: (status: FleetStatus) => boolean): Promise<void> {
    let status: FleetStatus | undefined;
    for (let ms = 0; ms < WAIT_MS_MAX; ms += SAMPLE_MS) {
      await this.run(SAMPLE_MS);
      status = this.leader?.agent?.overview().status();
      if (status !== undefined && isDone(status)) return;
    }
    assert.fail(`stuck after:\n${this.decisions.join("\n")}\n${JSON.stringify(status)}`);
  }

  /** Runs until the hosts of `site` are healthy voters, and the others healthy replicas. */
  untilVotesIn(site: Site): Promise<void> {
    return this.until(
      ({ plan, hosts }) =>
        plan.state === "converged" &&
        hosts.length === this.hosts.length &&
        hosts.every(
          ({ zone, role, health }) =>
            health === "healthy" &&
            (zone === site ? role === "voter" || role === "leader" : role === "replica"),
        ),
    );
  }

  /**
   * Stops the clients. Every host must have the lease, and at its own revision each write that the
   * operator has not discarded.
   */
  async finish(): Promise<void> {
    const { cluster, clients } = this;
    clients.east.stop();
    clients.west.stop();
    await cluster.settled(this.#running);
    await cluster.untilApplied();
    assert.equal(cluster.live.length, this.hosts.length);
    await cluster.sameHash();
    for (const node of cluster.live) assert.equal(cluster.read(node, "leased"), "leased");
    const { running } = await cluster.untilLeader();
    for (const { key, revision } of this.acknowledged) {
      if (this.operator.shown.has(key)) continue;
      const found = modRevisionOf(running, key);
      if (found !== undefined && this.operator.uncommitted.has(key)) continue;
      assert.equal(found, revision, `lost the write of ${key}`);
    }
  }
}

function modRevisionOf(member: ClusterMember, key: string): number | undefined {
  const found = member.kv.range({ ...emptyRangeRequest(), key });
  if (found instanceof EtcdError) throw found;
  return found.kvs.map((kv) => decodeKeyValue(kv).modRevision)[0];
}
