/**
 * Whether the member that is about to start runs already, from other data of the same origin: a
 * machine that was cloned, a volume that was copied, an old machine that is switched on again. Two
 * processes that say the same name take each other's messages, and the others hold the one for a
 * later life of the other, which is then removed as a member whose disk went back in time.
 */
import { DataDirectoryError, formatId, pathsOf, readPeers } from "../../datadir/index.ts";
import { fetchMemberId } from "../../peer/index.ts";
import type { Disk, HttpClient } from "../../io/index.ts";

/** A start is not delayed by more where nothing answers at the member's own address. */
const ANSWER_MS_MAX = 500;

export interface SecondCopyOptions {
  readonly dataDirectory: string;
  readonly disk: Disk;
  readonly http: HttpClient;
  /** Where this process listens for peers: nobody else answers there. */
  readonly listening: readonly string[];
}

/**
 * Asks at the addresses under which the cluster knows this member, before it says a word. Our own
 * peer port, where that is not known to be ours, answers 503 until the member is there.
 */
export async function refuseSecondCopy(options: SecondCopyOptions): Promise<void> {
  const { dataDirectory, disk, http, listening } = options;
  const known = await readPeers(disk, pathsOf(dataDirectory));
  const own = known?.members.find(({ id }) => id === known.id);
  if (own === undefined) return;
  const ask = async (url: string): Promise<void> => {
    const id = await fetchMemberId({ http, timeoutMs: ANSWER_MS_MAX }, url).catch(() => undefined);
    if (id !== own.id) return;
    throw new DataDirectoryError(
      `member ${formatId(own.id)} is already running at ${url}, from a copy of the data in ` +
        `${dataDirectory}; stop that process first if this one is to replace it (an additional ` +
        "member needs `member add` and an empty data directory)",
    );
  };
  await Promise.all(own.peerUrls.filter((url) => !listening.includes(url)).map(ask));
}
