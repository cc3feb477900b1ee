/**
 * Keeps the kernel's routes, neighbor entries and VXLAN forwarding entries in line with the hosts'
 * subnet leases.
 */
import type { Clock } from "#io";
import { type Cidr, type SubnetLease, listSubnets } from "#subnet-store";
import { findHarmed, type HostNetwork } from "./host-networks.ts";
import {
  type KernelChange,
  isOverlayDevice,
  type Kernel,
  type KernelState,
  type TableEntry,
} from "./kernel.ts";
import {
  bridgeChanges,
  deviceChanges,
  isManaged,
  type Local,
  localEntries,
  onLinkNetworks,
  peerEntries,
} from "./plan.ts";

/**
 * How long a route or neighbor entry is kept after its lease disappears from the store. If the
 * lease's host is still running, it writes the lease again within this time, so no packets are
 * lost. The entry is kept longer while the store is down or recovering from a data loss.
 */
const LINGER_MS = 3_000;

/** A route is added last and removed first, so that it never points at an unknown neighbor. */
const SET_ORDER = ["fdb", "neighbor", "route"] as const;

/** The key that identifies a kernel entry. Setting an entry replaces any with the same key. */
function keyOf(entry: TableEntry): string {
  if (entry.kind === "route") return `route ${entry.destination.text} ${entry.metric ?? ""}`.trim();
  return `${entry.kind} ${entry.kind === "fdb" ? entry.mac : entry.address} on ${entry.device}`;
}

function targetOf(entry: TableEntry | undefined): string | undefined {
  if (entry?.kind === "route") return `${entry.gateway} ${entry.device}`;
  return entry?.kind === "fdb" ? entry.remote : entry?.mac;
}

type Planned = readonly (readonly [key: string, entry: TableEntry])[] | string;

export class Datapath {
  /** Leases that have no route, each with the reason. */
  readonly skipped = new Map<string, string>();
  /**
   * Leases that have no route because it would cover one of the host's networks, each with that
   * network's name.
   */
  readonly overlapping = new Map<string, string>();
  /**
   * Whether the devices have been set up. It stays true if the kernel rejects a route to a peer.
   */
  isConfigured = false;
  readonly #kernel: Kernel;
  readonly #clock: Clock;
  readonly #local: Local;
  readonly #ownsDevices: boolean;
  #onLink: readonly Cidr[] = [];
  #hostNetworks: readonly HostNetwork[] = [];
  #plans = new WeakMap<SubnetLease, Planned>();
  #wanted = new Map<string, TableEntry>();
  /**
   * The entries that the kernel had at the last `audit`, updated with the changes made since.
   * Undefined before the first audit and after a failed change.
   */
  #installed: Map<string, TableEntry> | undefined;
  #convergedTo: readonly SubnetLease[] | undefined;
  readonly #unwantedSinceMs = new Map<string, number>();

  constructor(kernel: Kernel, clock: Clock, local: Local, ownsDevices: boolean) {
    this.#kernel = kernel;
    this.#clock = clock;
    this.#local = local;
    this.#ownsDevices = ownsDevices;
  }

  get needsAudit(): boolean {
    return this.#installed === undefined;
  }

