/** Implements `--discovery-srv`, which reads the initial member list from DNS SRV records. */
import dns from "node:dns/promises";
import { errorText } from "#base";
import { lookupSrv } from "#host";
import type { Logger } from "#io";
import { needsInitialCluster } from "./bootstrap-checks.ts";
import { ConfigError } from "./config-error.ts";
import type { ServerConfig } from "./config.ts";
import { readInitialCluster } from "./initial-cluster.ts";

const SERVICES = [
  { scheme: "https", service: "etcd-server-ssl" },
  { scheme: "http", service: "etcd-server" },
] as const;

/**
 * The configuration with the discovered members as its initial cluster. A member that already has
 * data does not ask DNS. Rejects with ConfigError.
 */
export async function withDiscoveredCluster(
  config: ServerConfig,
  logger: Logger,
): Promise<ServerConfig> {
  const { name, flags } = config;
  const domain = flags["discovery-srv"];
  if (domain === "" || !needsInitialCluster(config)) return config;

  const failures: string[] = [];
  const urls = await peerUrlsIn(domain, flags["discovery-srv-name"], failures);
  const details = failures.length === 0 ? "" : ` (${failures.join("; ")})`;
  if (urls.length === 0) {
    throw new ConfigError(`error querying DNS SRV records for --discovery-srv=${domain}${details}`);
  }
  const own = (await Promise.all(config.advertisePeerUrls.map(resolved))).flat();
  const entries: string[] = [];
  // SRV records carry no member names, so other members are numbered until they publish theirs.
  for (const [position, url] of urls.entries()) {
    const isOwn = (await resolved(url)).some((address) => own.includes(address));
    entries.push(`${isOwn ? name : `discovered-${position}`}=${url}`);
    logger.info("got bootstrap from DNS for etcd-server", { node: entries.at(-1) });
  }
  const initialCluster = readInitialCluster(entries.join(","));
  if (!initialCluster.some((member) => member.name === name)) {
    throw new ConfigError(
      `cannot find local etcd member "${name}" in SRV records: none of ${urls.join(", ")} ` +
        `matches --initial-advertise-peer-urls=${config.advertisePeerUrls.join(",")}`,
    );
  }
  // DNS is not authenticated. Without a private CA, only a certificate for the domain proves that a
  // discovered host belongs to the cluster.
  const serverName = flags["peer-trusted-ca-file"] === "" ? domain : undefined;
  return { ...config, initialCluster, peerTls: { ...config.peerTls, serverName } };
}

async function peerUrlsIn(domain: string, suffix: string, failures: string[]): Promise<string[]> {
  const urls: string[] = [];
  for (const { scheme, service } of SERVICES) {
    const query = `_${service}${suffix === "" ? "" : `-${suffix}`}._tcp.${domain}`;
    try {
      for (const record of await lookupSrv(query)) {
        urls.push(`${scheme}://${record.name}:${record.port}`);
      }
    } catch (error) {
      // A failed lookup is not fatal by itself: most domains have only one of the two SRV services.
      failures.push(errorText(error));
    }
  }
  return urls.sort();
}

/**
 * Returns `url`, plus a variant for each IP address of its host. A failed lookup is ignored, and
 * the host stays in the member list. If it were dropped, this member would compute a different
 * cluster ID than the others.
 */
async function resolved(url: string): Promise<string[]> {
  const [, scheme, host = "", port] = /^(\w+):\/\/\[?(.*?)\]?:(\d+)\/?$/.exec(url) ?? [];
  const found = host === "" ? [] : await dns.lookup(host, { all: true }).catch(() => []);
  return [url, ...found.map(({ address }) => `${scheme}://${address}:${port}`)];
}
