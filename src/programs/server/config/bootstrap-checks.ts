/**
 * Checks of the bootstrap flags, with etcd's messages. They apply only to a member that has no WAL
 * yet.
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import { pathsOf } from "#datadir";
import { ConfigError } from "./config-error.ts";
import type { ServerConfig } from "./config.ts";
import { showInitialCluster } from "./initial-cluster.ts";
import { differenceOf, type Resolve } from "./same-urls.ts";

type Wanted = Pick<
  ServerConfig,
  "name" | "advertisePeerUrls" | "initialCluster" | "initialClusterState"
>;

/**
 * Whether the member has no WAL yet, and so must take the member list from its flags. This is also
 * true after a failed first start, which leaves only a format file and an empty store.
 */
export function needsInitialCluster(
  config: Pick<ServerConfig, "dataDirectory" | "walDirectory">,
): boolean {
  const paths = pathsOf(config.dataDirectory, config.walDirectory);
  const { peers, etcdStore, journal, oldRecovery, rejoin } = paths;
  if ([peers, journal, oldRecovery, rejoin].some((path) => existsSync(path))) return false;
  // A file at the path of etcd's database is data. A directory there is not: Holdfast creates it to
  // keep etcd from starting on this data directory.
  if (existsSync(etcdStore) && !statSync(etcdStore).isDirectory()) return false;
  try {
    return !readdirSync(paths.wal).some((name) => name.endsWith(".wal"));
  } catch (error) {
    // Errors other than ENOENT are reported later, with advice, when opening the WAL fails.
    return (error as NodeJS.ErrnoException).code === "ENOENT";
  }
}

/**
 * Throws ConfigError on a first start if the discovery flags cannot be used. Ignoring them would
 * make each member form its own cluster. Later starts do ignore them, as in etcd.
 */
export function refuseDiscoveryService(config: ServerConfig, isAgent = false): void {
  const problem = discoveryProblemOf(config, isAgent);
  if (problem !== undefined && needsInitialCluster(config)) throw new ConfigError(problem);
}

function discoveryProblemOf(config: ServerConfig, isAgent: boolean): string | undefined {
  const { discovery, "discovery-endpoints": endpoints, "discovery-token": token } = config.flags;
  if (discovery !== "") {
    return (
      "cannot bootstrap with --discovery: v2 discovery is not supported; use " +
      "--discovery-endpoints, --discovery-srv or --initial-cluster"
    );
  }
  if (endpoints.length === 0 && token === "") return undefined;
  if (isAgent) return "an agent does not use --discovery-endpoints; list its peers in --join";
  if (endpoints.length === 0 || token === "") {
    return "both --discovery-token and --discovery-endpoints must be set";
  }
  if (config.initialClusterState === "new" && !config.flags.replica) return undefined;
  return (
    '--discovery-endpoints only forms a new cluster; to join one, run "member add" and replace ' +
    "the --discovery-* flags with those that it prints"
  );
}

/** Checks --initial-cluster against this member's name and peer URLs. Throws ConfigError. */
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
    const entries = notAdvertised.map((url) => `${name}=${url}`).join(",");
    return new ConfigError(
      `--initial-cluster has ${entries} but missing ` +
        `from --initial-advertise-peer-urls=${advertised.toSorted().join(",")} (${difference})`,
    );
  }
  const notListed = advertised.filter((url) => !mine.includes(url));
  return new ConfigError(
    `--initial-advertise-peer-urls has ${notListed.join(",")} but missing from ` +
      `--initial-cluster=${showInitialCluster([{ name, peerUrls: mine }])}`,
  );
}
