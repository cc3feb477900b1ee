/** Decides whose probes get a reply, and remembers which hosts' probes have arrived. */
import type { Clock } from "#io";
import {
  type Cidr,
  contains,
  type SubnetLease,
  listSubnets,
  type NetworkConfig,
  parseAddress,
} from "#subnet-store";
import { probeAddress } from "../kernel/plan.ts";

/** How long a received probe counts as recent. Longer than a round in which all probes time out. */
const HEARD_MS = 10_000;

/**
 * The possible source addresses of a host's probes, in the address family of `subnet`. Without
 * encapsulation, a masquerade rule such as Docker's gives them the host's public address.
 */
function sourcesOf(config: NetworkConfig, lease: SubnetLease, subnet: Cidr): string[] {
  const { backend } = config;
  const isDirect = backend.type !== "vxlan" || backend.directRouting;
  const publicAddress = subnet.family === 4 ? lease.publicIp : lease.publicIpv6;
  return [probeAddress(config, subnet), ...(isDirect && publicAddress ? [publicAddress] : [])];
}

export class Senders {
  readonly #clock: Clock;
  /** When a request last came from each address of the other hosts. */
  #heardMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  expect(config: NetworkConfig, leases: readonly SubnetLease[]): void {
    const sources = leases.flatMap((lease) =>
      listSubnets(lease).flatMap((subnet) => sourcesOf(config, lease, subnet)),
    );
    this.#heardMs = new Map(sources.map((one) => [one, this.#heardMs.get(one) ?? -Infinity]));
  }

  /**
   * Records a probe, and returns whether to reply. Only addresses in the container network and
   * those of its hosts get a reply.
   */
  admit(network: Cidr, from: string): boolean {
    const sender = parseAddress(from);
    if (sender === undefined) return false;
    if (!this.#heardMs.has(sender.address)) return contains(network, sender);
    this.#heardMs.set(sender.address, this.#clock.monotonicMs());
    return true;
  }

  /**
   * Whether probes from the owner of `lease` have arrived recently, in each of its address
   * families.
   */
  hears(config: NetworkConfig, lease: SubnetLease): boolean {
    const sinceMs = this.#clock.monotonicMs() - HEARD_MS;
    return listSubnets(lease).every((subnet) =>
      sourcesOf(config, lease, subnet).some(
        (source) => (this.#heardMs.get(source) ?? -Infinity) >= sinceMs,
      ),
    );
  }
}
