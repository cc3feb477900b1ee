/**
 * Finds the networks and addresses that the host itself must reach, such as its LAN, its gateway
 * and the store. No container subnet or route may cover them.
 */
import {
  type Cidr,
  contains,
  listSubnets,
  type NetworkConfig,
  overlaps,
  parseAddress,
  type Subnets,
} from "#subnet-store";
import { isContainerSide, type LinkRoles } from "./containers.ts";
import { isOverlayDevice, type KernelState, routesOf } from "./kernel.ts";

export interface HostNetwork {
  readonly cidr: Cidr;
  /** A description for messages, such as "192.168.5.0/24 on eth0". */
  readonly name: string;
  /**
   * Whether this host network contains the whole container network, as 10.0.0.0/8 may. Such a
   * network blocks new leases, but not routes. Blocking routes too would remove every route of a
   * working container network.
   */
  readonly isEnclosing: boolean;
}

export interface HostContext extends LinkRoles {
  readonly config: NetworkConfig;
  readonly storeAddresses: readonly string[];
  /** This host's subnets. Containers' addresses and routes in them are not host networks. */
  readonly own: Subnets | undefined;
}

/** The host's own networks that overlap the container network. */
export function hostNetworks(state: KernelState, context: HostContext): HostNetwork[] {
  const { config, underlay, bridge, own } = context;
  const pools = config.v6 ? [config.v4.network, config.v6.network] : [config.v4.network];
  const encloses = (cidr: Cidr): boolean => pools.some((pool) => contains(cidr, pool));
  const isOwn = (cidr: Cidr): boolean =>
    own !== undefined && listSubnets(own).some((subnet) => contains(subnet, cidr));
  const isHostLink = (name: string): boolean =>
    name === underlay || (name !== bridge && !isOverlayDevice(name));
  const found = new Map<string, HostNetwork>();
  const add = (cidr: Cidr | undefined, name: string): void => {
    if (cidr === undefined || found.has(cidr.text)) return;
    if (!pools.some((pool) => overlaps(pool, cidr))) return;
    found.set(cidr.text, { cidr, name, isEnclosing: encloses(cidr) });
  };
  for (const link of state.links.filter(({ name }) => isHostLink(name))) {
    for (const one of link.addresses) {
      if (isOwn(one.network) && isContainerSide(link, one, context)) continue;
      add(one.network, `${one.network.text} on ${link.name}`);
      add(parseAddress(one.address), `the address ${one.address} of ${link.name}`);
    }
  }
  for (const { destination, gateway, device } of routesOf(state)) {
    if (device === undefined || !isHostLink(device)) continue;
    const router = parseAddress(gateway);
    if (device !== underlay && isOwn(router ?? destination)) continue;
    if (gateway !== undefined) add(router, `the gateway ${gateway}`);
    else if (!encloses(destination)) add(destination, `${destination.text} on ${device}`);
  }
  const local = state.links.flatMap((link) => link.addresses.map(({ address }) => address));
  for (const address of context.storeAddresses) {
    if (!local.includes(address)) add(parseAddress(address), `the store at ${address}`);
  }
  return [...found.values()];
}

/** The first host network that a route to one of the subnets would make unreachable, if any. */
export function findHarmed(
  networks: readonly HostNetwork[],
  subnets: readonly Cidr[],
): HostNetwork | undefined {
  return networks.find(
    ({ cidr, isEnclosing }) => !isEnclosing && subnets.some((subnet) => overlaps(cidr, subnet)),
  );
}