  /**
   * Repairs the network devices, given the kernel's `state`. Returns descriptions of the changes
   * that other programs have made.
   */
  async audit(state: KernelState, hostNetworks: readonly HostNetwork[]): Promise<string[]> {
    const local = this.#local;
    const names = (networks: readonly HostNetwork[]): string =>
      networks.map(({ name }) => name).join();
    if (names(hostNetworks) !== names(this.#hostNetworks)) {
      // The host's networks changed, so forget which routes the agent installed. One of them may
      // now have the same destination as one of the host's own routes.
      this.#wanted = new Map();
      this.#installed = undefined;
    }
    this.#hostNetworks = hostNetworks;
    const believed = this.#installed;
    this.#installed = undefined;
    this.#convergedTo = undefined;
    const repairs = this.#ownsDevices ? deviceChanges(local, state) : [];
    const changes = [...repairs, ...bridgeChanges(local, state)];
    if (changes.length > 0) await this.#kernel.apply(changes);
    const current = repairs.length > 0 ? await this.#kernel.read() : state;
    const onLink = onLinkNetworks(local, current);
    const describe = (networks: readonly Cidr[]): string => networks.map(({ text }) => text).join();
    if (describe(onLink) !== describe(this.#onLink)) this.#plans = new WeakMap();
    this.#onLink = onLink;
    const installed = new Map<string, TableEntry>();
    for (const entry of current.entries) {
      const key = keyOf(entry);
      if (this.#wanted.has(key) || isManaged(local, entry)) installed.set(key, entry);
    }
    this.#installed = installed;
    this.isConfigured = true;
    if (believed === undefined) return [];
    const drifted = [...this.#wanted.keys()].filter(
      (key) => targetOf(installed.get(key)) !== targetOf(believed.get(key)),
    );
    const stray = [...installed.keys()].filter((key) => !believed.has(key));
    return [...(repairs.length > 0 ? ["the VXLAN device"] : []), ...drifted, ...stray];
  }

  /**
   * Updates the kernel entries that differ from the leases. `settledMs` is when the store was last
   * known to be complete, so that nothing is removed while the store is down or recovering.
   */
  async converge(leases: readonly SubnetLease[], settledMs: number): Promise<void> {
    const installed = this.#installed;
    if (installed === undefined) return;
    if (leases === this.#convergedTo && this.#unwantedSinceMs.size === 0) return;
    const wanted = this.#plan(leases);
    this.#convergedTo = leases;
    this.#wanted = wanted;
    const sets = [...wanted].filter(([key, entry]) => {
      const present = installed.get(key);
      return present !== entry && targetOf(present) !== targetOf(entry);
    });
    for (const key of this.#unwantedSinceMs.keys()) {
      if (wanted.has(key) || !installed.has(key)) this.#unwantedSinceMs.delete(key);
    }
    const removals = [...installed].filter(([key, entry]) => {
      if (wanted.has(key)) return false;
      if (
        entry.kind === "route" &&
        !entry.isBlackhole &&
        findHarmed(this.#hostNetworks, [entry.destination])
      ) {
        // This route covers one of the host's own networks. If it leads to another host's
        // containers, remove it at once, because it may cut this host off from the store. Otherwise
        // the agent did not add it, so keep it.
        const isViaPeer = (lease: SubnetLease): boolean =>
          lease.publicIp === entry.gateway || lease.publicIpv6 === entry.gateway;
        return isOverlayDevice(entry.device) || leases.some(isViaPeer);
      }
      const sinceMs = this.#unwantedSinceMs.get(key) ?? this.#clock.monotonicMs();
      this.#unwantedSinceMs.set(key, sinceMs);
      return settledMs >= sinceMs + LINGER_MS;
    });
    if (sets.length + removals.length === 0) return;
    const ordered = (action: "set" | "remove", entries: typeof sets): KernelChange[] =>
      (action === "set" ? SET_ORDER : SET_ORDER.toReversed()).flatMap((kind) =>
        entries.filter(([, entry]) => entry.kind === kind).map(([, entry]) => ({ action, entry })),
      );
    this.#installed = undefined;
    await this.#kernel.apply([...ordered("set", sets), ...ordered("remove", removals)]);
    for (const [key, entry] of sets) installed.set(key, entry);
    for (const [key] of removals) installed.delete(key);
    this.#installed = installed;
  }

  #plan(leases: readonly SubnetLease[]): Map<string, TableEntry> {
    const wanted = new Map(localEntries(this.#local).map((entry) => [keyOf(entry), entry]));
    this.skipped.clear();
    this.overlapping.clear();
    // If two leases need the same kernel entry, the older lease gets it.
    for (const lease of leases.toSorted((a, b) => b.createRevision - a.createRevision)) {
      let planned = this.#plans.get(lease);
      if (planned === undefined) {
        const entries = peerEntries(this.#local, this.#onLink, lease);
        planned = typeof entries === "string" ? entries : entries.map((one) => [keyOf(one), one]);
        this.#plans.set(lease, planned);
      }
      const harmed = findHarmed(this.#hostNetworks, listSubnets(lease));
      if (harmed !== undefined && planned.length > 0) this.overlapping.set(lease.key, harmed.name);
      else if (typeof planned === "string") this.skipped.set(lease.key, planned);
      else for (const [key, entry] of planned) wanted.set(key, entry);
    }
    return wanted;
  }
}
