/**
 * Refuses to start a member without an agent if its data belongs to a different cluster than its
 * flags describe. Otherwise a copy of a cluster's disks, started at other addresses, would find the
 * original cluster through the stored member list, and take a member's place as soon as that member
 * is down.
 */
import { DataDirectoryError, formatId } from "#datadir";
import type { HttpClient } from "#io";
import { fetchCluster } from "#peer";
import type { PeerMember } from "#peer-api";
import { areFlagsForeign, isAt } from "#recovery";
import type { ServerConfig } from "../config/config.ts";
import { leadsHere } from "./early-callers.ts";

/** The timeout for probing a URL. An unresponsive URL delays startup by this much. */
const ANSWER_MS_MAX = 2_000;

type Flags = Pick<ServerConfig, "dataDirectory" | "initialCluster" | "advertisePeerUrls">;

/**
 * Throws DataDirectoryError if the flags do not match the stored member list. As in etcd, the
 * --initial-* flags may just be out of date, so the member still starts if its stored peer URL
 * leads to this process, or if its cluster lists it at the new URL.
 */
export async function refuseForeignMember(
  flags: Flags,
  known: { readonly id: bigint; readonly members: readonly PeerMember[] },
  http: HttpClient,
): Promise<void> {
  const { dataDirectory, advertisePeerUrls } = flags;
  const own = known.members.find(({ id }) => id === known.id);
  if (own === undefined || !areFlagsForeign(flags, known.members)) return;

  const options = { http, timeoutMs: ANSWER_MS_MAX };
  const listsNewUrl = async (row: PeerMember): Promise<boolean> => {
    const { members } = await fetchCluster(options, row.peerUrls);
    return members.some((one) => one.id === own.id && isAt(one, advertisePeerUrls));
  };
  const checks = await Promise.allSettled([
    ...own.peerUrls.map((url) => leadsHere(url, options)),
    ...known.members.filter((row) => row !== own).map(listsNewUrl),
  ]);
  if (checks.some((check) => check.status === "fulfilled" && check.value)) return;
  throw new DataDirectoryError(
    `${dataDirectory} holds the data of member ${formatId(own.id)} of the cluster at ` +
      `${known.members.flatMap(({ peerUrls }) => peerUrls).join(",")}, and --initial-cluster ` +
      "names none of these. If the member has moved, run `member update` with its new peer URL, " +
      "or name one of the others in --initial-cluster. To run a copy of that cluster, restore a " +
      "snapshot of it",
  );
}
