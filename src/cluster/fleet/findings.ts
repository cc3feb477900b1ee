/** What `holdfast health` says about the fleet, as its leader sees it. Pure. */
import { diagnose, type Finding } from "#runbook";
import { UNKNOWN_BOOT } from "./record.ts";
import type { HostReport } from "./report.ts";
import type { FleetStatus } from "./status.ts";

/**
 * Builds the fleet's health findings. `conflicts` holds the warnings about cloned hosts and about
 * hosts of other clusters.
 */
export function fleetFindings(
  {
    plan: { rule, text },
    restart,
    hosts: rows = [],
  }: Pick<FleetStatus, "plan"> & Partial<FleetStatus>,
  hosts: readonly Pick<HostReport, "boot" | "cannotRestart">[],
  conflicts: readonly string[],
): Finding[] {
  const name = "";
  const found = conflicts.map((one) => diagnose("fleet-host-conflict", { name, text: one }));
  // Do not report "catching-up": members often lag briefly under load, and lasting lag has its own
  // finding.
  if (rule !== undefined && rule !== "catching-up") {
    found.push(diagnose("fleet-blocked", { name, rule, text }));
  }
  if (restart?.state !== "stopped") return found;
  const stale = restart.pending.filter(({ boot }) => hosts.some((host) => host.boot === boot));
  if (stale.length === 0) return found;
  // Nothing shows whether these have restarted since, so they alone do not keep the finding.
  const left = [...stale, ...restart.pending.filter(({ boot }) => boot === UNKNOWN_BOOT)];
  const facts = { name, reason: restart.reason ?? "", hosts: left.map((run) => run.name) };
  const isReady =
    rows.every(({ health }) => health !== "down") && !hosts.some((host) => host.cannotRestart);
  return [...found, diagnose("fleet-restart-stopped", { ...facts, isReady })];
}
