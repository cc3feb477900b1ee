/** Fills in the host-specific flags, so that every host can run the same command line. */
import { existsSync } from "node:fs";
import { isIP } from "node:net";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { isLoopback } from "#base";
import { pathsOf } from "#datadir";
import { type AgentSettings, SIZE_MAX } from "#fleet";
import { AGENT_DATA_DIRECTORY } from "#disaster";
import { quorumSize } from "#quorum";
import type { Settings } from "../config/command-line.ts";
import { ConfigError } from "../config/config-error.ts";
import type { ServerConfig } from "../config/config.ts";
import { readBool, readList } from "../config/flag-value.ts";
import { peerSecretUseOf } from "../config/tls-config.ts";
import { HOLDFAST_VERSION } from "../config/versions.ts";
import { placeOf } from "../health/place.ts";
import { hostIdentityOf, readMachineId } from "./host-id.ts";
import { hostOf, type JoinEntry, parseJoinEntry, urlOf } from "./join-addresses.ts";
import { addressToward, SYSTEM_NETWORK } from "./own-address.ts";

const CLIENT_PORT = 2379;
const PEER_PORT = 2380;
/**
 * The minimum --dead-after, in election timeouts. With less, an election could be mistaken for a
 * member's death.
 */
const DEAD_AFTER_ELECTIONS_MIN = 2;

/** Returns a copy of `given` with the agent's defaults. Throws ConfigError. */
export async function withAgentDefaults(
  given: Settings,
  network = SYSTEM_NETWORK,
): Promise<Settings> {
  const settings = new Map(given);
  const isSet = (name: string): boolean => (given.get(name) ?? "") !== "";
  const fill = (name: string, value: string): void => {
    if (!isSet(name)) settings.set(name, value);
  };
  // A member that used to run without an agent keeps its default directory, <name>.etcd.
  const former = `${given.get("name") || "default"}.etcd`;
  fill("data-dir", existsSync(former) ? former : AGENT_DATA_DIRECTORY);
  fill("name", hostname());
  const schemeOf = (prefix: string): string =>
    (isSet("cluster-secret-file") && !readBool(given.get("tls-transition") ?? "")) ||
    isSet(`${prefix}cert-file`) ||
    readBool(given.get(`${prefix}auto-tls`) ?? "")
      ? "https"
      : "http";
  const needsPeer = !isSet("initial-advertise-peer-urls");
  const needsClient = !isSet("advertise-client-urls");
  if (!needsPeer && !needsClient) return settings;

  const [peerUrl = ""] = readList(given.get("initial-advertise-peer-urls") ?? "");
  const join = readList(given.get("join") ?? "").map((text) =>
    parseJoinEntry(text, { scheme: "http", port: PEER_PORT }),
  );
  const address =
    given.get("advertise-address") || hostOf(peerUrl) || (await addressToward(join, network));
  const bound = isIP(address) === 0 && address !== "localhost" ? "0.0.0.0" : address;
  if (needsPeer) {
    if (schemeOf("peer-") === "http" && !isLoopback(address)) refusePlainPeers(settings, address);
    fill("initial-advertise-peer-urls", urlOf(schemeOf("peer-"), address, PEER_PORT));
    fill("listen-peer-urls", urlOf(schemeOf("peer-"), bound, PEER_PORT));
  }
  if (needsClient && !isSet("listen-client-urls")) {
    const hosts = bound === "0.0.0.0" || isLoopback(bound) ? [bound] : [bound, "127.0.0.1"];
    fill(
      "listen-client-urls",
      hosts.map((host) => urlOf(schemeOf(""), host, CLIENT_PORT)).join(","),
    );
  }
  fill("advertise-client-urls", urlOf(schemeOf(""), address, CLIENT_PORT));
  return settings;
}

/**
 * Refuses a plain peer port on a new host, unless the operator asked for one. Whoever reaches that
 * port can become a member and read every key. A host that has run before is never refused.
 */
function refusePlainPeers(settings: Settings, address: string): void {
  const text = (name: string): string => settings.get(name) ?? "";
  const urls = [...readList(text("join")), ...readList(text("listen-peer-urls"))];
  if (urls.some((url) => url.startsWith("http://")) || text("cluster-secret-file") !== "") return;
  const { member, agentState } = pathsOf(text("data-dir"));
  if (existsSync(member) || existsSync(agentState)) return;
  throw new ConfigError(
    `the peer port at ${address} would have no TLS, so anyone who reaches it could join and read ` +
      'every key; create a secret with "holdfast pki init", and give it to every host as ' +
      "--cluster-secret-file. To run without TLS, write http:// in --join, as in " +
      `--join ${urlOf("http", address, PEER_PORT)}`,
  );
}

