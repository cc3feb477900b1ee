/**
 * A member that starts at another address than before may be a copy, whose original is only down.
 * Unless its cluster confirms the move, it must neither take the original's place nor extend the
 * original's backups.
 */
import { errorText } from "#base";
import {
  DataDirectoryError,
  formatId,
  type KnownPeers,
  pathsOf,
  readAddress,
  writeAddress,
} from "#datadir";
import { holdingTimers, hostDisk } from "#host";
import type { HttpClient } from "#io";
import { fetchCluster } from "#peer";
import { isAt, checkMove } from "#recovery";
import { waitForCallers } from "#supervisor";
import type { Feature } from "../parts/feature.ts";
import type { Running, Starting } from "../parts/needs.ts";
import { type EarlyCallers, leadsHere } from "../recovery/early-callers.ts";

/** The timeout for probing a URL. Only the first start at a new address waits for it. */
const ANSWER_MS_MAX = 2_000;

/** Records the address of a member that has just opened. */
type RecordAddress = (member: {
  readonly core: { readonly storage: { lastIndex(): number } };
}) => Feature<Pick<Running, "movedAtIndex">>;

interface Surroundings {
  readonly http: HttpClient;
  readonly isForced: boolean;
  readonly callers: EarlyCallers;
}

/**
 * Throws DataDirectoryError if the member must not start at its address. `isForced` says that it
 * will not contact its former peers.
 */
export async function checkAddress(
  { config, logger, isAgent }: Omit<Starting, "threads">,
  known: KnownPeers | undefined,
  { http, isForced, callers }: Surroundings,
): Promise<RecordAddress> {
  const paths = pathsOf(config.dataDirectory);
  const peerUrls = [...config.advertisePeerUrls];
  const last = await readAddress(hostDisk, paths);
  let isUnconfirmed = false;
  if (known !== undefined && last !== undefined && !isAt(last, peerUrls)) {
    const options = { http, timeoutMs: ANSWER_MS_MAX };
    const others = isForced ? [] : known.members.filter(({ id }) => id !== known.id);
    const own = known.members.find(({ id }) => id === known.id)?.peerUrls ?? [];
    const [probes, clusters] = await Promise.all([
      fulfilled([...last.peerUrls, ...own].map((url) => leadsHere(url, options))),
      fulfilled(others.map((row) => fetchCluster(options, row.peerUrls))),
    ]);
    const facts = { known, peerUrls, clusters, isAgent, isForced };
    let move = checkMove({ ...facts, isStillThere: probes.includes(true) });
    if (move === "refused") {
      // Behind NAT, a host may not reach itself. Its peers still call it at the listed URL.
      await waitForCallers(holdingTimers, config.flags["election-timeout"]);
      move = checkMove({
        ...facts,
        isStillThere: others.some((row) => isAt(row, callers(known.id))),
      });
    }
    if (move === "refused") {
      const id = formatId(known.id);
      throw new DataDirectoryError(
        `${paths.root} holds the data of member ${id}, which last ran at ` +
          `${last.peerUrls.join()}, and no member lists it at ${peerUrls.join()}, so this may ` +
          "be a copy. To run a copy of the cluster, restore a snapshot of it. If only " +
          "--initial-advertise-peer-urls has changed, set it back. If the member itself has " +
          `moved, run \`etcdctl member update ${id} --peer-urls=${peerUrls.join()}\`, or ` +
          `delete ${paths.address} if the cluster has no quorum without it. If a majority has ` +
          "moved, see docs/operating/recovery.md#quorum-loss",
      );
    }
    isUnconfirmed = move === "unconfirmed";
  }
  return ({ core }) => {
    const movedAtIndex = isUnconfirmed ? core.storage.lastIndex() : last?.movedAtIndex;
    const record = async (): Promise<void> => {
      // Read it again, because a rejoin has moved the file aside with the old data.
      const kept = await readAddress(hostDisk, paths);
      if (kept?.peerUrls.join() === peerUrls.join()) return;
      await writeAddress(hostDisk, paths, {
        peerUrls,
        movedAtIndex: isUnconfirmed ? movedAtIndex : kept?.movedAtIndex,
      });
    };
    const written = record().catch((error: unknown) =>
      logger.warn("cannot record this member's address", { error: errorText(error) }),
    );
    const close = { stage: "member", run: () => written } as const;
    return { service: { movedAtIndex }, close, findings: undefined, metrics: undefined };
  };
}

/** The results of the probes that got a response. */
async function fulfilled<T>(probes: readonly Promise<T>[]): Promise<T[]> {
  const results = await Promise.allSettled(probes);
  return results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
}
