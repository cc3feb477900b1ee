/**
 * Checks that packets get through the container network. In each round it sends probes to a few
 * other hosts, and reports failures as problems.
 */
import { errorText } from "#base";
import type { Ports } from "../agent/ports.ts";
import { type Problems, summarize } from "../agent/problems.ts";
import type { SubnetRegistry } from "../agent/registry.ts";
import { type SubnetLease, listSubnets } from "#subnet-store";
import { containerMtu, type Local, probeAddress, VXLAN_DEFAULT_PORT } from "../kernel/plan.ts";
import { Echo, ECHO_BYTES_MIN } from "./echo.ts";
import { ReportBoard } from "./report-board.ts";
import { Senders } from "./senders.ts";
import {
  assessProbes,
  type ProbeOutcome,
  type ProbeReport,
  type ProbeAssessment,
} from "./verdict.ts";

const ROUND_MS = 3_000;
/**
 * The delay between probe rounds at startup. It is short because peers start probing this host as
 * soon as it has a lease.
 */
const STARTING_MS = 250;
/**
 * How many hosts are probed in a round. An isolated host also asks at most this many hosts to probe
 * it.
 */
const SAMPLE_SIZE = 3;
/** The maximum number of hosts that are probed at their own request in one round. Others wait. */
const REQUESTERS_MAX = 8;
/** How long to wait for the hosts that were asked to probe this host. */
const WAIT_TIMEOUT_MS = 20_000;
const ATTEMPTS = 2;
/** The size of the IP and UDP headers, by address family. */
const HEADER_BYTES = { 4: 28, 6: 48 } as const;

export class Prober {
  readonly counts: Record<ProbeOutcome, number> = { ok: 0, lost: 0, "too-large": 0 };
  readonly #ports: Ports;
  readonly #problems: Problems;
  readonly #registry: SubnetRegistry;
  readonly #board: ReportBoard;
  readonly #senders: Senders;
  /** One echo socket for each address family; empty while not listening. */
  #echoes: Echo[] = [];
  #listensOn = "";
  /** The peers whose last probe failed, the least recently probed first. */
  readonly #failing = new Set<string>();
  #reached: readonly string[] = [];
  #witnesses: readonly string[] = [];
  #cursor: number | undefined;
  #isStopped = false;
  #wasIsolated = false;
  #askedMs = -Infinity;
  #report: { readonly self: string; readonly report: ProbeReport } | undefined;

  constructor(ports: Ports, problems: Problems, registry: SubnetRegistry) {
    this.#ports = ports;
    this.#problems = problems;
    this.#registry = registry;
    this.#board = new ReportBoard(ports, registry);
    this.#senders = new Senders(ports.clock);
  }

