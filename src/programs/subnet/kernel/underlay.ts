/** Chooses the interface and the addresses that carry traffic to the other hosts. */
import { type Family, parseAddress } from "#subnet-store";
import {
  isOverlayDevice,
  type Kernel,
  type KernelState,
  type NetworkLink,
  type LinkAddress,
  routesOf,
} from "./kernel.ts";

export interface UnderlayOptions {
  /** Interface names or addresses, tried in order before `patterns` and then `canReach`. */
  readonly interfaces: readonly string[];
  readonly patterns: readonly RegExp[];
  readonly canReach?: string | undefined;
  readonly publicIp?: string | undefined;
  readonly publicIpv6?: string | undefined;
}

export interface Underlay {
  readonly device: string;
  readonly index: number;
  readonly mac: string | undefined;
  readonly mtu: number;
  /** The interface's own addresses. */
  readonly local: string;
  readonly localV6: string | undefined;
  /** The addresses that other hosts send to; they differ from the local ones behind NAT. */
  readonly publicIp: string;
  readonly publicIpv6: string | undefined;
  /**
   * Whether the interface has carried the default route. If so, the agent switches interfaces when
   * the default route moves.
   */
  readonly followsDefaultRoute: boolean;
}

/** No interface fits the flags, or it has no IPv4 address. */
export class UnderlayError extends Error {}

interface Choice {
  readonly link: NetworkLink;
  /** The address that the flags ask for. */
  readonly address?: string | undefined;
}

/**
 * Whether the address is a poor choice, because other hosts cannot reliably reach it. That applies
 * to loopback, link-local, deprecated and tentative addresses.
 */
function isLastResort({ address, isDeprecated, isTentative }: LinkAddress): boolean {
  return /^(127\.|169\.254\.|::1$)/.test(address) || isDeprecated === true || isTentative === true;
}

/**
 * The link's addresses, best first. As in flanneld: global before link-local, static before
 * dynamic, stable before temporary. In addition, the address in use is preferred, and a /32,
 * usually a floating address, ranks low.
 */
function ranked(link: NetworkLink, family: Family, inUse: readonly unknown[]): LinkAddress[] {
  const penalty = (one: LinkAddress): number =>
    [
      one.address.startsWith("127."),
      isLastResort(one),
      one.isTemporary,
      !inUse.includes(one.address),
      family === 4 && one.network.prefixLength === 32,
      one.isDynamic,
    ].reduce((sum, isWorse) => sum * 2 + Number(isWorse ?? false), 0);
  return link.addresses
    .filter(({ network }) => network.family === family)
    .toSorted((a, b) => penalty(a) - penalty(b));
}

function named(links: readonly NetworkLink[], name: string | undefined): Choice[] {
  const address = parseAddress(name)?.address;
  return links.flatMap((link): Choice[] => {
    if (link.addresses.some((one) => one.address === address)) return [{ link, address }];
    return link.name === name ? [{ link }] : [];
  });
}

/**
 * The links that match `pattern`, first by address and then by name. The link already in use is
 * preferred as long as it matches.
 */
function matching(links: readonly NetworkLink[], pattern: RegExp, previous?: Underlay): Choice[] {
  const byAddress = links.flatMap((link) =>
    [...ranked(link, 4, [previous?.local]), ...ranked(link, 6, [previous?.localV6])]
      .filter(({ address }) => !/^(127\.|::1$)/.test(address) && pattern.test(address))
      .map(({ address }) => ({ link, address })),
  );
  const byName = links.filter(({ name }) => pattern.test(name)).map((link) => ({ link }));
  const isPresent = ({ link }: Choice): number => Number(link.index === previous?.index);
  return [...byAddress, ...byName].toSorted((a, b) => isPresent(b) - isPresent(a));
}

