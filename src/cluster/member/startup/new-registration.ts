/**
 * Start scripts for etcd take a member for empty unless `member/snap/db` is a file, and then remove
 * it and add it again. Under Holdfast they do so at every start, so a member that finds itself
 * removed takes the new registration at its peer URL. So does one whose host ran once without its
 * volume, and was given a new ID then.
 */
import { formatId, writeRejoin } from "#datadir";
import { planNewRegistration } from "#recovery";
import { discover, peerUrlsOf } from "../core/cluster/discovery.ts";
import type { RaftMember } from "../raft-member.ts";
import type { OpenMemberOptions } from "./options.ts";

/** For a removed member. True if its next start moves its data aside, and joins under a new ID. */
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
  logger.warn(
    "this member was removed and added again; moving its data aside to copy the cluster's. If a " +
      "start script did that because member/snap/db is not a file, make it test with -e, not -f",
    { "old-member-id": formatId(id), "member-id": formatId(plan.note.id) },
  );
  return true;
}
