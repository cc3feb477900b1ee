/** Builds the options for `openMember` from the configuration and the bound ports. */
import { getHeapStatistics } from "node:v8";
import { openLmdbBackend, openStoreReadOnly } from "#backend";
import { deriveTokenId } from "#datadir";
import {
  hostDisk,
  measureCpuWait,
  openProcessMemory,
  systemClock,
  systemCompressor,
  systemDigests,
  systemEntropy,
  systemTimers,
  withoutSync,
} from "#host";
import type { MemberSettings, OpenMemberOptions } from "#member";
import { openPeers, type Peers } from "#peer";
import type { StartMode } from "#recovery";
import type { ThreadMonitor } from "#thread";
import { adoptKeptVersion } from "../conversion/etcd-import.ts";
import { discoveryOf, startModeOf, queryForEmptyStart } from "./start-mode.ts";
import { advertised } from "../listeners/client-ports.ts";
import type { ServerConfig } from "../config/config.ts";
import { declaredSettings, FLAG_BY_NAME } from "../config/flag-table.ts";
import type { Bound } from "../parts/needs.ts";
import { systemResolve } from "../config/same-urls.ts";
import { HOLDFAST_VERSION, serverVersionOf } from "../config/versions.ts";

const SYSTEM = {
  clock: { ...systemClock, measureCpuWait },
  timers: systemTimers,
  entropy: systemEntropy,
  digests: systemDigests,
};

function backendOpener(
  { flags, memory }: ServerConfig,
  threads: ThreadMonitor,
): OpenMemberOptions["openBackend"] {
  const settings = {
    compresses: flags["value-compression"],
    prefetchBytes: memory?.prefetch,
    overlayBytes: memory?.overlay,
  };
  return (directory, how) => openLmdbBackend({ directory, threads, ...settings, ...how });
}

/**
 * Returns the member's options, and a `network` object whose `peers` field is set once the member
 * has called `openNetwork`.
 */
export function memberOptions(
  { config, logger, threads, ports, peerPorts: { http }, place }: Bound,
  callers: () => readonly string[],
  agentMode: (() => StartMode) | undefined,
  ends: Pick<OpenMemberOptions, "onFatal" | "onReplaced" | "onRemoved">,
): { readonly options: Omit<OpenMemberOptions, "auth">; readonly network: { peers?: Peers } } {
  const { flags } = config;
  const serverVersion = serverVersionOf(config.minorVersion);
  const discovering = {
    config,
    http,
    callers,
    logger,
    digests: systemDigests,
    resolve: systemResolve,
  };
  const network: { peers?: Peers } = {};
  const options: Omit<OpenMemberOptions, "auth"> = {
    dataDirectory: config.dataDirectory,
    walDirectory: config.walDirectory,
    name: config.name,
    place,
    clientUrls: advertised(config.advertiseClientUrls, ports.clientUrls),
    queryForEmptyStart: agentMode ? undefined : () => queryForEmptyStart(discovering),
    startMode: async (decided, reports) =>
      adoptKeptVersion(config, agentMode?.() ?? (await startModeOf(discovering, decided, reports))),
    clusterToken: config.clusterToken,
    tokenId: tokenIdOf(config),
    keptMinorVersion: config.keptMinorVersion,
    discovery: discoveryOf(discovering),
    forceNewCluster: flags["force-new-cluster"],
    witnessDirectory: flags["witness-dir"] || undefined,
    serverVersion,
    progressIntervalMs: flags["watch-progress-notify-interval"],
    settings: settingsOf(config),
    processMemory: config.memory && openProcessMemory(logger),
    disk: flags["unsafe-no-fsync"] ? withoutSync(hostDisk) : hostDisk,
    ...SYSTEM,
    logger: logger.child("member"),
    openBackend: backendOpener(config, threads),
    openReadOnly: openStoreReadOnly,
    openNetwork: () => {
      const peers = openPeers({
        http,
        ...SYSTEM,
        compressor: systemCompressor,
        logger: logger.child("peer"),
        serverVersion,
        holdfastVersion: HOLDFAST_VERSION,
        zone: flags.zone,
        isReplica: flags.replica,
        compressesValues: flags["value-compression"],
        peerUrls: config.advertisePeerUrls,
        electionTimeoutMs: flags["election-timeout"],
        readTimeoutMs: flags["raft-read-timeout"],
        writeTimeoutMs: flags["raft-write-timeout"],
      });
      network.peers = peers;
      return peers.network;
    },
    ...ends,
  };
  return { options, network };
}

/** The ID of --initial-cluster-token. Undefined if a joining member left it at the default. */
function tokenIdOf({ clusterToken, initialClusterState }: ServerConfig): string | undefined {
  const isDefault = clusterToken === FLAG_BY_NAME.get("initial-cluster-token")?.default;
  if (isDefault && initialClusterState === "existing") return undefined;
  return deriveTokenId(clusterToken, systemDigests);
}

/** The member's settings: those copied directly from flags, and the computed ones. */
function settingsOf(config: ServerConfig): MemberSettings {
  const { flags } = config;
  return {
    ...declaredSettings(flags),
    heapLimitBytes: getHeapStatistics().heap_size_limit,
    memory: config.memory,
    commitInterval: {
      intervalMs: flags["backend-batch-interval"],
      operations: flags["backend-batch-limit"],
    },
    retention: config.retention,
    compactionRequest: config.compactionRequest,
  };
}
