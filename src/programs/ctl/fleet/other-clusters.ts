/** Notices that the endpoints of `fleet status` belong to more than one cluster. */
import { printable } from "#base";
import type { ClusterReader } from "#health-report";
import { hexId, object, parseAs, string } from "#schema";
import { differentClusters } from "#verdict";

const PAGE = object({ cluster: object({ id: hexId, incarnation: string.optional() }) });

/**
 * Returns a warning, or "" if all responding endpoints belong to one cluster. Unreachable endpoints
 * are ignored, since the status already shows which hosts are down.
 */
export async function clustersWarning(
  reader: Pick<ClusterReader, "get">,
  endpoints: readonly string[],
): Promise<string> {
  if (endpoints.length < 2) return "";
  const answers = await Promise.allSettled(
    endpoints.map(async (endpoint) => {
      const { cluster } = parseAs(PAGE, await reader.get(`${endpoint}/fleet/status`)) ?? {};
      const clusterId = cluster && BigInt(`0x${cluster.id}`);
      return { endpoint, clusterId, incarnation: cluster?.incarnation };
    }),
  );
  const clusters = differentClusters(
    answers.flatMap((one) => (one.status === "fulfilled" ? one.value : [])),
  );
  if (clusters.length === 0) return "";
  return (
    `Warning: the endpoints belong to ${clusters.length} different clusters: ` +
    `${printable(clusters.join("; "))}. ` +
    "This status shows only one; run `holdfast health` with the same endpoints.\n"
  );
}
