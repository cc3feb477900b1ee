/**
 * Checks of the bootstrap flags, with etcd's messages. They apply only to a member that has no WAL
 * yet.
 */
import { existsSync } from "node:fs";
import { pathsOf } from "#datadir";
import { ConfigError } from "./config-error.ts";
import type { ServerConfig } from "./config.ts";
import { showInitialCluster } from "./initial-cluster.ts";
import { differenceOf, type Resolve } from "./same-urls.ts";

type Wanted = Pick<
  ServerConfig,
  "name" | "advertisePeerUrls" | "initialCluster" | "initialClusterState"
>;

/** Whether the directory holds a member: Holdfast's, etcd's, or one being renamed or rejoining. */
export function isBootstrapped(dataDirectory: string): boolean {
  const { format, etcdStore, journal, oldRecovery, rejoin } = pathsOf(dataDirectory);
  return [format, etcdStore, journal, oldRecovery, rejoin].some((path) => existsSync(path));
}

/**
 * Ignoring a discovery service at the first start would make every member a cluster of its own.
 * Later starts ignore it, as etcd's do. Throws ConfigError.
 */
export function refuseDiscoveryService(config: ServerConfig): void {
  const { flags } = config;
  const name = (["discovery", "discovery-endpoints", "discovery-token"] as const).find(
    (candidate) => flags[candidate].length > 0,
  );
  if (name === undefined || isBootstrapped(config.dataDirectory)) return;
  throw new ConfigError(
    `cannot bootstrap with --${name}: discovery services are not supported; use ` +
      "--initial-cluster or --discovery-srv",
  );
}

/** Throws ConfigError. */
export async function checkInitialCluster(config: Wanted, resolve: Resolve): Promise<void> {
  const { name, initialCluster, initialClusterState } = config;
  const mine = initialCluster.find((member) => member.name === name);
  if (mine === undefined) {
    throw new ConfigError(
      `couldn't find local name "${name}" in the initial cluster configuration (--initial-cluster)`,
    );
  }
  const urls = initialCluster.flatMap(({ peerUrls }) => peerUrls);
  if (new Set(urls).size !== urls.length) {
    throw new ConfigError(
      `initial cluster ${showInitialCluster(initialCluster)} has duplicate url (--initial-cluster)`,
    );
  }
  // A joining member's URLs were registered by `member add`, and are checked when it joins.
  if (initialClusterState === "existing") return;
  const difference = await differenceOf(config.advertisePeerUrls, mine.peerUrls, resolve);
  if (difference !== undefined) throw mismatch(config, mine.peerUrls, difference);
}

function mismatch(config: Wanted, mine: readonly string[], difference: string): ConfigError {
  const { name, advertisePeerUrls: advertised } = config;
  const notAdvertised = mine.filter((url) => !advertised.includes(url));
  if (notAdvertised.length > 0) {
    return new ConfigError(
      `--initial-cluster has ${notAdvertised.map((url) => `${name}=${url}`).join(",")} but missing ` +
        `from --initial-advertise-peer-urls=${advertised.toSorted().join(",")} (${difference})`,
    );
  }
  const notListed = advertised.filter((url) => !mine.includes(url));
  return new ConfigError(
    `--initial-advertise-peer-urls has ${notListed.join(",")} but missing from ` +
      `--initial-cluster=${showInitialCluster([{ name, peerUrls: mine }])}`,
  );
}
