/**
 * Finds the new ID that the cluster has registered for a removed member's peer URL.
 *
 * There is one if a start script has removed and re-added the member, or if the member's host once
 * started without its data volume.
 */
import { planNewRegistration } from "#recovery";
import { discover, peerUrlsOf } from "../core/cluster/discovery.ts";
import type { RaftMember } from "../raft-member.ts";

export async function findNewRegistration(
  member: RaftMember,
  wallMs: number,
): Promise<ReturnType<typeof planNewRegistration>> {
  const { discovery } = member.core.owner;
  if (discovery === undefined) return undefined;
  const reports = await discover(discovery, peerUrlsOf(member.members()));
  const { id, clusterId, incarnation } = member;
  const lineage = member.fleet.writes.all().committed;
  const self = { id, clusterId, incarnation, lineage, peerUrls: discovery.peerUrls };
  return planNewRegistration(self, reports, wallMs);
}
