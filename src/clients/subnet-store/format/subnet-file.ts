/**
 * Writes and parses subnet.env, the file from which the flannel CNI plugin and Docker's start
 * scripts learn this host's subnet.
 */
import { type Cidr, formatAddress, parseCidr } from "./address.ts";
import { FormatError } from "./json-fields.ts";
import type { Subnets } from "./lease.ts";
import type { NetworkConfig } from "./network-config.ts";

/**
 * Returns the subnet's first usable address with its prefix length, such as "10.1.2.1/24". The
 * host's container bridge gets this address.
 */
function gatewayOf({ family, first, prefixLength }: Cidr): string {
  return `${formatAddress(family, first + 1n)}/${prefixLength}`;
}

export function formatSubnetFile(
  config: NetworkConfig,
  subnets: Subnets,
  mtu: number,
  ipMasq: boolean,
): string {
  const lines = [`NETWORK=${config.v4.network.text}`, `SUBNET=${gatewayOf(subnets.v4)}`];
  if (config.v6 !== undefined && subnets.v6 !== undefined) {
    lines.push(`IPV6_NETWORK=${config.v6.network.text}`, `IPV6_SUBNET=${gatewayOf(subnets.v6)}`);
  }
  lines.push(`MTU=${mtu}`, `IPMASQ=${ipMasq}`);
  return lines.map((line) => `FLANNEL_${line}\n`).join("");
}

/** Reads the host's subnets from the text of subnet.env. Throws FormatError. */
export function parseSubnetFile(text: string): Subnets {
  const valueOf = (name: string): string | undefined =>
    new RegExp(`^\\s*(?:export\\s+)?${name}\\s*=\\s*["']?([^\\s"']*)`, "m").exec(text)?.[1];
  const cidr = (name: string, family: 4 | 6): Cidr => {
    const parsed = parseCidr(valueOf(name), family);
    if (parsed === undefined) throw new FormatError(`${name} is missing or not in CIDR notation`);
    return parsed;
  };
  cidr("FLANNEL_NETWORK", 4);
  const hasV6 = valueOf("FLANNEL_IPV6_SUBNET") !== undefined;
  return { v4: cidr("FLANNEL_SUBNET", 4), v6: hasV6 ? cidr("FLANNEL_IPV6_SUBNET", 6) : undefined };
}
