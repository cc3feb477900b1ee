/** GET /health/cluster: all hosts' health reports, limited to what the caller may see. */
import type { ClusterReport } from "#assessment";
import type { Member } from "#member";
import type { Audience } from "./audience.ts";

/** How long the other hosts get to respond, unless `?wait=` gives the milliseconds. */
const WAIT_MS_DEFAULT = 2_500;
const WAIT_MS_MAX = 10_000;

export type ClusterReportSource = (waitMs: number, isRoot: boolean) => Promise<ClusterReport>;

/**
 * Serves the cluster report. As over gRPC, only an authenticated user may see the members. An
 * unauthenticated request does not cause any request to a peer.
 */
export async function clusterReportPage(
  member: Member,
  source: ClusterReportSource,
  audience: Audience,
  query: URLSearchParams,
): Promise<object> {
  if (audience === "stranger") return { needs: "user" };
  const asked = query.get("wait") ?? "";
  const waitMs = /^\d+$/.test(asked) ? Math.min(Number(asked), WAIT_MS_MAX) : WAIT_MS_DEFAULT;
  return {
    clusterId: member.clusterId.toString(16),
    collector: member.id.toString(16),
    ...(await source(waitMs, audience === "root")),
    ...(audience === "root" && { log: member.repairEvents }),
  };
}