  /**
   * Runs one round of probes, and resolves to the delay before the next. `local` is undefined while
   * the host is not set up. `skipped` has the keys of the leases without a route.
   */
  async round(local: Local | undefined, skipped: ReadonlyMap<string, unknown>): Promise<number> {
    await this.#listen(local);
    const isProbed = (lease: SubnetLease): boolean =>
      lease.probePort !== undefined &&
      lease.publicIp !== local?.self.publicIp &&
      !skipped.has(lease.key);
    const leases = this.#echoes.length > 0 ? this.#registry.leases.filter(isProbed) : [];
    if (local) this.#senders.expect(local.config, leases);
    const peers = new Map(leases.map((lease) => [lease.v4.text, lease]));
    for (const peer of this.#failing) if (!peers.has(peer)) this.#failing.delete(peer);
    const self = local?.subnets.v4.text ?? "";
    const requesters = [...this.#board.read()]
      .filter(([peer, { asks }]) => peers.has(peer) && asks.includes(self))
      .map(([peer]) => peer)
      .slice(0, REQUESTERS_MAX);
    const probes = this.#sample([...peers.keys()], requesters).flatMap((peer) => {
      const lease = peers.get(peer);
      return lease && local ? [this.#probe(local, lease).then((one) => [peer, one] as const)] : [];
    });
    const outcomes = new Map(await Promise.all(probes));
    if (this.#isStopped) return ROUND_MS;
    const heard = [...outcomes.keys()].filter((peer) => {
      const lease = peers.get(peer);
      return lease && local && this.#senders.hears(local.config, lease);
    });
    const verdict = assessProbes(self, outcomes, heard, this.#board.read());
    this.#record(self, outcomes, { requesters, heard }, verdict);
    this.#raise(local, peers, outcomes, verdict);
    return local === undefined ? STARTING_MS : ROUND_MS;
  }

  /** Brings this host's probe report in the store up to date. Rejects with StoreError. */
  publish(): Promise<void> {
    return this.#board.write(this.#report);
  }

  /** Ends the round in progress at once, without a result. */
  stop(): void {
    this.#isStopped = true;
    this.#close();
  }

  #close(): void {
    for (const echo of this.#echoes) echo.close();
    this.#echoes = [];
    this.#listensOn = "";
  }

  async #listen(local: Local | undefined): Promise<void> {
    const port = local?.self.probePort;
    if (local === undefined || port === undefined) {
      this.#problems.set("probe-unavailable", undefined);
      return this.#close();
    }
    const { config, subnets } = local;
    const addresses = listSubnets(subnets).map((subnet) => probeAddress(config, subnet));
    if (addresses.join() === this.#listensOn) return;
    this.#close();
    try {
      for (const [index, { network }] of (config.v6
        ? [config.v4, config.v6]
        : [config.v4]
      ).entries()) {
        const address = addresses[index];
        if (address === undefined) continue;
        const echo = new Echo(this.#ports, (from) => this.#senders.admit(network, from));
        await echo.listen(address, port);
        this.#echoes.push(echo);
      }
      this.#listensOn = addresses.join();
      this.#problems.set("probe-unavailable", undefined);
    } catch (error) {
      this.#close();
      const detail = `cannot listen for overlay probes: ${errorText(error)}; set --probe-port`;
      this.#problems.set("probe-unavailable", detail);
    }
  }

  /**
   * Picks the peers to probe in this round. It includes peers that responded in the last round.
   * Otherwise the sample might consist only of dead hosts, and this host would seem to be cut off.
   */
  #sample(peers: readonly string[], requesters: readonly string[]): string[] {
    const start = (this.#cursor ??= this.#ports.entropy.bytes(2).readUInt16BE());
    this.#cursor += SAMPLE_SIZE;
    const inTurn = peers.slice(0, SAMPLE_SIZE).map((_, at) => peers[(start + at) % peers.length]);
    const [retried] = this.#failing;
    const asked = this.#report?.report.asks ?? [];
    const all = [...this.#reached, ...this.#witnesses, ...asked, ...requesters, ...inTurn, retried];
    return [...new Set(all)].filter((peer) => peer !== undefined);
  }

  async #probe(local: Local, peer: SubnetLease): Promise<ProbeOutcome> {
    const passes = async (isFullSize: boolean): Promise<boolean> => {
      const answers = listSubnets(peer).map(async (subnet, index) => {
        const echo = this.#echoes[index];
        if (echo === undefined) return true;
        const fullSize = containerMtu(local) - HEADER_BYTES[subnet.family];
        const address = probeAddress(local.config, subnet);
        return await echo.ask(address, peer.probePort ?? 0, isFullSize ? fullSize : ECHO_BYTES_MIN);
      });
      return (await Promise.all(answers)).every(Boolean);
    };
    for (let count = 0; count < ATTEMPTS; count += 1) if (await passes(true)) return "ok";
    if (!(await passes(false))) return "lost";
    // A small probe got through, so try the large probe again. The earlier large probes may have
    // failed only because the peer was still down.
    return (await passes(true)) ? "ok" : "too-large";
  }

  #record(
    self: string,
    outcomes: ReadonlyMap<string, ProbeOutcome>,
    { requesters, heard }: Record<"requesters" | "heard", readonly string[]>,
    { witnesses, isAtFault }: ProbeAssessment,
  ): void {
    for (const [peer, outcome] of outcomes) {
      this.counts[outcome] += 1;
      this.#failing.delete(peer);
      if (outcome !== "ok") this.#failing.add(peer);
    }
    const probed = [...outcomes.keys()];
    const reaches = probed.filter((peer) => !this.#failing.has(peer)).slice(0, 2);
    this.#reached = reaches;
    this.#witnesses = witnesses.slice(0, SAMPLE_SIZE);
    // Choose the peers to ask to probe this host. Keep asking the same peers for WAIT_TIMEOUT_MS.
    // After that they are presumably down, so ask different peers.
    const before = this.#report?.report.asks ?? [];
    const keepsAsking = this.#now < this.#askedMs + WAIT_TIMEOUT_MS;
    const others = isAtFault ? [] : keepsAsking ? [...before, ...probed] : probed.toReversed();
    const wanted = [...new Set([...this.#witnesses, ...others])].filter((one) => outcomes.has(one));
    // Ask peers for probes only after two rounds in a row reached no host. A single failed round
    // may just mean that another agent restarted.
    const isIsolated = probed.length > 0 && reaches.length === 0;
    const asks = isIsolated && this.#wasIsolated ? wanted.slice(0, SAMPLE_SIZE).sort() : [];
    this.#wasIsolated = isIsolated;
    if (asks.join() !== before.join()) this.#askedMs = this.#now;
    const failed = requesters.filter((peer) => this.#failing.has(peer));
    const hears = failed.filter((peer) => heard.includes(peer));
    const isNeeded = asks.length + requesters.length > 0;
    this.#report = isNeeded ? { self, report: { asks, failed, hears, reaches } } : undefined;
  }

  get #now(): number {
    return this.#ports.clock.monotonicMs();
  }

  #raise(
    local: Local | undefined,
    peers: ReadonlyMap<string, SubnetLease>,
    outcomes: ReadonlyMap<string, ProbeOutcome>,
    { witnesses, isAtFault }: ProbeAssessment,
  ): void {
    const name = (list: Iterable<string>): string =>
      summarize([...list].map((peer) => peers.get(peer)?.publicIp ?? peer).sort());
    const backend = local?.config.backend;
    const traffic =
      backend?.type === "vxlan"
        ? `UDP port ${backend.port || VXLAN_DEFAULT_PORT}`
        : "packets with container addresses";
    const advice =
      local && [...outcomes.values()].includes("too-large")
        ? `small packets pass, but not those of ${containerMtu(local)} bytes: ` +
          `lower the MTU of ${local.underlay.device}, or Backend.MTU`
        : `check that firewalls pass ${traffic} between the hosts, ` +
          `and UDP port ${local?.self.probePort} inside the container network`;
    this.#problems.set(
      "overlay-unreachable",
      isAtFault
        ? "this host reaches no other host over the container network, " +
            `although these are running: ${name(witnesses)}; ${advice}`
        : undefined,
    );
    this.#problems.set(
      "peer-unreachable",
      isAtFault || this.#failing.size === 0
        ? undefined
        : `overlay probes to ${name(this.#failing)} fail; if the agent runs there, ${advice}`,
    );
  }
}
