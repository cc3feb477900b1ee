/** Chooses the interface that carries traffic to the other hosts, by flanneld's rules. */
import { type Family, parseAddress } from "../format/address.ts";
import { isOverlayDevice, type Kernel, type KernelState, type Link, routesOf } from "./kernel.ts";

export interface UnderlayOptions {
  /** Names or addresses, tried in order; then the patterns; then `canReach`. */
  readonly interfaces: readonly string[];
  readonly patterns: readonly RegExp[];
  readonly canReach?: string | undefined;
  readonly publicIp?: string | undefined;
  readonly publicIpv6?: string | undefined;
}

export interface Underlay {
  readonly device: string;
  readonly mtu: number;
  /** The interface's own addresses. */
  readonly local: string;
  readonly localV6: string | undefined;
  /** The addresses that other hosts send to; they differ from the local ones behind NAT. */
  readonly publicIp: string;
  readonly publicIpv6: string | undefined;
}

type Choice = { readonly link: Link; readonly address?: string } | undefined;

function find(state: KernelState, matches: (text: string) => boolean): Choice {
  const links = state.links.filter(({ name }) => !isOverlayDevice(name));
  for (const link of links) {
    const found = link.addresses.find(({ address }) => matches(address));
    if (found !== undefined) return { link, address: found.address };
  }
  const link = links.find(({ name }) => matches(name));
  return link && { link };
}

function named(state: KernelState, name: string | undefined): Choice {
  const canonical = parseAddress(name)?.address ?? name;
  return find(state, (text) => text === canonical);
}

function ofDefaultRoute(state: KernelState): Choice {
  const [route] = routesOf(state)
    .filter(({ destination }) => destination.text === "0.0.0.0/0")
    .toSorted((a, b) => (a.metric ?? 0) - (b.metric ?? 0));
  return named(state, route?.device);
}

async function choose(
  kernel: Kernel,
  state: KernelState,
  options: UnderlayOptions,
): Promise<Choice> {
  const { interfaces, patterns, canReach } = options;
  if (interfaces.length + patterns.length === 0 && canReach === undefined) {
    const existing = state.links.find(({ name }) => /^flannel\.\d+$/.test(name))?.vxlan;
    return (
      named(state, options.publicIp) ??
      named(state, options.publicIpv6) ??
      // An existing device shows what the host has been using, whatever the default route is now.
      named(state, existing?.local) ??
      ofDefaultRoute(state)
    );
  }
  const chosen = [
    ...interfaces.map((name) => named(state, name)),
    ...patterns.map((pattern) => find(state, (text) => pattern.test(text))),
  ].find((choice) => choice !== undefined);
  if (chosen !== undefined || canReach === undefined) return chosen;
  return named(state, await kernel.deviceTowards(canReach));
}

/** Throws if there is no such interface, or it has no IPv4 address. */
export async function findUnderlay(
  kernel: Kernel,
  state: KernelState,
  options: UnderlayOptions,
): Promise<Underlay> {
  const choice = await choose(kernel, state, options);
  if (choice === undefined) {
    const names = state.links.map(({ name }) => name).join(", ");
    throw new Error(`cannot choose a network interface: set --iface to one of ${names}`);
  }
  const { link } = choice;
  const localOf = (family: Family, publicAddress: string | undefined): string | undefined => {
    const all = link.addresses
      .filter(({ network }) => network.family === family)
      .map(({ address }) => address);
    return [choice.address, publicAddress].find((one) => all.includes(one ?? "")) ?? all[0];
  };
  const local = localOf(4, options.publicIp);
  if (local === undefined) throw new Error(`the interface ${link.name} has no IPv4 address`);
  const localV6 = localOf(6, options.publicIpv6);
  const publicIp = options.publicIp ?? local;
  const publicIpv6 = options.publicIpv6 ?? localV6;
  return { device: link.name, mtu: link.mtu, local, localV6, publicIp, publicIpv6 };
}
