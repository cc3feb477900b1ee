/** A host's network stack in memory, with enough forwarding to tell where a packet would go. */
import { type Cidr, formatAddress, parseCidr } from "#subnet-store";
import {
  type KernelChange,
  KernelError,
  type KernelState,
  type NetworkLink,
  type TableEntry,
} from "../../../../src/programs/subnet/kernel/kernel.ts";

export function cidr(text: string): Cidr {
  const parsed = parseCidr(text);
  if (parsed === undefined) throw new Error(`not a network: ${text}`);
  return parsed;
}

let linkCount = 0;

export function link(name: string, more: Partial<NetworkLink> = {}): NetworkLink {
  const blank = { kind: undefined, mac: undefined, master: undefined, vxlan: undefined };
  return {
    name,
    ...blank,
    index: (linkCount += 1),
    mtu: 1500,
    isUp: true,
    hasCarrier: true,
    addresses: [],
    ...more,
  };
}

function keyOf(entry: TableEntry): string {
  if (entry.kind === "route") return entry.destination.text;
  return entry.kind === "fdb" ? entry.mac : entry.address;
}

export class SimulatedKernel {
  readonly links = new Map<string, NetworkLink>();
  /** Routes by destination, neighbors by address, forwarding entries by MAC. */
  readonly entries = new Map<string, TableEntry>();
  /** Every change that was applied. */
  changes: KernelChange[] = [];
  reads = 0;
  /** The destination of a route that cannot be set. */
  refused: string | undefined;
  /** The IP address of the host's network interface. */
  address: string;
  readonly #mac: string;

  constructor(address: string, mac = "02:00:00:00:00:01") {
    this.address = address;
    this.#mac = mac;
    this.reboot();
  }

  reboot(): void {
    this.links.clear();
    this.entries.clear();
    this.links.set("eth0", link("eth0", { mac: this.#mac }));
    this.renumber(this.address);
  }

  /** Changes the address as a DHCP client does, which drops the routes through the interface. */
  renumber(address: string): void {
    this.address = address;
    const network = cidr(`${address}/16`);
    this.change("eth0", { addresses: [{ address, network }] });
    for (const [key, { device }] of this.entries) if (device === "eth0") this.entries.delete(key);
    this.entries.set(network.text, {
      kind: "route",
      destination: network,
      device: "eth0",
      protocol: "kernel",
    });
  }

  change(name: string, changes: Partial<NetworkLink>): void {
    this.links.set(name, { ...this.#link(name), ...changes });
  }

  attachContainer(network: Cidr): void {
    const addresses = [{ address: formatAddress(4, network.first + 1n), network }];
    this.links.set("cni0", link("cni0", { kind: "bridge", addresses }));
    this.links.set("veth0", link("veth0", { kind: "veth", master: "cni0", mtu: 1450 }));
  }

  detachContainers(): void {
    this.links.delete("veth0");
  }

  read(): KernelState {
    this.reads += 1;
    return { links: [...this.links.values()], entries: [...this.entries.values()] };
  }

  apply(change: KernelChange): void {
    this.changes.push(change);
    if ("entry" in change) {
      const { entry } = change;
      if (keyOf(entry) === this.refused) throw new KernelError("invalid gateway");
      if (entry.device !== undefined) this.#link(entry.device);
      if (change.action === "set") this.entries.set(keyOf(entry), entry);
      else if (!this.entries.delete(keyOf(entry))) throw new KernelError("no such entry");
    } else if (change.action === "create-link") {
      const { name, mac, vxlan } = change;
      this.links.set(name, link(name, { kind: "vxlan", mac, vxlan, isUp: false }));
    } else if (change.action === "delete-link") {
      this.links.delete(change.name);
      for (const [key, { device }] of this.entries)
        if (device === change.name) this.entries.delete(key);
    } else if (change.action === "link-up") {
      this.links.set(change.name, { ...this.#link(change.name), isUp: true, mtu: change.mtu });
    } else {
      const before = this.#link(change.name);
      const others = before.addresses.filter(({ address }) => address !== change.address.address);
      const addresses = change.action === "add-address" ? [...others, change.address] : others;
      this.links.set(change.name, { ...before, addresses });
    }
  }

  /** Whether a packet for `subnet` arrives at `peer` and is accepted there. */
  delivers(subnet: Cidr, peer: SimulatedKernel): boolean {
    const route = this.entries.get(subnet.text);
    if (route?.kind !== "route") return false;
    if (route.device === "eth0") return route.gateway === peer.address;
    const neighbor = this.entries.get(route.gateway ?? "");
    const fdb = this.entries.get(neighbor?.kind === "neighbor" ? neighbor.mac : "");
    const device = peer.links.get(route.device ?? "");
    if (fdb?.kind !== "fdb" || device?.isUp !== true) return false;
    // A device that sends from an address which the host has lost is of no use.
    if (this.links.get(device.name)?.vxlan?.local !== this.address) return false;
    return fdb.remote === peer.address && fdb.mac === device.mac;
  }

  #link(name: string): NetworkLink {
    const found = this.links.get(name);
    if (found === undefined) throw new KernelError(`no device ${name}`);
    return found;
  }
}
