/**
 * Detects that the starting member already runs from a copy of its data: a cloned machine, a copied
 * volume, or an old host powered on again. Two processes with one ID would take each other's
 * messages, and peers would mistake them for restarts of one member, detect a disk rollback, and
 * remove it.
 */
import { DataDirectoryError, formatId, pathsOf, readPeers } from "#datadir";
import { fetchIdentity } from "#peer";
import type { Disk, HttpClient } from "#io";

/** The longest delay of a start when nothing responds at the member's own address. */
const ANSWER_MS_MAX = 500;

export interface SecondCopyOptions {
  readonly dataDirectory: string;
  readonly disk: Disk;
  readonly http: HttpClient;
  /** The peer URLs that this process listens on, which need no probe. */
  readonly listening: readonly string[];
}

/**
 * Probes this member's registered peer URLs before it sends any Raft message. A URL that leads to
 * this process is harmless, since it responds 503 until the member has started.
 */
export async function refuseSecondCopy(options: SecondCopyOptions): Promise<void> {
  const { dataDirectory, disk, http, listening } = options;
  const known = await readPeers(disk, pathsOf(dataDirectory));
  const own = known?.members.find(({ id }) => id === known.id);
  if (known === undefined || own === undefined) return;
  const ask = async (url: string): Promise<void> => {
    const options = { http, timeoutMs: ANSWER_MS_MAX };
    const there = await fetchIdentity(options, url).catch(() => undefined);
    if (there?.memberId !== own.id) return;
    // Members with the same flags have the same IDs. Only the incarnation is drawn at random.
    const incarnations = [known.incarnation, there.incarnation];
    if (!incarnations.includes(undefined) && known.incarnation !== there.incarnation) return;
    throw new DataDirectoryError(
      `member ${formatId(own.id)} is already running at ${url}, from a copy of the data in ` +
        `${dataDirectory}; stop that process first if this one is to replace it (an additional ` +
        "member needs `member add` and an empty data directory)",
    );
  };
  await Promise.all(own.peerUrls.filter((url) => !listening.includes(url)).map(ask));
}
