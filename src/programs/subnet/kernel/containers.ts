/**
 * Infers from the kernel's links and routes whether this host runs containers, and in which subnet.
 */
import {
  type Cidr,
  cidrOf,
  contains,
  formatAddress,
  isInPool,
  type NetworkConfig,
  type Pool,
  type Subnets,
} from "#subnet-store";
import {
  isOverlayDevice,
  type KernelState,
  type NetworkLink,
  type LinkAddress,
  routesOf,
} from "./kernel.ts";

export function hasPorts(state: KernelState, bridge: string): boolean {
  return state.links.some(({ master }) => master === bridge);
}

/**
 * The links that may have containers behind them. The CNI bridge is included only while it has
 * ports. Other bridges, such as docker0, are always included, because the program that owns them
 * will keep using their addresses.
 */
function containerLinks(state: KernelState, bridge: string): NetworkLink[] {
  return state.links.filter(
    ({ name }) => !isOverlayDevice(name) && (name !== bridge || hasPorts(state, bridge)),
  );
}

/** The names of the CNI plugin's bridge and of the interface to the other hosts. */
export interface LinkRoles {
  readonly bridge: string;
  readonly underlay: string;
}

/** Whether the address is a gateway for containers, rather than the host's own address on a LAN. */
export function isContainerSide(link: NetworkLink, one: LinkAddress, roles: LinkRoles): boolean {
  const { family, first, last } = one.network;
  if (link.name === roles.underlay || link.kind === undefined) return false;
  const isGateway = first === last || one.address === formatAddress(family, first + 1n);
  return isGateway || link.name === roles.bridge || link.name === "docker0";
}

/** Whether containers use the subnet, behind a bridge or on routed point-to-point links. */
export function isSubnetInUse(state: KernelState, roles: LinkRoles, subnet: Cidr): boolean {
  const links = containerLinks(state, roles.bridge).filter(({ name }) => name !== roles.underlay);
  const names = new Set(links.map(({ name }) => name));
  return (
    links.some((link) =>
      link.addresses.some(
        (one) => contains(subnet, one.network) && isContainerSide(link, one, roles),
      ),
    ) ||
    // Skip routes that the kernel adds for a link's addresses, which were checked above.
    routesOf(state).some(
      ({ destination, gateway, protocol, device = "" }) =>
        gateway === undefined &&
        protocol !== "kernel" &&
        names.has(device) &&
        contains(subnet, destination),
    )
  );
}

function subnetsOn(links: readonly NetworkLink[], config: NetworkConfig): Subnets | undefined {
  const networks = links.flatMap((link) => link.addresses.map(({ network }) => network));
  const within = (pool: Pool): Cidr | undefined =>
    networks
      .filter(({ prefixLength }) => prefixLength >= pool.subnetLength)
      .filter((network) => contains(pool.network, network))
      .map(({ family, first }) => cidrOf(family, first, pool.subnetLength))
      .find((subnet) => isInPool(pool, subnet));
  const v4 = within(config.v4);
  return v4 && { v4, v6: config.v6 && within(config.v6) };
}

/** The subnets of a bridge that has containers attached. */
export function subnetsOfContainers(
  state: KernelState,
  config: NetworkConfig,
  roles: LinkRoles,
): Subnets | undefined {
  const bridges = state.links.filter(
    (link) =>
      hasPorts(state, link.name) && link.addresses.some((one) => isContainerSide(link, one, roles)),
  );
  return subnetsOn(bridges, config);
}

/** The subnets that the VXLAN devices were last configured for. */
export function subnetsOfDevices(state: KernelState, config: NetworkConfig): Subnets | undefined {
  return subnetsOn(
    state.links.filter(({ name }) => isOverlayDevice(name)),
    config,
  );
}
