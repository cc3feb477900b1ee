/**
 * Computes the devices, routes and neighbor entries that the kernel should have, given the network
 * configuration and the hosts' subnet leases. Does no I/O.
 *
 * Each change follows from the difference between the leases and the kernel's actual state, so
 * starting, taking over from flanneld and repairing are the same code.
 */
import {
  type Cidr,
  cidrOf,
  contains,
  formatAddress,
  type SubnetLease,
  listSubnets,
  type NetworkConfig,
  type Owner,
  parseAddress,
  type Subnets,
  subnetsOverlap,
  type VxlanBackend,
} from "#subnet-store";
import { hasPorts } from "./containers.ts";
import {
  type KernelChange,
  type KernelState,
  type NetworkLink,
  routesOf,
  type TableEntry,
  type Vxlan,
  vxlanName,
} from "./kernel.ts";
import type { Underlay } from "./underlay.ts";

const VXLAN_OVERHEAD = { 4: 50, 6: 70 } as const;
export const VXLAN_DEFAULT_PORT = 8472;
/** The blackhole route's metric. It is high, so that the bridge's route wins while it exists. */
const BLACKHOLE_METRIC = 4096;

/** This host's settings in the container network. */
export interface Local {
  readonly config: NetworkConfig;
  readonly underlay: Underlay;
  readonly self: Owner;
  readonly subnets: Subnets;
  /** The CNI plugin's bridge. */
  readonly bridge: string;
  readonly hasBlackhole: boolean;
}

/**
 * The host's own address in its subnet, on the VXLAN device or the bridge. Probes are sent to it.
 */
export function probeAddress({ backend }: NetworkConfig, { family, first }: Cidr): string {
  return formatAddress(family, backend.type === "vxlan" ? first : first + 1n);
}

/** The MTU for containers. */
export function containerMtu({ config, underlay }: Local): number {
  const { backend } = config;
  if (backend.type !== "vxlan") return underlay.mtu;
  return Math.min(backend.mtu ?? Infinity, underlay.mtu) - VXLAN_OVERHEAD[config.v6 ? 6 : 4];
}

/** Returns the changes needed to create or correct the VXLAN devices, if any. */
export function deviceChanges(local: Local, state: KernelState): KernelChange[] {
  const { backend } = local.config;
  if (backend.type !== "vxlan") return [];
  return listSubnets(local.subnets).flatMap((subnet) =>
    vxlanChanges(local, backend, subnet, state),
  );
}

function vxlanChanges(
  local: Local,
  backend: VxlanBackend,
  subnet: Cidr,
  state: KernelState,
): KernelChange[] {
  const { underlay, self } = local;
  const { family } = subnet;
  const mac = family === 4 ? self.mac : self.macV6;
  if (mac === undefined) return [];
  const { vni, gbp, learning } = backend;
  const name = vxlanName(family, vni);
  const source = family === 4 ? underlay.local : underlay.localV6;
  const port = backend.port || VXLAN_DEFAULT_PORT;
  const vxlan: Vxlan = { vni, port, local: source, parent: underlay.device, gbp, learning };
  const changes: KernelChange[] = [];
  let link: NetworkLink | undefined = state.links.find((one) => one.name === name);
  const isRight =
    link?.mac === mac && isCompatible(link.vxlan, vxlan, [self.publicIp, self.publicIpv6]);
  if (link !== undefined && !isRight) {
    changes.push({ action: "delete-link", name });
    link = undefined;
  }
  if (link === undefined) changes.push({ action: "create-link", name, mac, vxlan });
  // The device gets the subnet's first address, as the source of the host's own overlay traffic.
  const network = cidrOf(family, subnet.first, family === 4 ? 32 : 128);
  const present = link?.addresses ?? [];
  for (const address of present) {
    const isStale =
      address.network.text !== network.text && isInNetwork(local.config, address.network);
    if (isStale) changes.push({ action: "remove-address", name, address });
  }
  if (!present.some((address) => address.network.text === network.text)) {
    changes.push({ action: "add-address", name, address: { address: subnet.address, network } });
  }
  const mtu = Math.min(backend.mtu ?? Infinity, underlay.mtu) - VXLAN_OVERHEAD[family];
  if (link?.isUp !== true || link.mtu !== mtu) changes.push({ action: "link-up", name, mtu });
  return changes;
}

/**
 * Whether an existing VXLAN device can be kept. It may be bound to the public address, as some
 * versions of flanneld leave it.
 */
function isCompatible(
  actual: Vxlan | undefined,
  wanted: Vxlan,
  publicAddresses: unknown[],
): boolean {
  if (actual === undefined) return false;
  const isSameSource =
    actual.local === wanted.local || publicAddresses.includes(actual.local ?? "");
  const fields = ["vni", "port", "parent", "gbp", "learning"] as const;
  return isSameSource && fields.every((field) => actual[field] === wanted[field]);
}

