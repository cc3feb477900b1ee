/**
 * Turns the entries of --join into peer URLs. DNS is queried repeatedly, because the hosts behind a
 * name can change.
 */
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import type { JoinTarget } from "#fleet";
import { errorText, isLoopback } from "#base";
import { lookupSrv } from "#host";
import type { Logger } from "#io";
import { ConfigError } from "../config/config-error.ts";

export interface Dns {
  addresses(name: string): Promise<string[]>;
  services(name: string): Promise<{ readonly name: string; readonly port: number }[]>;
}

export const SYSTEM_DNS: Dns = {
  addresses: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
  services: lookupSrv,
};

export type JoinEntry =
  | { readonly kind: "socket"; readonly url: string }
  | { readonly kind: "srv"; readonly scheme: string; readonly host: string }
  | {
      readonly kind: "host";
      readonly scheme: string;
      readonly host: string;
      readonly port: number;
    };

const ENTRY = /^(srv\+)?(?:(https?):\/\/)?(\[[\da-f:.]+\]|[\w.-]+)(?::(\d{1,5}))?\/?$/i;

/** Parses a --join entry. A missing scheme or port is taken from `own`. Throws ConfigError. */
export function parseJoinEntry(text: string, own: { scheme: string; port: number }): JoinEntry {
  if (/^unixs?:\/\/./.test(text)) return { kind: "socket", url: text };
  const [, srv, scheme = own.scheme, host, port] =
    ENTRY.exec(isIP(text) === 6 ? `[${text}]` : text) ?? [];
  if (host === undefined || Number(port) > 65_535 || Number(port) === 0 || (srv && port)) {
    throw new ConfigError(
      `--join: cannot read "${text}"; use a peer URL, HOST, HOST:PORT or srv+NAME, separated ` +
        "by commas",
    );
  }
  const name = { scheme: scheme.toLowerCase(), host: host.replaceAll(/[[\]]/g, "") };
  return srv ? { kind: "srv", ...name } : { kind: "host", ...name, port: Number(port ?? own.port) };
}

export function urlOf(scheme: string, host: string, port: number): string {
  return `${scheme}://${isIP(host) === 6 ? `[${host}]` : host}:${port}`;
}

/** The URL's host, without IPv6 brackets. Empty if `url` is invalid. */
export function hostOf(url: string): string {
  return URL.parse(url)?.hostname.replaceAll(/[[\]]/g, "") ?? "";
}

function nameOf(entry: JoinEntry): string {
  if (entry.kind === "socket") return entry.url;
  return entry.kind === "srv" ? `srv+${entry.host}` : urlOf(entry.scheme, entry.host, entry.port);
}

function oneHost(url: string): JoinTarget {
  return { name: url, urls: [url], hosts: 1 };
}

export interface JoinOptions {
  readonly entries: readonly JoinEntry[];
  /**
   * Whether this host advertises a loopback address, meaning that the whole fleet runs on this
   * machine.
   */
  readonly isLocalFleet: boolean;
  readonly dns: Dns;
  readonly logger: Logger;
}

/**
 * Resolves one --join entry to peer URLs. A host name with a single address is dialed by name, so
 * that TLS verifies the name and not the IP address.
 */
async function resolveEntry(entry: JoinEntry, options: JoinOptions): Promise<JoinTarget[]> {
  const { dns, isLocalFleet } = options;
  const name = nameOf(entry);
  if (entry.kind === "socket" || isIP(entry.host) !== 0) return [oneHost(name)];
  const { scheme, host } = entry;
  if (entry.kind === "srv") {
    const services = await dns.services(host);
    return services.map(({ name, port }) => oneHost(urlOf(scheme, name.replace(/\.$/, ""), port)));
  }
  const addresses = await dns.addresses(host);
  const direct = addresses.length > 1 ? addresses.map((one) => urlOf(scheme, one, entry.port)) : [];
  // Count the hosts behind the name. Skip loopback addresses, to which /etc/hosts often maps a
  // host's own name. Count only one address family, since a host may have both IPv4 and IPv6.
  const counted = addresses.filter((address) => isLocalFleet || !isLoopback(address));
  const ipv6 = counted.filter((address) => isIP(address) === 6).length;
  return [{ name, urls: [name, ...direct], hosts: Math.max(ipv6, counted.length - ipv6) }];
}

export class JoinAddresses {
  readonly #options: JoinOptions;
  /** The last successful DNS result for each entry. It is kept while lookups fail. */
  readonly #answers = new Map<JoinEntry, readonly JoinTarget[]>();
  readonly #failing = new Set<JoinEntry>();
  readonly #asking = new Set<JoinEntry>();

  constructor(options: JoinOptions) {
    this.#options = options;
  }

  /**
   * The targets that --join resolves to, without duplicate names. An entry that has not resolved is
   * listed without URLs. Its host count is 1 if it is a host name and another entry has resolved,
   * and is unknown otherwise.
   */
  get listings(): JoinTarget[] {
    const all = this.#options.entries.flatMap((entry): readonly JoinTarget[] => {
      const hosts = entry.kind === "host" && this.#answers.size > 0 ? 1 : undefined;
      return this.#answers.get(entry) ?? [{ name: nameOf(entry), urls: [], hosts }];
    });
    return [...new Map(all.map((listing) => [listing.name, listing])).values()];
  }

  /** Resolves each entry again, unless its lookup is still running. Never rejects. */
  async refresh(): Promise<void> {
    const idle = this.#options.entries.filter((entry) => !this.#asking.has(entry));
    await Promise.all(idle.map((entry) => this.#refresh(entry)));
  }

  async #refresh(entry: JoinEntry): Promise<void> {
    this.#asking.add(entry);
    try {
      this.#answers.set(entry, await resolveEntry(entry, this.#options));
      this.#failing.delete(entry);
    } catch (error) {
      if (!this.#failing.has(entry)) {
        this.#options.logger.warn("cannot resolve an entry of --join; retrying", {
          entry: nameOf(entry),
          error: errorText(error),
        });
      }
      this.#failing.add(entry);
    } finally {
      this.#asking.delete(entry);
    }
  }
}
