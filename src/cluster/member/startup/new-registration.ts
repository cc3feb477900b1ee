/**
 * Lets a removed member rejoin under a new ID that the cluster has registered for its peer URL.
 *
 * This happens if a start script has removed and re-added the member, or if the member's host once
 * started without its data volume.
 */
import { formatId, writeRejoin } from "#datadir";
import { planNewRegistration } from "#recovery";
import { discover, peerUrlsOf } from "../core/cluster/discovery.ts";
import type { RaftMember } from "../raft-member.ts";
import type { OpenMemberOptions } from "./options.ts";

/**
 * Call it for a removed member. Resolves to true if the next start will move the member's data
 * aside and join under a new ID.
 */
export async function takeNewRegistration(
  member: RaftMember,
  options: Pick<OpenMemberOptions, "discovery" | "disk" | "dataDirectory" | "clock" | "logger">,
): Promise<boolean> {
  const { discovery, disk, dataDirectory, clock, logger } = options;
  if (discovery === undefined) return false;
  const reports = await discover(discovery, peerUrlsOf(member.members()));
  const { id, clusterId, incarnation } = member;
  const lineage = member.fleet.writes.all().committed;
  const self = { id, clusterId, incarnation, lineage, peerUrls: discovery.peerUrls };
  const plan = planNewRegistration(self, reports, clock.wallMs());
  if (plan === undefined) return false;
  await writeRejoin(
    disk,
    dataDirectory,
    plan.note,
    plan.permit,
    member.fleet.writes.all().committed,
  );
  logger.warn("this member was removed and added again; moving its data aside and rejoining", {
    "old-member-id": formatId(id),
    "member-id": formatId(plan.note.id),
  });
  return true;
}
