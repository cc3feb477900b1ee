/** Turns the entries of --join into peer URLs. DNS is asked again and again, since hosts change. */
import { lookup, resolveSrv } from "node:dns/promises";
import { isIP } from "node:net";
import { errorText } from "../../base/index.ts";
import type { Logger } from "../../io/index.ts";
import { ConfigError } from "../config/config-error.ts";

export interface Dns {
  addresses(name: string): Promise<string[]>;
  services(name: string): Promise<{ readonly name: string; readonly port: number }[]>;
}

export const SYSTEM_DNS: Dns = {
  addresses: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
  services: resolveSrv,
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

/** What an entry leaves out is taken from `own`. Throws ConfigError. */
export function parseJoinEntry(text: string, own: { scheme: string; port: number }): JoinEntry {
  if (/^unixs?:\/\/./.test(text)) return { kind: "socket", url: text };
  const [, srv, scheme = own.scheme, host, port] =
    ENTRY.exec(isIP(text) === 6 ? `[${text}]` : text) ?? [];
  if (host === undefined || Number(port) > 65_535 || Number(port) === 0 || (srv && port)) {
    throw new ConfigError(
      `--join: cannot read "${text}"; use a peer URL, HOST, HOST:PORT or srv+NAME, separated by commas`,
    );
  }
  const name = { scheme: scheme.toLowerCase(), host: host.replaceAll(/[[\]]/g, "") };
  return srv ? { kind: "srv", ...name } : { kind: "host", ...name, port: Number(port ?? own.port) };
}

export function urlOf(scheme: string, host: string, port: number): string {
  return `${scheme}://${isIP(host) === 6 ? `[${host}]` : host}:${port}`;
}

/** A name with one address is dialled by name, so that its certificate is checked against that. */
async function resolveEntry(entry: JoinEntry, dns: Dns): Promise<string[]> {
  if (entry.kind === "socket") return [entry.url];
  const { scheme, host } = entry;
  if (entry.kind === "srv") {
    const services = await dns.services(host);
    return services.map(({ name, port }) => urlOf(scheme, name.replace(/\.$/, ""), port));
  }
  const addresses = isIP(host) === 0 ? await dns.addresses(host) : [];
  const hosts = addresses.length > 1 ? [host, ...addresses] : [host];
  return hosts.map((each) => urlOf(scheme, each, entry.port));
}

export class JoinAddresses {
  readonly #entries: readonly JoinEntry[];
  readonly #dns: Dns;
  readonly #logger: Logger;
  /** The last answer for each entry. It stays while DNS fails. */
  readonly #urls = new Map<JoinEntry, readonly string[]>();
  readonly #failing = new Set<JoinEntry>();
  readonly #asking = new Set<JoinEntry>();

  constructor(entries: readonly JoinEntry[], dns: Dns, logger: Logger) {
    this.#entries = entries;
    this.#dns = dns;
    this.#logger = logger;
  }

  get urls(): string[] {
    return [...this.#urls.values()].flat();
  }

  /** Never rejects. */
  async refresh(): Promise<void> {
    const idle = this.#entries.filter((entry) => !this.#asking.has(entry));
    await Promise.all(idle.map((entry) => this.#refresh(entry)));
  }

  async #refresh(entry: JoinEntry): Promise<void> {
    this.#asking.add(entry);
    try {
      this.#urls.set(entry, await resolveEntry(entry, this.#dns));
      this.#failing.delete(entry);
    } catch (error) {
      if (!this.#failing.has(entry)) {
        this.#logger.warn("cannot resolve an entry of --join; retrying", {
          error: errorText(error),
        });
      }
      this.#failing.add(entry);
    } finally {
      this.#asking.delete(entry);
    }
  }
}
