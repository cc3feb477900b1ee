/** Warns before a member runs short of memory or disk. etcd and older releases report neither. */
import { humanBytes, MEMORY_WARNED_SHARE } from "#base";
import { diagnose, type Finding, type History } from "#runbook";
import type { MetricsPage } from "./metrics-page.ts";
import type { MemberPoll } from "./poll.ts";

/** The threshold of deploy/monitoring/alerts.yaml. */
export const STATE_SHARE_MAX = 0.8;
/** One reserve is where NOSPACE begins. The second gives the operator time. */
const DISK_RESERVES = 2;

/** The share of their memory that keys, revisions and leases use; 0 without a memory limit. */
export function stateShareOf(metrics: MetricsPage | undefined): number {
  return shareOf(metrics, "holdfast_memory_state_bytes", "holdfast_memory_state_limit_bytes");
}

function shareOf(metrics: MetricsPage | undefined, part: string, whole: string): number {
  return (metrics?.value(part) ?? 0) / (metrics?.value(whole) ?? Number.POSITIVE_INFINITY);
}

/** False if unknown. The metrics cover the store's disk, and the repair events also the WAL's. */
export function hasDiskSpace({ metrics, repairEvents }: MemberPoll): boolean {
  const last = repairEvents?.findLast(({ kind }) => kind === "space" || kind === "room");
  if (repairEvents === undefined || last?.kind === "space") return false;
  const reserveBytes = metrics?.value("holdfast_disk_reserve_bytes") ?? Number.POSITIVE_INFINITY;
  return (metrics?.value("holdfast_disk_free_bytes") ?? 0) >= DISK_RESERVES * reserveBytes;
}

/** With `hasNoSpace`, leaves out the warnings that the alarm's finding replaces. */
export function capacityFindings(
  { name, ...history }: { readonly name: string } & History,
  metrics: MetricsPage,
  hasNoSpace: boolean,
): Finding[] {
  const bytesOf = (metric: string): number => metrics.value(metric) ?? Number.NaN;
  const found: Finding[] = [];
  const used = shareOf(metrics, "holdfast_memory_used_bytes", "holdfast_memory_limit_bytes");
  if (used > MEMORY_WARNED_SHARE) {
    const limit = humanBytes(bytesOf("holdfast_memory_limit_bytes"));
    found.push(diagnose("memory-nearly-used", { name, percent: Math.round(used * 100), limit }));
  }
  const state = stateShareOf(metrics);
  if (state > STATE_SHARE_MAX && !hasNoSpace) {
    found.push(
      diagnose("key-index-nearly-full", { name, percent: Math.round(state * 100), ...history }),
    );
  }
  const freeBytes = bytesOf("holdfast_disk_free_bytes");
  const neededBytes =
    bytesOf("etcd_mvcc_db_total_size_in_bytes") +
    DISK_RESERVES * bytesOf("holdfast_disk_reserve_bytes");
  if (freeBytes < neededBytes && !hasNoSpace) {
    const sizes = { free: humanBytes(freeBytes), needed: humanBytes(neededBytes) };
    found.push(diagnose("disk-nearly-full", { name, ...sizes }));
  }
  const diskBytes = bytesOf("holdfast_disk_size_bytes");
  const quotaBytes = bytesOf("etcd_server_quota_backend_bytes");
  if (quotaBytes > diskBytes) {
    const sizes = { quota: humanBytes(quotaBytes), disk: humanBytes(diskBytes) };
    found.push(diagnose("quota-exceeds-disk", { name, ...sizes }));
  }
  return found;
}
