/** Keeps this host's devices, routes, firewall rules and subnet.env in line with the leases. */
import { errorText } from "#base";
import {
  formatLease,
  formatSubnetFile,
  type SubnetLease,
  leaseKey,
  listSubnets,
  type NetworkConfig,
  type Owner,
  parseMac,
  type Subnets,
} from "#subnet-store";
import type { LinkRoles } from "../kernel/containers.ts";
import { Datapath } from "../kernel/datapath.ts";
import { findHarmed, type HostNetwork, hostNetworks } from "../kernel/host-networks.ts";
import { type FirewallRules, KernelError, type KernelState, vxlanName } from "../kernel/kernel.ts";
import { containerMtu, type Local, probeAddress } from "../kernel/plan.ts";
import type { Underlay, UnderlayOptions } from "../kernel/underlay.ts";
import { forwardingFault } from "./forwarding.ts";
import { HostCheck, type HostCheckOptions } from "./host-check.ts";
import type { HostPorts } from "./ports.ts";
import { type Problems, summarize } from "./problems.ts";
import { Uplink } from "./uplink.ts";

/** The delay before retrying a change that the kernel rejected. */
const RETRY_MS = 1_000;

export interface HostOptions extends HostCheckOptions {
  readonly underlay: UnderlayOptions;
  /** How often the kernel is read and compared with the leases. */
  readonly auditMs: number;
  /**
   * What the agent sets up besides routes. Undefined when this process runs only as a watchdog
   * beside flanneld, because flanneld then does that setup.
   */
  readonly manages:
    | (Pick<FirewallRules, "masquerade" | "acceptForwarding"> & {
        readonly hasBlackhole: boolean;
        readonly firewallMs: number;
        /**
         * The UDP port for overlay probes. If undefined, the host neither sends nor answers them.
         */
        readonly probePort?: number | undefined;
      })
    | undefined;
}

/** The network configuration, subnets and leases that the host should be set up for. */
export interface Target {
  readonly config: NetworkConfig;
  readonly subnets: Subnets;
  /** `leases` and `settledMs` are functions, as they may change while the kernel is being read. */
  leases(): readonly SubnetLease[];
  settledMs(): number;
}

export class Host {
  readonly check: HostCheck;
  readonly uplink: Uplink;
  storeAddresses: readonly string[] = [];
  /** The kernel's network state as it was last read. */
  state: KernelState;
  /** Whether containers can start: the devices, firewall rules and subnet.env are in place. */
  isReady = false;
  readonly macs: { 4: string | undefined; 6: string | undefined } = { 4: undefined, 6: undefined };
  readonly #ports: HostPorts;
  readonly #problems: Problems;
  readonly #options: HostOptions;
  #current: { readonly id: string; readonly local: Local; readonly datapath: Datapath } | undefined;
  /** MAC addresses that the VXLAN devices must give up, because another host has them. */
  readonly #takenMacs = new Set<string | undefined>();
  #auditDueMs = 0;
  #firewallDueMs = 0;

  private constructor(
    ports: HostPorts,
    problems: Problems,
    options: HostOptions,
    found: Pick<Host, "state" | "uplink">,
  ) {
    this.#ports = ports;
    this.#problems = problems;
    this.#options = options;
    this.state = found.state;
    this.uplink = found.uplink;
    this.check = new HostCheck(ports.files, problems, options);
  }

  /** Reads the kernel's state and picks the network interface. Rejects if either fails. */
  static async open(
    ports: HostPorts,
    problems: Problems,
    options: HostOptions,
    rememberedAddress: string | undefined,
  ): Promise<Host> {
    const state = await ports.kernel.read();
    const uplink = await Uplink.open(ports, options.underlay, state, rememberedAddress);
    const host = new Host(ports, problems, options, { state, uplink });
    await host.check.readContainers();
    return host;
  }

  /** Leases that have no route, each with the reason. */
  get skipped(): ReadonlyMap<string, string> {
    return this.#current?.datapath.skipped ?? new Map();
  }

  /**
   * Leases left without a route because they overlap a network of this host, each with that
   * network's name.
   */
  get overlapping(): ReadonlyMap<string, string> {
    return this.#current?.datapath.overlapping ?? new Map();
  }

  get underlay(): Underlay {
    return this.uplink.underlay;
  }

