/** The parts of the host's network stack that the agent reads and changes. */
import type { Cidr, Family } from "#subnet-store";

export interface Vxlan {
  readonly vni: number;
  readonly port: number;
  readonly local: string | undefined;
  readonly parent: string | undefined;
  readonly gbp: boolean;
  readonly learning: boolean;
}

export interface LinkAddress {
  readonly address: string;
  readonly network: Cidr;
  /** Whether the address has a limited lifetime, as an address from DHCP or SLAAC does. */
  readonly isDynamic?: boolean | undefined;
  /** Whether this is an IPv6 privacy address. */
  readonly isTemporary?: boolean | undefined;
  readonly isDeprecated?: boolean | undefined;
  /** Whether duplicate address detection is still in progress. */
  readonly isTentative?: boolean | undefined;
}

export interface NetworkLink {
  readonly name: string;
  /** The kernel's interface index, which stays the same when the link is renamed. */
  readonly index: number;
  /** The link type, such as "vxlan", "bridge" or "veth". Undefined for a physical device. */
  readonly kind: string | undefined;
  readonly mac: string | undefined;
  readonly mtu: number;
  readonly isUp: boolean;
  readonly hasCarrier: boolean;
  /** The bridge that the link is a port of. */
  readonly master: string | undefined;
  /** The link's addresses, except IPv6 link-local ones and duplicates of another host's. */
  readonly addresses: readonly LinkAddress[];
  readonly vxlan: Vxlan | undefined;
}

/** A route in the main routing table. */
export interface Route {
  readonly kind: "route";
  readonly destination: Cidr;
  readonly gateway?: string | undefined;
  readonly device?: string | undefined;
  readonly isOnlink?: boolean;
  readonly isBlackhole?: boolean;
  /** The route's metric; undefined for the address family's default. */
  readonly metric?: number | undefined;
  /**
   * What added the route, such as "kernel" or "dhcp". Undefined for routes added by flanneld, this
   * agent or `ip route`.
   */
  readonly protocol?: string | undefined;
}

/** A permanent ARP or NDP entry. */
export interface Neighbor {
  readonly kind: "neighbor";
  readonly device: string;
  readonly address: string;
  readonly mac: string;
}

/**
 * A permanent entry in a VXLAN device's forwarding database. It maps a MAC address to the IP
 * address of the remote host that has it.
 */
export interface Forwarding {
  readonly kind: "fdb";
  readonly device: string;
  readonly mac: string;
  readonly remote: string;
}

export type TableEntry = Route | Neighbor | Forwarding;

export interface KernelState {
  readonly links: readonly NetworkLink[];
  readonly entries: readonly TableEntry[];
}

export type KernelChange =
  | { readonly action: "set" | "remove"; readonly entry: TableEntry }
  | {
      readonly action: "create-link";
      readonly name: string;
      readonly mac: string;
      readonly vxlan: Vxlan;
    }
  | { readonly action: "delete-link"; readonly name: string }
  | { readonly action: "link-up"; readonly name: string; readonly mtu: number }
  | {
      readonly action: "add-address" | "remove-address";
      readonly name: string;
      readonly address: LinkAddress;
    };

/** The firewall rules of one address family. */
export interface FirewallRules {
  readonly network: Cidr;
  readonly subnet: Cidr;
  readonly masquerade: "off" | "plain" | "random-fully";
  readonly acceptForwarding: boolean;
  readonly useNftables: boolean;
}

/** A command such as `ip` or `iptables` is missing or has failed. */
export class KernelError extends Error {}

/** Reads and changes the kernel's network configuration. Calls reject with KernelError. */
export interface Kernel {
  read(): Promise<KernelState>;
  /** Applies the changes in order. One that fails does not prevent the others. */
  apply(changes: readonly KernelChange[]): Promise<void>;
  /**
   * Returns the device and source address used to reach `address`, or undefined if there is no
   * route to it.
   */
  routeTowards(address: string): Promise<{ device?: string; source?: string } | undefined>;
  /**
   * Installs the firewall rules if needed. Resolves to true if another program had changed them.
   */
  ensureFirewall(rules: FirewallRules): Promise<boolean>;
}

export function vxlanName(family: Family, vni: number): string {
  return family === 4 ? `flannel.${vni}` : `flannel-v6.${vni}`;
}

export function isOverlayDevice(name: string | undefined): boolean {
  return /^flannel(-v6)?\.\d+$/.test(name ?? "");
}

export function routesOf(state: KernelState): Route[] {
  return state.entries.filter((entry) => entry.kind === "route");
}
