/** Fills in the flags that differ from host to host, so that all can run the same command. */
import { createSocket } from "node:dgram";
import { existsSync } from "node:fs";
import { isIP } from "node:net";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { type AgentSettings, SIZE_MAX } from "../../agent/index.ts";
import { quorumSize } from "../../base/index.ts";
import { AGENT_DATA_DIRECTORY } from "../../disaster/index.ts";
import type { Settings } from "../config/command-line.ts";
import { ConfigError } from "../config/config-error.ts";
import type { ServerConfig } from "../config/config.ts";
import { readBool, readList } from "../config/flag-value.ts";
import { HOLDFAST_VERSION } from "../config/versions.ts";
import { hostIdentityOf, readMachineId } from "./host-id.ts";
import {
  type Dns,
  hostOf,
  isLoopback,
  type JoinEntry,
  parseJoinEntry,
  SYSTEM_DNS,
  urlOf,
} from "./join-addresses.ts";

const CLIENT_PORT = 2379;
const PEER_PORT = 2380;
/** A shorter --dead-after would take an election for a death. */
const DEAD_AFTER_ELECTIONS_MIN = 2;

/** Returns a copy of `given` with the agent's defaults. Throws ConfigError. */
export async function withAgentDefaults(given: Settings, dns: Dns = SYSTEM_DNS): Promise<Settings> {
  const settings = new Map(given);
  const isSet = (name: string): boolean => (given.get(name) ?? "") !== "";
  const fill = (name: string, value: string): void => {
    if (!isSet(name)) settings.set(name, value);
  };
  // A member that is adopted keeps the directory that the server chose for it.
  const former = `${given.get("name") || "default"}.etcd`;
  fill("data-dir", existsSync(former) ? former : AGENT_DATA_DIRECTORY);
  fill("name", hostname());
  const schemeOf = (prefix: string): string =>
    isSet(`${prefix}cert-file`) || readBool(given.get(`${prefix}auto-tls`) ?? "")
      ? "https"
      : "http";
  const needsPeer = !isSet("initial-advertise-peer-urls");
  const needsClient = !isSet("advertise-client-urls");
  if (!needsPeer && !needsClient) return settings;

  const [peerUrl = ""] = readList(given.get("initial-advertise-peer-urls") ?? "");
  const address =
    given.get("advertise-address") ||
    hostOf(peerUrl) ||
    (await addressToward(readList(given.get("join") ?? ""), dns));
  const bound = isIP(address) === 0 && address !== "localhost" ? "0.0.0.0" : address;
  if (needsPeer) {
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

/** The source address that the kernel would use for the hosts of --join. Nothing is sent. */
async function addressToward(join: readonly string[], dns: Dns): Promise<string> {
  const entries = join.map((text) => parseJoinEntry(text, { scheme: "http", port: PEER_PORT }));
  const lookups = await Promise.allSettled(entries.map((entry) => addressesOf(entry, dns)));
  const targets = lookups.flatMap((lookup) => (lookup.status === "fulfilled" ? lookup.value : []));
  // A host's own name often resolves to a loopback address.
  for (const target of targets.toSorted((a, b) => Number(isLoopback(a)) - Number(isLoopback(b)))) {
    const source = await sourceFor(target);
    if (source !== undefined) return source;
  }
  const why =
    join.length === 0 ? "--join is not set" : "no entry of --join resolves and has a route";
  throw new ConfigError(`cannot tell this host's address, because ${why}; set --advertise-address`);
}

async function addressesOf(entry: JoinEntry, dns: Dns): Promise<string[]> {
  if (entry.kind === "socket") return [];
  const host = entry.kind === "srv" ? (await dns.services(entry.host))[0]?.name : entry.host;
  if (host === undefined) return [];
  return isIP(host) === 0 ? dns.addresses(host) : [host];
}

function sourceFor(target: string): Promise<string | undefined> {
  const socket = createSocket(isIP(target) === 6 ? "udp6" : "udp4");
  return new Promise<string | undefined>((done) => {
    socket.on("error", () => done(undefined));
    socket.on("connect", () => done(socket.address().address));
    socket.connect(PEER_PORT, target);
  }).finally(() => socket.close());
}

/** --join, and the other members of --initial-cluster if the flags are an adopted member's. */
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

/** `usedMachineId`: see `HostIdSources`. Throws ConfigError. */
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
    version: HOLDFAST_VERSION,
    peerUrls,
    dataDirectory: resolve(dataDirectory),
    walDirectory: walDirectory && resolve(walDirectory),
    size: flags.size,
    bootstrapExpect: bootstrapExpectOf(config),
    deadAfterMs: flags["dead-after"],
    electionTimeoutMs,
  };
}

/** 0 on a host that --bootstrap-hosts leaves out. Throws ConfigError. */
function bootstrapExpectOf({ flags, name }: ServerConfig): number {
  const { "bootstrap-expect": expected, "bootstrap-hosts": hosts } = flags;
  if (hosts.length === 0) return expected;
  const count = new Set(hosts).size;
  if (expected < quorumSize(count) || expected > count) {
    throw new ConfigError(
      `--bootstrap-hosts names ${count} hosts, so --bootstrap-expect must be from ${quorumSize(count)} to ${count}`,
    );
  }
  return hosts.includes(name) ? expected : 0;
}
