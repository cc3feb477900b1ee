/** Decides which hosts are reached directly when the environment specifies a proxy. */
import { isLoopback } from "#base";
import { BlockList, isIP } from "node:net";

/**
 * Whether to reach `url` without the proxy, because it is a loopback URL or matches `noProxy`, the
 * value of NO_PROXY. An entry is "*", a domain with its subdomains, or an address. Also supported
 * are CIDR blocks (as in curl), ports (as in the AWS CLI), and "*.DOMAIN" and "FIRST-LAST" ranges
 * (as in Node.js). Names are not resolved.
 */
export function bypassesProxy(url: URL, noProxy: string): boolean {
  if (isLoopback(url.hostname)) return true;
  const host = bare(url.hostname);
  const port = url.port || (url.protocol === "https:" ? "443" : "80");
  return (noProxy.toLowerCase().match(/[^\s,]+/g) ?? []).some((entry) => {
    if (entry === "*") return true;
    const [, name = entry, onlyPort = port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [];
    if (onlyPort !== port) return false;
    return isIP(host) === 0 ? isInDomain(host, bare(name)) : isInBlock(host, bare(name));
  });
}

/** Strips the brackets from an IPv6 address, or the trailing dot from a name. */
function bare(host: string): string {
  return host.replaceAll(/[[\]]|\.$/g, "");
}

function isInDomain(host: string, entry: string): boolean {
  if (entry.startsWith("*.")) return host.endsWith(entry.slice(1));
  return `.${host}`.endsWith(`.${entry.replace(/^\./, "")}`);
}

function isInBlock(address: string, entry: string): boolean {
  const [family, bitsMax] =
    isIP(address) === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  const [, first = "", bits = bitsMax, last] = /^([^/-]+)(?:\/(\d+)|-(.+))?$/.exec(entry) ?? [];
  const isValid = [first, last ?? first].every((end) => isIP(end) === isIP(address));
  if (!isValid || Number(bits) > bitsMax) return false;
  if (last !== undefined) {
    if (family === "ipv6") return false;
    const number = (text: string): number => text.split(".").reduce((sum, n) => sum * 256 + +n, 0);
    return number(first) <= number(address) && number(address) <= number(last);
  }
  const block = new BlockList();
  block.addSubnet(first, Number(bits), family);
  return block.check(address, family);
}
