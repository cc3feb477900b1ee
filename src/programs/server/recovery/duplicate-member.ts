/**
 * Detects that the starting member already runs from a copy of its data: a cloned machine, a copied
 * volume, or an old host powered on again. Two processes with one ID would take each other's
 * messages, and peers would mistake them for restarts of one member, detect a disk rollback, and
 * remove it.
 */
import { DataDirectoryError, formatId, type KnownPeers } from "#datadir";
import { fetchCluster, fetchIdentity } from "#peer";
import type { HttpClient } from "#io";
import { runsMember } from "#recovery";

/** The timeout for probing the member's registered peer URL. Startup waits for the probe. */
const ANSWER_MS_MAX = 500;

interface SecondCopyOptions {
  readonly dataDirectory: string;
  readonly http: HttpClient;
  /** The peer URLs that this process listens on, which need no probe. */
  readonly listening: readonly string[];
}

/**
 * Refuses to start if this member already runs at one of its registered peer URLs. Call it before
 * sending any Raft message. This process cannot mistake itself for a duplicate, since it responds
 * 503 until the member has started.
 */
export async function refuseRunningMember(
  known: KnownPeers,
  { dataDirectory, http, listening }: SecondCopyOptions,
): Promise<void> {
  const own = known.members.find(({ id }) => id === known.id);
  if (own === undefined) return;
  const options = { http, timeoutMs: ANSWER_MS_MAX };
  const runsAt = async (url: string): Promise<boolean> => {
    const there = await fetchIdentity(options, url).catch(() => undefined);
    const isRunning = runsMember(known, there);
    if (isRunning !== undefined) return isRunning;
    // etcd does not report its member ID, so compare the cluster ID.
    const cluster = await fetchCluster(options, [url]).catch(() => undefined);
    return cluster?.clusterId === known.clusterId;
  };
  const ask = async (url: string): Promise<void> => {
    if (!(await runsAt(url))) return;
    throw new DataDirectoryError(
      `member ${formatId(own.id)} is already running at ${url}, from a copy of the data in ` +
        `${dataDirectory}; stop that process first if this one is to replace it (an additional ` +
        "member needs `member add` and an empty data directory)",
    );
  };
  await Promise.all(own.peerUrls.filter((url) => !listening.includes(url)).map(ask));
}
