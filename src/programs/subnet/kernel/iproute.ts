/** Implements the Kernel interface on Linux by running the `ip` and `bridge` commands. */
import { writeFile } from "node:fs/promises";
import { errorText } from "#base";
import type { Logger } from "#io";
import { parseAddress, parseCidr } from "#subnet-store";
import { Firewall } from "./firewall.ts";
import {
  type KernelChange,
  type FirewallRules,
  isOverlayDevice,
  type Kernel,
  KernelError,
  type KernelState,
  type NetworkLink,
  type LinkAddress,
  type TableEntry,
} from "./kernel.ts";
import { runTool } from "./run-tool.ts";

type JsonAddress = Readonly<
  { local?: string; prefixlen?: number } & Partial<
    Record<"dynamic" | "temporary" | "deprecated" | "tentative" | "dadfailed", boolean>
  >
>;

interface JsonLink {
  readonly ifindex: number;
  readonly ifname: string;
  readonly address?: string;
  readonly mtu: number;
  readonly flags: readonly string[];
  readonly master?: string;
  readonly addr_info?: readonly JsonAddress[];
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_data?: Partial<{
      id: number;
      port: number;
      local: string;
      local6: string;
      link: string;
      gbp: boolean;
      learning: boolean;
    }>;
  };
}

interface JsonRoute {
  readonly type?: string;
  readonly dst: string;
  readonly gateway?: string;
  /** The next hop, if its address family differs from the route's, as with BGP unnumbered. */
  readonly via?: { readonly host?: string };
  readonly dev?: string;
  readonly prefsrc?: string;
  /** The next hops of a multipath route, in place of `gateway` and `dev`. */
  readonly nexthops?: readonly Pick<JsonRoute, "gateway" | "via" | "dev">[];
  readonly table?: string;
  readonly protocol?: string;
  readonly metric?: number;
  readonly flags?: readonly string[];
  /** The router preference, which only IPv6 routes have. */
  readonly pref?: string;
}

type JsonNeighbor = Readonly<{ dst: string; dev: string; lladdr?: string }>;
type JsonForwarding = Readonly<{ mac: string; dst?: string; state?: string }>;

const IPV6_DEFAULT_METRIC = 1024;
const READ_ALL = "address show\nroute show table all\nneigh show nud permanent\n";

function addressOf(json: JsonAddress): LinkAddress[] {
  const { local: address = "", prefixlen } = json;
  const network = parseCidr(`${address}/${prefixlen}`);
  if (network === undefined || address.startsWith("fe80:") || json.dadfailed === true) return [];
  const { dynamic: isDynamic, temporary: isTemporary } = json;
  const { deprecated: isDeprecated, tentative: isTentative } = json;
  return [{ address, network, isDynamic, isTemporary, isDeprecated, isTentative }];
}

function linkOf(json: JsonLink): NetworkLink {
  const { ifindex, ifname, address, mtu, flags, master, addr_info, linkinfo } = json;
  const addresses = (addr_info ?? []).flatMap(addressOf);
  const kind = linkinfo?.info_kind;
  const data = kind === "vxlan" ? linkinfo?.info_data : undefined;
  const vxlan = data && {
    vni: data.id ?? 0,
    port: data.port ?? 0,
    local: data.local ?? data.local6,
    parent: data.link,
    gbp: data.gbp ?? false,
    // Newer versions of iproute2 omit this field if it has the kernel's default value.
    learning: data.learning ?? true,
  };
  const isUp = flags.includes("UP");
  const hasCarrier = !flags.includes("NO-CARRIER");
  return {
    name: ifname,
    index: ifindex,
    kind,
    mac: address,
    mtu,
    isUp,
    hasCarrier,
    master,
    addresses,
    vxlan,
  };
}

function routeOf(json: JsonRoute): TableEntry[] {
  const { type = "unicast", dst, table = "main", metric, protocol } = json;
  if (table !== "main" || (type !== "unicast" && type !== "blackhole")) return [];
  const isV6 = json.pref !== undefined;
  const text = dst === "default" ? (isV6 ? "::/0" : "0.0.0.0/0") : dst;
  const destination = parseCidr(text) ?? parseAddress(text);
  if (destination === undefined) return [];
  const isBlackhole = type === "blackhole";
  const hop = json.nexthops?.[0] ?? json;
  const route = {
    kind: "route",
    destination,
    gateway: hop.gateway ?? hop.via?.host,
    device: isBlackhole ? undefined : hop.dev,
    isOnlink: json.flags?.includes("onlink") ?? false,
    isBlackhole,
    metric: isV6 && metric === IPV6_DEFAULT_METRIC ? undefined : metric,
    protocol: protocol === "boot" ? undefined : protocol,
  } as const;
  return [route];
}

/**
 * Builds one command line for `ip -batch` or `bridge -batch`. Throws if a word has unsafe
 * characters. This is a second check: values were already validated when they were parsed.
 */
function line(...parts: readonly (string | number | false | undefined)[]): string {
  const words = parts.filter((part) => part !== false && part !== undefined).map(String);
  const unsafe = words.find((word) => !/^\w[\w.:/@+-]*$|^::[\da-f.:/]*$/.test(word));
  if (unsafe !== undefined) throw new KernelError(`cannot pass ${JSON.stringify(unsafe)} to ip`);
  return `${words.join(" ")}\n`;
}

function option(name: string, value: string | number | undefined): (string | number)[] {
  return value === undefined ? [] : [name, value];
}

