/** Tracks the host's network interface, and derives an ID that tells the machine from a clone. */
import { createHash } from "node:crypto";
import { errorText } from "#base";
import type { KernelState, NetworkLink } from "../kernel/kernel.ts";
import {
  findUnderlay,
  type Underlay,
  UnderlayError,
  type UnderlayOptions,
} from "../kernel/underlay.ts";
import type { HostPorts } from "./ports.ts";

const ID_FILES = ["/sys/class/dmi/id/product_uuid", "/etc/machine-id"];

/** Whether the link is a physical NIC, or the virtual one of a host that is itself a container. */
function isCard({ kind, addresses }: NetworkLink): boolean {
  if (kind === undefined) return true;
  const isOnNetwork = addresses.some(
    ({ network }) => network.family === 4 && network.prefixLength < 32,
  );
  return isOnNetwork && ["veth", "macvlan", "ipvlan"].includes(kind);
}

/**
 * Derives a host ID by hashing MAC addresses and machine IDs. The hash keeps them private, since
 * the host ID is published in leases.
 */
async function readHostId({ files, log }: HostPorts, state: KernelState): Promise<string> {
  const parts = [...new Set(state.links.filter(isCard).map(({ mac }) => mac ?? ""))].sort();
  for (const path of ID_FILES) {
    try {
      parts.push((await files.read(path)) ?? "");
    } catch (error) {
      log.debug(`identifying the host without ${path}: ${errorText(error)}`);
    }
  }
  const hash = createHash("sha256").update(`holdfast subnet host\n${parts.join("\n")}`);
  return hash.digest("hex").slice(0, 16);
}

function describe({ device, local, localV6, mtu }: Underlay, hasV6: boolean): string {
  return `${device} (${local}, ${hasV6 ? `${localV6}, ` : ""}MTU ${mtu})`;
}

export class Uplink {
  /** The last usable interface and addresses that were chosen. */
  underlay: Underlay;
  /** Identifies the machine across reboots. Differs on a clone, and after a hardware change. */
  hostId: string;
  /** Why the interface cannot carry traffic now. */
  fault: string | undefined;
  /** Whether the interface lacks an IPv6 address. This is not a `fault`, since IPv4 still works. */
  lacksIpv6 = false;
  readonly #ports: HostPorts;
  readonly #options: UnderlayOptions;

  private constructor(ports: HostPorts, options: UnderlayOptions, found: Underlay, id: string) {
    this.#ports = ports;
    this.#options = options;
    this.underlay = found;
    this.hostId = id;
  }

  /**
   * Chooses the network interface, or rejects if none fits. `remembered` is the address in the
   * host's last lease.
   */
  static async open(
    ports: HostPorts,
    options: UnderlayOptions,
    state: KernelState,
    remembered: string | undefined,
  ): Promise<Uplink> {
    const underlay = await findUnderlay(ports.kernel, state, options, { remembered });
    ports.log.info("using interface", { name: underlay.device, publicIP: underlay.publicIp });
    return new Uplink(ports, options, underlay, await readHostId(ports, state));
  }

  /**
   * Selects the network interface again, to pick up changes in the kernel's state. A watchdog
   * (`isObserver`) keeps its interface even if the default route moves to another.
   */
  async follow(state: KernelState, mode: { hasV6: boolean; isObserver: boolean }): Promise<void> {
    const before = this.underlay;
    const previous = mode.isObserver ? { ...before, followsDefaultRoute: false } : before;
    let found: Underlay;
    try {
      found = await findUnderlay(this.#ports.kernel, state, this.#options, { previous });
    } catch (error) {
      if (!(error instanceof UnderlayError)) throw error;
      this.fault = error.message;
      return;
    }
    const { device, local, publicIp } = found;
    if (before.publicIp === before.local && publicIp !== local) {
      this.fault = `--public-ip ${publicIp} is no longer an address of ${device}; change the flag`;
      return;
    }
    const link = state.links.find(({ name }) => name === device);
    const isDown = link?.isUp !== true || !link.hasCarrier;
    this.fault = isDown ? `the interface ${device} is down` : undefined;
    this.lacksIpv6 = found.localV6 === undefined;
    const { localV6, publicIpv6 } = this.lacksIpv6 ? before : found;
    const now = { ...found, localV6, publicIpv6 };
    // Recompute the host ID if the IP or MAC address changed: the VM may have been cloned while
    // running.
    if (local !== before.local || now.mac !== before.mac) {
      this.hostId = await readHostId(this.#ports, state);
    }
    this.underlay = now;
    const [from, to] = [describe(before, mode.hasV6), describe(now, mode.hasV6)];
    if (from === to) return;
    const effect =
      publicIp === before.publicIp
        ? ""
        : "; containers keep their addresses, but their masqueraded connections break";
    this.#ports.log.warn(`the interface changed from ${from} to ${to}${effect}`);
  }
}
