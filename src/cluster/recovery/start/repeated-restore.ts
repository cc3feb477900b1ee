/**
 * Delays a restored member while members of an earlier restore still run. Two restores with the
 * same flags have the same IDs and origin, so the earlier members would mistake the new member for
 * a disk rollback, and overwrite its data. Pure.
 */
import type { PeerReport } from "#peer-api";
import { namesOf } from "../hosts.ts";
import { hasServed, rowAt } from "./reports.ts";

/** Why a restored member must delay its first start, or undefined if it may start now. */
export function reasonToDelay(
  clusterId: bigint | undefined,
  peerUrls: readonly string[],
  reports: readonly PeerReport[],
): string | undefined {
  const earlier = reports.filter((report) => {
    const row = rowAt(report, peerUrls);
    return report.clusterId === clusterId && report.origin === "restored" && row && hasServed(row);
  });
  if (earlier.length === 0) return undefined;
  const rows = earlier.flatMap(({ id, members }) => members.filter((row) => row.id === id));
  return (
    `this member was restored while the cluster on ${namesOf(rows)} runs and lists its ` +
    "address; it starts once those members have stopped, so stop and restore them too; or, if " +
    "they still have a leader and you want their data, stop this member, move its data and WAL " +
    "directories aside, and start it again"
  );
}