function entryCommand(isSet: boolean, entry: TableEntry): string {
  const verb = isSet ? "replace" : "del";
  const device = option("dev", entry.device);
  switch (entry.kind) {
    case "fdb":
      return line("fdb", verb, entry.mac, ...device, "dst", entry.remote, "self", "permanent");
    case "neighbor":
      return line("neigh", verb, entry.address, "lladdr", entry.mac, ...device, "nud", "permanent");
    case "route": {
      const { destination, gateway, metric, isBlackhole = false, isOnlink = false } = entry;
      const hop = [...option("via", gateway), ...device, isOnlink && "onlink"];
      const target = [isBlackhole && "blackhole", destination.text, ...option("metric", metric)];
      return line("route", verb, ...target, ...hop);
    }
  }
}

/** The change as a line for `ip -batch`, or for `bridge -batch` if it begins with "fdb". */
export function commandOf(change: KernelChange): string {
  switch (change.action) {
    case "set":
    case "remove":
      return entryCommand(change.action === "set", change.entry);
    case "create-link": {
      const { vni, port, local, parent, gbp, learning } = change.vxlan;
      const link = ["link", "add", "name", change.name, "address", change.mac, "type", "vxlan"];
      const path = [...option("local", local), ...option("dev", parent), "dstport", port];
      return line(...link, "id", vni, ...path, learning ? "learning" : "nolearning", gbp && "gbp");
    }
    case "delete-link":
      return line("link", "del", "dev", change.name);
    case "link-up":
      return line("link", "set", "dev", change.name, "mtu", change.mtu, "up");
    case "add-address":
    case "remove-address": {
      const { address, network } = change.address;
      const isAdded = change.action === "add-address";
      const where = [`${address}/${network.prefixLength}`, "dev", change.name];
      const skipsDad = isAdded && network.family === 6;
      return line("address", isAdded ? "replace" : "del", ...where, skipsDad && "nodad");
    }
  }
}

async function query(program: string, options: string[], commands: string): Promise<unknown[]> {
  const output = await runTool(program, ["-json", ...options, "-batch", "-"], commands);
  try {
    return output.split("\n").flatMap((text) => (text === "" ? [] : [JSON.parse(text) as unknown]));
  } catch (error) {
    throw new KernelError(`${program} printed invalid JSON: ${errorText(error)}`);
  }
}

/**
 * Disables IPv6 router advertisements on a device, so that a container on another host cannot
 * change this host's routes.
 */
async function ignoreRouterAdvertisements(device: string): Promise<void> {
  try {
    await writeFile(`/proc/sys/net/ipv6/conf/${device}/accept_ra`, "0");
  } catch (error) {
    // Like flanneld, ignore the error if IPv6 is off or /proc/sys is read-only, as in a container.
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ENOENT" && code !== "EROFS") throw new KernelError(errorText(error));
  }
}

export class LinuxKernel implements Kernel {
  readonly #firewall = new Firewall();
  readonly #log: Logger;

  constructor(log: Logger) {
    this.#log = log;
  }

  async read(): Promise<KernelState> {
    try {
      return await this.#read();
    } catch (error) {
      // Read again if a VXLAN device was deleted between the two queries.
      if (!errorText(error).includes("Cannot find device")) throw error;
      return await this.#read();
    }
  }

  async #read(): Promise<KernelState> {
    const [jsonLinks, routes, neighbors] = (await query("ip", ["-details"], READ_ALL)) as [
      JsonLink[],
      JsonRoute[],
      JsonNeighbor[],
    ];
    const links = jsonLinks.map(linkOf);
    const entries = routes.flatMap(routeOf);
    for (const { dst, dev, lladdr } of neighbors) {
      if (lladdr === undefined) continue;
      entries.push({ kind: "neighbor", device: dev, address: dst, mac: lladdr });
    }
    const devices = links.map(({ name }) => name).filter(isOverlayDevice);
    if (devices.length === 0) return { links, entries };
    const commands = devices.map((name) => line("fdb", "show", "dev", name)).join("");
    const tables = (await query("bridge", [], commands)) as JsonForwarding[][];
    for (const [index, device] of devices.entries()) {
      for (const { mac, dst, state } of tables[index] ?? []) {
        if (dst === undefined || state !== "permanent") continue;
        entries.push({ kind: "fdb", device, mac, remote: dst });
      }
    }
    return { links, entries };
  }

  async apply(changes: readonly KernelChange[]): Promise<void> {
    const batches: { readonly program: string; text: string }[] = [];
    for (const command of changes.map(commandOf)) {
      const program = command.startsWith("fdb") ? "bridge" : "ip";
      const last = batches.at(-1);
      if (last?.program === program) last.text += command;
      else batches.push({ program, text: command });
    }
    const failures: string[] = [];
    for (const { program, text } of batches) {
      this.#log.debug("changing the kernel", { program, commands: text });
      await runTool(program, ["-force", "-batch", "-"], text).catch((error: unknown) => {
        const failed = text.split("\n")[Number(/failed -:(\d+)/.exec(errorText(error))?.[1]) - 1];
        failures.push(errorText(error) + (failed === undefined ? "" : ` (${failed})`));
      });
    }
    for (const change of changes) {
      if (change.action === "create-link") await ignoreRouterAdvertisements(change.name);
    }
    if (failures.length > 0) throw new KernelError(failures.join("; "));
  }

  async routeTowards(address: string): ReturnType<Kernel["routeTowards"]> {
    try {
      const [[route]] = (await query("ip", [], line("route", "get", address))) as [JsonRoute[]];
      return route?.dev && route.prefsrc ? { device: route.dev, source: route.prefsrc } : undefined;
    } catch (error) {
      // `ip` prints this error if the route is missing, unreachable, prohibited or a blackhole.
      if (errorText(error).includes("RTNETLINK answers")) return undefined;
      throw error;
    }
  }

  ensureFirewall(rules: FirewallRules): Promise<boolean> {
    return this.#firewall.ensure(rules);
  }
}