/**
 * Whether this host's address must be derived from the route to --join, because no flag sets it.
 */
export function derivesAddress(given: Settings): boolean {
  return !given.get("advertise-address") && !given.get("initial-advertise-peer-urls");
}

/**
 * Returns the entries of --join, plus the other members in --initial-cluster. A member that used to
 * run without an agent has its peers in --initial-cluster.
 */
export function joinEntriesOf({
  flags,
  advertisePeerUrls,
  initialCluster,
}: ServerConfig): JoinEntry[] {
  const [, scheme = "http", port = PEER_PORT] =
    /^(https?):.*:(\d+)\/?$/.exec(advertisePeerUrls[0] ?? "") ?? [];
  const texts = [...flags.join, ...initialCluster.flatMap(({ peerUrls }) => peerUrls)];
  return texts.map((text) => parseJoinEntry(text, { scheme, port: Number(port) }));
}

/**
 * Validates the flags and builds the agent's settings. `usedMachineId` is true if the data
 * directory has the unhashed machine ID as its host id. Throws ConfigError.
 */
export function agentSettingsOf(config: ServerConfig, usedMachineId = false): AgentSettings {
  const { flags, name, dataDirectory, walDirectory, advertisePeerUrls: peerUrls } = config;
  if (flags.size > SIZE_MAX) throw new ConfigError(`--size must be at most ${SIZE_MAX}`);
  const electionTimeoutMs = flags["election-timeout"];
  if (flags["dead-after"] < DEAD_AFTER_ELECTIONS_MIN * electionTimeoutMs) {
    throw new ConfigError(
      `--dead-after must be at least twice --election-timeout (${electionTimeoutMs}ms)`,
    );
  }
  if (flags["force-new-cluster"]) {
    throw new ConfigError(
      'the agent does not take --force-new-cluster; run "holdfast disaster" instead',
    );
  }
  if (flags.replica) {
    throw new ConfigError(
      "the agent does not take --replica; give every host --zone and --voter-zones",
    );
  }
  const voterZones = [...new Set(flags["voter-zones"])].sort();
  if (voterZones.length > 0 && flags.zone === "") {
    throw new ConfigError("--voter-zones needs this host's --zone");
  }
  const wildcard = peerUrls.find((url) => /\/\/(0\.0\.0\.0|\[::\]):|:0\/?$/.test(url));
  if (wildcard !== undefined) {
    throw new ConfigError(
      `other hosts cannot reach the peer URL ${wildcard}; advertise a real address and port`,
    );
  }
  return {
    ...hostIdentityOf({ flag: flags["host-id"], usedMachineId, machineId: readMachineId() }),
    name,
    zone: flags.zone,
    voterZones,
    compactionRequest: config.compactionRequest,
    version: HOLDFAST_VERSION,
    peerUrls,
    secretUse: peerSecretUseOf(config),
    dataDirectory: resolve(dataDirectory),
    walDirectory: walDirectory && resolve(walDirectory),
    size: flags.size,
    // Under the Helm chart, treat --size as only an upper limit. The chart's replica count sets the
    // actual number of voters.
    isSizeLimit:
      placeOf(config, true).runner === "pod" &&
      flags.join.some((entry) => entry.startsWith("srv+")),
    bootstrapExpect: bootstrapExpectOf(config),
    deadAfterMs: flags["dead-after"],
    electionTimeoutMs,
  };
}

/** The --bootstrap-expect value, or 0 if --bootstrap-hosts omits this host. Throws ConfigError. */
function bootstrapExpectOf({ flags, name }: ServerConfig): number {
  const { "bootstrap-expect": expected, "bootstrap-hosts": hosts } = flags;
  if (hosts.length === 0) return expected;
  const count = new Set(hosts).size;
  if (expected < quorumSize(count) || expected > count) {
    throw new ConfigError(
      `--bootstrap-hosts lists ${count} hosts, so --bootstrap-expect must be from ` +
        `${quorumSize(count)} to ${count}`,
    );
  }
  return hosts.includes(name) ? expected : 0;
}
