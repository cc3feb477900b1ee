/**
 * Looks up DNS SRV records, trying the search domains from resolv.conf. Node.js itself applies
 * those domains only to address lookups.
 */
import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import { unlessCode } from "#base";

export interface SrvTarget {
  /** The target's host name, without a trailing dot. */
  readonly name: string;
  readonly port: number;
}

export interface ResolverConfig {
  /** The text of resolv.conf. */
  readonly file: string;
  /** LOCALDOMAIN and RES_OPTIONS override the file. */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly hostname: string;
}

/**
 * DNS errors after which the next name of the search list is tried. A timeout is not among them,
 * because the next query would time out too.
 */
const NEGATIVE = new Set<unknown>(["ENOTFOUND", "ENODATA", "ESERVFAIL", "EREFUSED", "EBADNAME"]);

/**
 * Expands `name` with the DNS search domains. Returns the names to query, in the order that
 * resolv.conf(5) specifies.
 */
export function searchNames(name: string, config: ResolverConfig): string[] {
  if (name.endsWith(".")) return [name];
  const { file, env } = config;
  const lines = file.split("\n").map((line) => wordsOf(line.replace(/[#;].*/, "")));
  const listed = lines.findLast(([key]) => key === "search" || key === "domain")?.slice(1);
  const ownDomain = /\.(.+)/.exec(config.hostname)?.[1] ?? "";
  const local = env["LOCALDOMAIN"];
  const domains = local === undefined ? (listed ?? wordsOf(ownDomain)) : wordsOf(local);
  const options = [
    ...lines.filter(([key]) => key === "options").flat(),
    ...wordsOf(env["RES_OPTIONS"] ?? ""),
  ];
  const ndots = Number(options.findLast((word) => /^ndots:\d+$/.test(word))?.slice(6) ?? 1);
  const searched = domains.map((domain) => `${name}.${domain}`.replace(/\.+$/, ""));
  const dots = name.split(".").length - 1;
  return [...new Set(dots >= ndots ? [name, ...searched] : [...searched, name])];
}

function wordsOf(text: string): string[] {
  return text.split(/\s+/).filter((word) => word !== "");
}

/** Reads the configuration for each lookup, since DHCP may write resolv.conf after startup. */
function systemConfig(): ResolverConfig {
  // If resolv.conf is missing or unreadable, use the defaults, as the C library does.
  const file = unlessCode(["ENOENT", "EACCES"], () => readFileSync("/etc/resolv.conf", "latin1"));
  return { file: file ?? "", env: process.env, hostname: hostname() };
}

/** The default resolver's name servers and the text of resolv.conf at the first lookup. */
let initial: { readonly servers: string; readonly file: string } | undefined;

/**
 * Node never rereads resolv.conf, so this returns a new resolver if the file has changed. The
 * default resolver is kept if the program has set its name servers explicitly.
 */
function resolverFor(file: string): { resolveSrv(name: string): Promise<SrvTarget[]> } {
  const dns = process.getBuiltinModule("node:dns/promises");
  const servers = dns.getServers().join();
  initial ??= { servers, file };
  return file === initial.file || servers !== initial.servers ? dns : new dns.Resolver();
}

/**
 * Looks up the SRV records of `name`, trying each name of the search list. If none has records,
 * rejects with the error for `name` itself.
 */
export async function lookupSrv(name: string, config = systemConfig()): Promise<SrvTarget[]> {
  const resolver = resolverFor(config.file);
  let failure: unknown;
  for (const candidate of searchNames(name, config)) {
    try {
      const records = await resolver.resolveSrv(candidate);
      const targets = records.map(({ name, port }) => ({ name: name.replace(/\.$/, ""), port }));
      // The target "." says that the service is not offered (RFC 2782).
      return targets.filter((target) => target.name !== "");
    } catch (error) {
      if (!NEGATIVE.has((error as NodeJS.ErrnoException).code)) throw error;
      if (candidate === name) failure = error;
    }
  }
  throw failure;
}