  get roles(): LinkRoles {
    return { bridge: this.#options.bridge, underlay: this.underlay.device };
  }

  /** The host's applied network settings. Undefined until containers can be started. */
  get local(): Local | undefined {
    return this.isReady ? this.#current?.local : undefined;
  }

  isInUse(subnets: Subnets): boolean {
    return this.check.isInUse(this.state, this.underlay.device, subnets);
  }

  hasAddress(address: string): boolean {
    return this.state.links.some((link) => link.addresses.some((one) => one.address === address));
  }

  /**
   * Returns the networks that this host needs to reach, such as its LAN. No lease or route may
   * overlap them. `own` is the host's container subnets.
   */
  networks(config: NetworkConfig, own: Subnets | undefined): HostNetwork[] {
    const { state, storeAddresses, roles } = this;
    return hostNetworks(state, { ...roles, config, own, storeAddresses });
  }

  /** Discards the VXLAN devices' MAC addresses, so that `identify` generates new ones. */
  renewMacs(): void {
    for (const family of [4, 6] as const) {
      this.#takenMacs.add(this.macs[family]);
      this.macs[family] = undefined;
    }
  }

  /** What this host publishes in its lease. Throws if the host cannot run this configuration. */
  identify(config: NetworkConfig): Owner {
    const { backend, v6 } = config;
    const { device, local, localV6, publicIp } = this.underlay;
    if (v6 !== undefined && localV6 === undefined) {
      throw new Error(`EnableIPv6 is set, but the interface ${device} has no IPv6 address`);
    }
    if (backend.type === "host-gw" && publicIp !== local) {
      throw new Error(
        `host-gw does not work behind NAT: ${publicIp} is not an address of ${device}`,
      );
    }
    const hostId = this.#options.manages && this.uplink.hostId;
    if (backend.type === "alloc") return { publicIp, hostId };
    const owner = {
      publicIp,
      hostId,
      probePort: this.#probePort(config),
      publicIpv6: v6 && this.underlay.publicIpv6,
      backendType: backend.type,
    };
    if (backend.type !== "vxlan") return owner;
    const { vni } = backend;
    return { ...owner, vni, mac: this.#macOf(4, vni), macV6: v6 && this.#macOf(6, vni) };
  }

  /**
   * The UDP port on which this host answers probes, for its lease record. Undefined if the host has
   * no address in its own subnet, since peers send probes to that address. With the host-gw
   * backend, the address exists only once the bridge has been created.
   */
  #probePort(config: NetworkConfig): number | undefined {
    const { subnets } = this.check;
    const hasAddress =
      config.backend.type === "vxlan" ||
      (subnets && listSubnets(subnets).every((one) => this.hasAddress(probeAddress(config, one))));
    return hasAddress ? this.#options.manages?.probePort : undefined;
  }

  #macOf(family: 4 | 6, vni: number): string {
    const device = this.state.links.find(({ name }) => name === vxlanName(family, vni));
    // The first byte 0e marks a MAC address as locally administered and unicast.
    const fresh = (): string =>
      `0e${this.#ports.entropy.bytes(5).toString("hex").replace(/../g, ":$&")}`;
    const present = this.#takenMacs.has(device?.mac) ? undefined : parseMac(device?.mac);
    return (this.macs[family] = present ?? this.macs[family] ?? fresh());
  }

  /**
   * Prepares to release `subnets` by removing subnet.env, so that no new container can start in
   * them. Resolves to false if a container uses them, in which case they must not be released.
   */
  async vacate(subnets: Subnets): Promise<boolean> {
    const isInUse = async (): Promise<boolean> => {
      await this.check.readContainers();
      this.state = await this.#ports.kernel.read();
      return this.isInUse(subnets);
    };
    if (await isInUse()) return false;
    await this.#ports.files.remove(this.#options.subnetFile);
    this.isReady = false;
    // Check again: a container may have started just before the file was removed.
    return !(await isInUse());
  }