/** The interface and the source address of the route to `destination`. */
async function towards(
  kernel: Kernel,
  links: readonly NetworkLink[],
  destination: string | undefined,
): Promise<Choice[]> {
  const route = destination === undefined ? undefined : await kernel.routeTowards(destination);
  if (route === undefined) return [];
  // The route to one of the host's own addresses leads to the loopback interface.
  if (route.device === "lo") return named(links, route.source);
  return named(links, route.device).map(({ link }) => {
    const source = link.addresses.find(({ address }) => address === route.source);
    return { link, address: source?.isTemporary === true ? undefined : route.source };
  });
}

function defaultDevice(state: KernelState): string | undefined {
  return routesOf(state)
    .filter(({ destination }) => destination.text === "0.0.0.0/0")
    .toSorted((a, b) => (a.metric ?? 0) - (b.metric ?? 0))[0]?.device;
}

/**
 * The source addresses of the existing VXLAN devices. They show which addresses the host used
 * before this process started.
 */
function deviceSources(state: KernelState): (string | undefined)[] {
  return state.links.filter(({ name }) => isOverlayDevice(name)).map(({ vxlan }) => vxlan?.local);
}

/** The interfaces that could carry traffic to the other hosts, best first. */
async function candidates(
  kernel: Kernel,
  state: KernelState,
  options: UnderlayOptions,
  previous: Underlay | undefined,
): Promise<Choice[]> {
  const { interfaces, patterns, canReach } = options;
  const links = state.links.filter(({ name }) => !isOverlayDevice(name));
  // Look for the interface in use both by index and by address. It may have been renamed or given a
  // new address, or its address may have moved to another interface.
  const present = [
    ...links.filter(({ index }) => index === previous?.index),
    ...(previous ? [previous.local] : deviceSources(state)).flatMap((address) =>
      named(links, address).map(({ link }) => link),
    ),
  ].map((link) => ({ link }));
  if (interfaces.length + patterns.length > 0 || canReach !== undefined) {
    return [
      ...interfaces.flatMap((name) => named(links, name)),
      ...patterns.flatMap((pattern) => matching(links, pattern, previous)),
      ...(await towards(kernel, links, canReach)),
      ...(previous ? present : []),
    ];
  }
  const ofDefault = named(links, defaultDevice(state));
  return [
    ...named(links, options.publicIp),
    ...named(links, options.publicIpv6),
    ...(previous?.followsDefaultRoute ? [...ofDefault, ...present] : [...present, ...ofDefault]),
  ];
}

/**
 * Chooses the interface and addresses for traffic to other hosts. `previous` is the running agent's
 * last choice, and `remembered` is the address in its last lease. Throws UnderlayError.
 */
export async function findUnderlay(
  kernel: Kernel,
  state: KernelState,
  options: UnderlayOptions,
  { previous, remembered }: { previous?: Underlay; remembered?: string | undefined } = {},
): Promise<Underlay> {
  const all = await candidates(kernel, state, options, previous);
  const usable = all.filter(({ link }) => ranked(link, 4, []).length > 0);
  const choice = usable.find(({ link }) => link.isUp) ?? usable[0] ?? all[0];
  if (choice === undefined) {
    const names = state.links.map(({ name }) => name).join(", ");
    throw new UnderlayError(`cannot choose a network interface: set --iface to one of ${names}`);
  }
  const { link } = choice;
  const inUse = previous
    ? [previous.local, previous.localV6]
    : [...deviceSources(state), remembered];
  const localOf = (family: Family, publicAddress: string | undefined): string | undefined => {
    const own = ranked(link, family, inUse).map(({ address }) => address);
    return [choice.address, publicAddress].find((one) => own.includes(one ?? "")) ?? own[0];
  };
  const local = localOf(4, options.publicIp);
  if (local === undefined) {
    throw new UnderlayError(`the interface ${link.name} has no IPv4 address`);
  }
  const localV6 = localOf(6, options.publicIpv6);
  const ofDefault = defaultDevice(state);
  return {
    device: link.name,
    index: link.index,
    mac: link.mac,
    mtu: link.mtu,
    local,
    localV6,
    publicIp: options.publicIp ?? local,
    publicIpv6: options.publicIpv6 ?? localV6,
    followsDefaultRoute: ofDefault === link.name || (previous?.followsDefaultRoute ?? false),
  };
}