function isInNetwork({ v4, v6 }: NetworkConfig, cidr: Cidr): boolean {
  return contains(v4.network, cidr) || (v6 !== undefined && contains(v6.network, cidr));
}

/**
 * Returns the changes that remove an earlier subnet's addresses from the CNI bridge, provided that
 * no containers are attached. The CNI plugin refuses to use a bridge with such an address.
 */
export function bridgeChanges(
  { config, bridge, subnets }: Local,
  state: KernelState,
): KernelChange[] {
  if (hasPorts(state, bridge)) return [];
  const own = listSubnets(subnets);
  return (state.links.find(({ name }) => name === bridge)?.addresses ?? [])
    .filter(({ network }) => isInNetwork(config, network))
    .filter(({ network }) => !own.some((subnet) => contains(subnet, network)))
    .map((address) => ({ action: "remove-address", name: bridge, address }));
}

/** The networks that the underlay interface reaches without a router. */
export function onLinkNetworks({ underlay }: Local, state: KernelState): Cidr[] {
  return routesOf(state)
    .filter(({ device, gateway }) => device === underlay.device && gateway === undefined)
    .map(({ destination }) => destination);
}

export function localEntries({ subnets, hasBlackhole }: Local): TableEntry[] {
  return (hasBlackhole ? listSubnets(subnets) : []).map((destination) => ({
    kind: "route",
    destination,
    isBlackhole: true,
    metric: BLACKHOLE_METRIC,
  }));
}

/**
 * Returns the kernel entries needed to reach another host's subnets, or a string that says why the
 * subnets cannot be routed.
 */
export function peerEntries(
  local: Local,
  onLink: readonly Cidr[],
  lease: SubnetLease,
): TableEntry[] | string {
  const { config, underlay, self } = local;
  const { backend } = config;
  // A lease without a backend type is a reservation that is not in use yet, and needs no route.
  if (backend.type === "alloc" || lease.backendType === undefined) return [];
  if (lease.publicIp === self.publicIp) return [];
  if (subnetsOverlap(lease, local.subnets)) return "it overlaps this host's subnet";
  if (lease.backendType !== backend.type) return `its backend is ${lease.backendType}`;
  const entries: TableEntry[] = [];
  for (const destination of config.v6 === undefined ? [lease.v4] : listSubnets(lease)) {
    if (!isInNetwork(config, destination)) return "it is outside the configured network";
    const isV4 = destination.family === 4;
    const remote = parseAddress(isV4 ? lease.publicIp : lease.publicIpv6);
    if (remote === undefined) return "it has no PublicIPv6";
    if (contains(destination, remote))
      return `it contains its own host's address, ${remote.address}`;
    if (remote.address === underlay.localV6) return "it has this host's IPv6 address";
    const link = onLink.find((network) => contains(network, remote));
    if (isV4 && link?.last === remote.first && link.prefixLength < 31) {
      return `${remote.address} is a broadcast address`;
    }
    const isAdjacent = link !== undefined;
    if (backend.type === "vxlan" && !(backend.directRouting && isAdjacent)) {
      const mac = isV4 ? lease.mac : lease.macV6;
      if (mac === undefined) return "it has no VtepMAC";
      const device = vxlanName(destination.family, backend.vni);
      const gateway = destination.address;
      entries.push(
        { kind: "fdb", device, mac, remote: remote.address },
        { kind: "neighbor", device, address: gateway, mac },
        { kind: "route", destination, gateway, device, isOnlink: true },
      );
    } else if (isAdjacent) {
      entries.push({
        kind: "route",
        destination,
        gateway: remote.address,
        device: underlay.device,
      });
    } else return `${remote.address} is not directly reachable on ${underlay.device}`;
  }
  return entries;
}

/** Whether the agent may remove this entry when no lease calls for it. */
export function isManaged({ config, underlay }: Local, entry: TableEntry): boolean {
  const { backend } = config;
  const isOnDevice =
    backend.type === "vxlan" &&
    (entry.device === vxlanName(4, backend.vni) || entry.device === vxlanName(6, backend.vni));
  if (entry.kind !== "route") return isOnDevice;
  const { destination, gateway, device, protocol, metric } = entry;
  if (protocol !== undefined || !isInNetwork(config, destination)) return false;
  if (entry.isBlackhole === true) return metric === BLACKHOLE_METRIC;
  if (gateway === undefined || metric !== undefined || backend.type === "alloc") return false;
  if (parseAddress(gateway)?.family !== destination.family) return false;
  const pool = destination.family === 4 ? config.v4 : config.v6;
  return (
    isOnDevice || (device === underlay.device && destination.prefixLength === pool?.subnetLength)
  );
}
