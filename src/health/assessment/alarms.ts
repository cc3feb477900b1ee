/** Findings for active alarms that are not already covered by a member's own report. */
import { NEARLY_USED_SHARE } from "#base";
import { diagnose, type Finding, type CompactionFacts } from "#runbook";
import { type MemberRow, placeOf } from "./member-row.ts";
import type { ClusterReport } from "./cluster-report.ts";

export function alarmFindings(clusterReport: ClusterReport, rows: readonly MemberRow[]): Finding[] {
  const about = { place: placeOf(clusterReport), ...compactionFactsOf(clusterReport) };
  return clusterReport.alarms.flatMap(({ memberId: id, alarm, isScoped }) => {
    const row = rows.find((one) => one.id === id);
    if (row === undefined) {
      const name = "";
      if (id === "0" && alarm === "CORRUPT") return diagnose("corrupt-cluster", { name });
      if (id === "0" && alarm === "NOSPACE") return diagnose("nospace-raised-by-hand", { name });
      return diagnose("alarm-of-removed-member", { name, alarm, id });
    }
    const { name } = row;
    const { report } = clusterReport.members.find((one) => one.id === id) ?? {};
    if (alarm === "NOSPACE") {
      if (report !== undefined && report.isPartial !== true) return [];
      if (isScoped === true) return diagnose("disk-full", { name, place: about.place });
      // All members have the same data, so use a peer's quota usage if this member is down.
      const known =
        report ?? clusterReport.members.find((one) => one.report?.member?.status)?.report;
      const inUse = row.quotaShare ?? rows.find((one) => one.quotaShare)?.quotaShare ?? 0;
      // etcd's quota counts its whole file, which only a defragmentation shrinks.
      const needsDefrag = known?.isPartial === true;
      const { dbBytes = 0, quotaBytes = 0 } = known?.member?.status ?? {};
      const share = Math.max(inUse, needsDefrag && quotaBytes > 0 ? dbBytes / quotaBytes : 0);
      if (share >= NEARLY_USED_SHARE) {
        return diagnose("quota-exceeded", { name, ...about, needsDefrag });
      }
    } else if (report?.faults.some(({ member }) => member !== undefined)) return [];
    if (alarm === "CORRUPT") return diagnose("corrupt-member", { name });
    if (alarm !== "TIME_TRAVEL") return diagnose("alarm-unexplained", { name, alarm });
    return diagnose("rolled-back", { name, evidence: `alarm ${alarm}` });
  });
}

/**
 * Changes the advice of a quota-exceeded finding if another voter has a quota large enough for the
 * data. The member cannot give this advice itself, because it knows only its own quota.
 */
export function withLargerQuota(finding: Finding, clusterReport: ClusterReport): Finding {
  const { state, member: name } = finding;
  if (state !== "quota-exceeded" || name === undefined) return finding;
  const { place, member } = clusterReport.members.find((one) => one.name === name)?.report ?? {};
  const { quotaBytes = 0, inUseBytes = 0, quotaUsedBytes = inUseBytes } = member?.status ?? {};
  const voters = clusterReport.members.filter(({ isLearner }) => !isLearner);
  const largerQuota = Math.max(
    ...voters.map(({ report }) => report?.member?.status?.quotaBytes ?? 0),
  );
  const fits = (quota: number): boolean => quotaUsedBytes < NEARLY_USED_SHARE * quota;
  if (quotaBytes === 0 || fits(quotaBytes) || !fits(largerQuota)) return finding;
  return diagnose("quota-exceeded", {
    name,
    place,
    ...compactionFactsOf(clusterReport),
    largerQuota,
  });
}

/** The revision and compaction state of the member with the highest revision. */
function compactionFactsOf({ members }: ClusterReport): CompactionFacts {
  const all = members.flatMap(({ report }) => report?.member?.status ?? []);
  const { revision = 0, isCompacted = false } =
    all.sort((a, b) => b.revision - a.revision)[0] ?? {};
  return { revision, isCompacted };
}
