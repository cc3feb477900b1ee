/**
 * Converts an etcd data directory to Holdfast's format. All checks that could refuse the conversion
 * run first, so that a refusal leaves etcd's files unchanged.
 */
import { openLmdbBackend } from "#backend";
import {
  type DataPlace,
  DataDirectoryError,
  type EtcdState,
  formatId,
  importEtcd,
  inspectEtcd,
  staleMemberIn,
  unappliableIn,
} from "#datadir";
import { systemClock, systemTimers } from "#host";
import type { HttpClient, Logger } from "#io";
import { fetchVersions } from "#peer";
import type { ServerConfig } from "../config/config.ts";
import { configConflict } from "../config/migration.ts";
import type { PeerPorts } from "../listeners/peer-ports.ts";
import { refuseRunningMember } from "../recovery/duplicate-member.ts";
import { refuseForeignMember } from "../recovery/foreign-data.ts";
import { askPeers, PEER_RESPONSE_MS_MAX, tryLaterSteps } from "./import-checks.ts";

export async function convert(
  config: ServerConfig,
  place: DataPlace,
  { http, urls: listening }: Pick<PeerPorts, "http" | "urls">,
  logger: Logger,
): Promise<void> {
  logger.info("importing etcd's data directory", { "data-dir": config.dataDirectory });
  const state = await inspectEtcd(place);
  // With --force-new-cluster, the member does not contact its former peers.
  const isForced = config.flags["force-new-cluster"];
  if (!isForced) {
    const { nodeId: id, clusterId } = state.metadata;
    const known = { id, clusterId, members: state.newest.members };
    await refuseRunningMember(known, { dataDirectory: config.dataDirectory, http, listening });
    await refuseForeignMember(config, known, http);
  }
  const reason =
    configConflict(config, state) ??
    unappliableIn(state.entries) ??
    (await peerConflict(state, http)) ??
    (isForced ? undefined : (staleMemberIn(state) ?? (await askPeers(state, http)).blocker));
  if (reason !== undefined) {
    throw new DataDirectoryError(
      `cannot import etcd's data directory ${config.dataDirectory}: ${reason}; etcd's files are ` +
        "unchanged (see docs/operating/migration.md)",
    );
  }
  await tryLaterSteps(config);
  const openBackend = (directory: string) => openLmdbBackend({ directory });
  const host = { clock: systemClock, timers: systemTimers, openBackend };
  const suffix = await importEtcd({ ...place, ...host }, state);
  logger.info("imported etcd's data directory", {
    "local-member-id": formatId(state.metadata.nodeId),
    "cluster-id": formatId(state.metadata.clusterId),
    "store-index": state.point.index,
    "wal-entries": state.entries.length,
    "etcd-files": `*${suffix}`,
  });
  if (state.hasV2Keys) {
    logger.warn("keys of etcd's v2 API were not imported; they remain in etcd's files", {
      "etcd-files": `*${suffix}`,
    });
  }
}

/**
 * Returns a reason to refuse the conversion if a peer still runs etcd 3.4 or older. That peer would
 * panic on the log entry in which a Holdfast member publishes its name.
 */
async function peerConflict(state: EtcdState, http: HttpClient): Promise<string | undefined> {
  if ((state.minorVersion ?? 0) > 4) return undefined;
  const peers = state.newest.members.filter(({ id }) => id !== state.metadata.nodeId);
  const urls = peers.flatMap(({ peerUrls }) => peerUrls);
  const responses = await Promise.allSettled(
    urls.map((url) => fetchVersions({ http, timeoutMs: PEER_RESPONSE_MS_MAX }, url)),
  );
  const old = urls.filter((_url, at) => {
    const response = responses[at];
    // A peer that does not respond is taken to be stopped.
    if (response?.status !== "fulfilled") return false;
    return response.value.isEtcd === true && /^3\.[0-4]\./.test(response.value.server);
  });
  if (old.length === 0) return undefined;
  return (
    `etcd 3.4 is running at ${old.join(", ")} and would crash on Holdfast's log entries; stop ` +
    "all members before converting any, or upgrade the cluster to etcd 3.5 first"
  );
}