  /**
   * Brings the host's network setup in line with `target`. It also rereads the kernel's state
   * periodically, to repair changes made by other programs.
   */
  async reconcile(target: Target | undefined): Promise<void> {
    const { clock, kernel } = this.#ports;
    const nowMs = clock.monotonicMs();
    if (target !== undefined && this.#retarget(target)) this.#auditDueMs = nowMs;
    const isAudit = nowMs >= this.#auditDueMs;
    const datapath = target && this.#current?.datapath;
    try {
      if (isAudit) {
        this.#auditDueMs = nowMs + this.#options.auditMs;
        this.state = await kernel.read();
        await this.#followUplink(target?.config.v6 !== undefined);
      }
      // Check the target again, since rereading the kernel may have revealed a new IP address, MTU
      // or MAC address.
      if (target !== undefined && this.#retarget(target)) this.#auditDueMs = nowMs;
      else if (target !== undefined && datapath !== undefined && this.uplink.fault === undefined)
        await this.#converge(datapath, target, isAudit);
    } catch (error) {
      if (!(error instanceof KernelError)) throw error;
      this.#problems.set("routes-differ", `cannot program the kernel: ${error.message}`);
      this.#auditDueMs = clock.monotonicMs() + RETRY_MS;
    }
    const { manages } = this.#options;
    if (manages !== undefined && datapath?.isConfigured) await this.#publish(isAudit, manages);
    if (isAudit && (this.isReady || manages === undefined)) await this.check.run(this.state);
    if (manages === undefined) this.isReady = this.check.subnets !== undefined;
  }

  async #followUplink(hasV6: boolean): Promise<void> {
    const { uplink } = this;
    await uplink.follow(this.state, { hasV6, isObserver: this.#options.manages === undefined });
    const lacksIpv6 = hasV6 && uplink.lacksIpv6;
    this.#problems.set(
      "interface-unusable",
      uplink.fault ??
        (lacksIpv6 ? `the interface ${this.underlay.device} has no IPv6 address` : undefined),
    );
  }

  /**
   * Creates a new Datapath if the configuration, this host's subnets or its network interface have
   * changed. Returns whether it did.
   */
  #retarget({ config, subnets }: Target): boolean {
    const self = this.identify(config);
    const { device, local: source, localV6, mtu } = this.underlay;
    const path = [device, source, config.v6 && localV6, mtu];
    const id = [leaseKey(subnets), formatLease(self, 0), ...path, config.text].join(" ");
    if (id === this.#current?.id) return false;
    const { bridge, manages } = this.#options;
    const hasBlackhole = manages?.hasBlackhole ?? false;
    const local = { config, underlay: this.underlay, self, subnets, bridge, hasBlackhole };
    const { kernel, clock } = this.#ports;
    this.#current = {
      id,
      local,
      datapath: new Datapath(kernel, clock, local, manages !== undefined),
    };
    this.#firewallDueMs = 0;
    return true;
  }

  async #converge(datapath: Datapath, target: Target, isAudit: boolean): Promise<void> {
    const networks = isAudit ? this.networks(target.config, target.subnets) : undefined;
    const drift = networks ? await datapath.audit(this.state, networks) : [];
    if (drift.length > 0) {
      this.#problems.set(
        "routes-differ",
        `the kernel differs from the leases: ${summarize(drift)}`,
      );
    }
    await datapath.converge(target.leases(), target.settledMs());
    if (!datapath.needsAudit) this.#problems.set("routes-differ", undefined);
    if (networks) this.#reportOverlaps(networks, target.subnets);
  }

  #reportOverlaps(networks: readonly HostNetwork[], own: Subnets): void {
    const harmed =
      findHarmed(networks, listSubnets(own)) ?? networks.find((one) => one.isEnclosing);
    const found = [
      ...(harmed ? [`this host's subnet overlaps ${harmed.name}`] : []),
      ...[...this.overlapping].map(
        ([key, name]) => `${key} gets no route, since it overlaps ${name}`,
      ),
    ];
    const advice = "choose a Network, or SubnetMin and SubnetMax, outside the hosts' own networks";
    this.#problems.set(
      "network-overlap",
      found.length === 0 ? undefined : `${summarize(found)}; ${advice}`,
    );
  }

  /**
   * Reports containers whose MTU is too high. A new MTU in subnet.env affects only new containers.
   */
  #reportContainerMtu(mtu: number): void {
    const { bridge } = this.#options;
    const count = this.state.links.filter(
      (link) => link.master === bridge && link.mtu > mtu,
    ).length;
    this.#problems.set(
      "container-mtu",
      count === 0
        ? undefined
        : `${count} of the containers on ${bridge} have an MTU above ${mtu} ` +
            "and may lose large packets; restart them",
    );
  }

  /** Installs the firewall rules, and only then writes subnet.env, which lets containers start. */
  async #publish(isAudit: boolean, manages: NonNullable<HostOptions["manages"]>): Promise<void> {
    const local = this.#current?.local;
    if (local === undefined) return;
    if (this.#ports.clock.monotonicMs() >= this.#firewallDueMs)
      await this.#ensureFirewall(local, manages);
    const ipMasq = manages.masquerade !== "off";
    if (!this.isReady && ipMasq && this.#problems.has("firewall-differs")) return;
    if (this.isReady && !isAudit) return;
    this.#reportContainerMtu(containerMtu(local));
    const { files, log } = this.#ports;
    const { bridge, subnetFile: path } = this.#options;
    const hasV6 = local.config.v6 !== undefined;
    this.#problems.set("forwarding-off", await forwardingFault(files, this.state, bridge, hasV6));
    const text = formatSubnetFile(local.config, local.subnets, containerMtu(local), ipMasq);
    try {
      if ((await files.read(path)) !== text) {
        await files.write(path, text);
        log.info("wrote the subnet file", { path, subnet: local.subnets.v4.text });
      }
      this.isReady = true;
    } catch (error) {
      this.#problems.set("subnet-file", `cannot write ${path}: ${errorText(error)}`);
    }
  }

  async #ensureFirewall(
    { config, subnets }: Local,
    manages: NonNullable<HostOptions["manages"]>,
  ): Promise<void> {
    const { masquerade, acceptForwarding, firewallMs } = manages;
    this.#firewallDueMs = this.#ports.clock.monotonicMs() + firewallMs;
    try {
      for (const subnet of listSubnets(subnets)) {
        const network = (subnet.family === 4 ? config.v4 : config.v6)?.network;
        if (network === undefined) continue;
        const rules = {
          network,
          subnet,
          masquerade,
          acceptForwarding,
          useNftables: config.useNftables,
        };
        if (await this.#ports.kernel.ensureFirewall(rules)) {
          this.#problems.set("firewall-differs", "the firewall rules were changed or removed");
        }
      }
      this.#problems.set("firewall-differs", undefined);
    } catch (error) {
      if (!(error instanceof KernelError)) throw error;
      this.#problems.set("firewall-differs", `cannot write the firewall rules: ${error.message}`);
    }
  }
}
