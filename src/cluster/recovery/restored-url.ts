/**
 * Recognizes a host that `snapshot restore` registered at a peer URL that is not its own. At that
 * URL it would be taken for a copy, and would accept writes beside its old cluster. Pure.
 */
import { sharesUrl } from "#base";
import type { HostFacts, MemberFacts } from "./facts.ts";
import { isAt, isSameCluster } from "./hosts.ts";

/** The peer URLs that a restore registers by default, or in tutorials. */
const PLACEHOLDER_URLS = new Set(["http://localhost:2380", "https://127.0.0.1:2380"]);

/** Whether one of `others` is in a different cluster, and lists a member at `urls`. */
export function isListedByOtherCluster(
  self: HostFacts,
  urls: readonly string[],
  others: readonly HostFacts[],
): boolean {
  return others.some(
    ({ cluster, member }) =>
      !isSameCluster(cluster, self.cluster) && member?.members.some((row) => isAt(row, urls)),
  );
}

/**
 * Whether the only member of a restored cluster really is at the `advertised` URLs, and not at its
 * registered ones. `suspectUrl` is what it had registered when another cluster was seen to list the
 * advertised URLs.
 *
 * If a recovery or --force-new-cluster removed the other members, the registered URLs stand. At
 * another address such a member is a copy, and must not replace the original.
 */
export function hasWrongUrl(
  { members, removed, record }: Pick<MemberFacts, "members" | "removed" | "record">,
  advertised: readonly string[],
  suspectUrl: string | undefined,
): boolean {
  const [only, ...more] = members;
  if (only === undefined || more.length > 0 || removed.length > 0) return false;
  if (sharesUrl(only.peerUrls, advertised)) return false;
  const url = only.peerUrls.join();
  const { formerUrls, unsettled, copiedFrom } = record ?? {};
  const wasRecovered = (formerUrls ?? unsettled ?? copiedFrom) !== undefined;
  if (wasRecovered) return PLACEHOLDER_URLS.has(url) && formerUrls?.join() === url;
  // As in etcd, the flags may be out of date, so a difference in the scheme alone proves nothing.
  return PLACEHOLDER_URLS.has(url) || (url === suspectUrl && !isAt(only, advertised));
}
