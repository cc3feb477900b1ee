/**
 * The checks that run before etcd's data is converted. A failure after the conversion would leave a
 * host on which neither etcd nor Holdfast starts. `utl rehearse` runs these checks too. They log
 * nothing, since the real start repeats the same steps and logs them.
 */
import { errorText } from "#base";
import { type EtcdState, formatId } from "#datadir";
import { type HttpClient, SILENT_LOGGER } from "#io";
import { fetchCluster } from "#peer";
import { areFlagsForeign } from "#recovery";
import { checkBackupFlags } from "../config/backup-checks.ts";
import type { ServerConfig } from "../config/config.ts";
import { ConfigError } from "../config/config-error.ts";
import { checkListenOverlap } from "../config/url-flags.ts";
import { bindClientPorts } from "../listeners/client-ports.ts";
import { openPeerClient } from "../listeners/peer-ports.ts";
import { loadTls, openClusterSecret } from "../listeners/tls-files.ts";
import { openAuthSettings } from "../config/auth-settings.ts";
import { requireLogs, requireWitness, requireWritable } from "../process/writable-paths.ts";

export const PEER_RESPONSE_MS_MAX = 2_000;

/** Tries out the startup steps that follow the conversion, and rejects if one fails. */
export async function tryLaterSteps(config: ServerConfig): Promise<void> {
  const secret = await openClusterSecret(config, SILENT_LOGGER);
  await (await bindClientPorts(config, SILENT_LOGGER, { secret })).close();
  await requireWitness(config);
}

export interface TriedStart {
  /** Why a start would fail, or refuse the data. */
  readonly blocker?: string | undefined;
  /** Whether no peer responded. If so, this member may have been removed while it was down. */
  readonly isMembershipUnknown?: boolean;
  /** Problems that may stop a real start, but may also be caused by the rehearsal's environment. */
  readonly warnings?: readonly string[];
}

/**
 * Runs the startup checks as a dry run. It opens no port, since etcd may be running, and writes
 * only to `scratch`. `state` is undefined when rehearsing with a snapshot. `directories` are those
 * that a real start would write to.
 */
export async function rehearseStart(
  given: ServerConfig,
  state: Member | undefined,
  scratch: string,
  directories: readonly string[] = [],
): Promise<TriedStart> {
  const config = { ...given, dataDirectory: scratch };
  const stack = new DisposableStack();
  try {
    await checkBackupFlags(config.flags);
    checkListenOverlap(config);
    await openAuthSettings(config, SILENT_LOGGER);
    await requireLogs(config);
    await requireWitness(config);
    const secret = await openClusterSecret(config, SILENT_LOGGER);
    stack.defer((await loadTls(config, "client", SILENT_LOGGER, secret)).close);
    const peer = stack.adopt(await loadTls(config, "peer", SILENT_LOGGER, secret), (tls) =>
      tls.close(),
    );
    const http = stack.adopt(openPeerClient(config, peer.pair), (client) => client.close());
    if (state === undefined) return {};
    const warnings = await startWarnings(given, state, directories);
    return { ...(await askPeers(state, http)), ...(warnings.length > 0 && { warnings }) };
  } catch (error) {
    if (!(error instanceof ConfigError) && (error as Error).name !== "HostError") throw error;
    return { blocker: `Holdfast does not start with these options: ${errorText(error)}` };
  } finally {
    stack.dispose();
  }
}

async function startWarnings(
  config: ServerConfig,
  { newest }: Member,
  directories: readonly string[],
): Promise<string[]> {
  const foreign =
    "--initial-cluster and the peer URL match none of the stored members' addresses, so a start " +
    "treats this data as a copy and exits, unless the member's stored peer URL leads to this host";
  const warnings = areFlagsForeign(config, newest.members) ? [foreign] : [];
  try {
    for (const path of directories) await requireWritable("data-dir", path, "directory", false);
  } catch (error) {
    warnings.push(`${errorText(error)}; a start by this user exits before it converts anything`);
  }
  return warnings;
}

type Member = Pick<EtcdState, "metadata" | "newest">;

/**
 * Asks the peers whether this member is still in the cluster. Its own data would not show a removal
 * that happened while it was down.
 */
export async function askPeers(
  { metadata, newest }: Member,
  http: HttpClient,
): Promise<TriedStart> {
  const { nodeId, clusterId } = metadata;
  const peers = newest.members.filter(({ id }) => id !== nodeId);
  const responses = await Promise.allSettled(
    peers.map(({ peerUrls }) => fetchCluster({ http, timeoutMs: PEER_RESPONSE_MS_MAX }, peerUrls)),
  );
  const lists = responses.flatMap((response) =>
    response.status === "fulfilled" && response.value.clusterId === clusterId
      ? [response.value.members]
      : [],
  );
  if (lists.length === 0) return { isMembershipUnknown: peers.length > 0 };
  if (lists.flat().some(({ id }) => id === nodeId)) return {};
  return {
    blocker:
      `the other members no longer list this member, ${formatId(nodeId)}; to bring the host ` +
      'back, run "etcdctl member add" and start it with an empty data directory',
  };
}
