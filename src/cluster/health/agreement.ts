/** Compares the hosts' settings, and tells a rolling change from a difference that stays. Pure. */
import { diagnose, type Finding } from "#runbook";
import type { HostHealth } from "./report-routes.ts";

/** A rolling change has stalled if no host has taken it for this long. */
const STALLED_SECONDS = 600;

type Host = Pick<HostHealth, "name" | "place" | "settings" | "unchangedSeconds">;

/** A host takes part only for the settings that it reports, so releases may differ in them. */
export function agreementFindings(hosts: readonly Host[]): Finding[] {
  const newestFirst = hosts.toSorted((a, b) => a.unchangedSeconds - b.unchangedSeconds);
  const names = new Set(hosts.flatMap(({ settings }) => Object.keys(settings)));
  return [...names].sort().flatMap((setting) => {
    const having = newestFirst.filter(({ settings }) => Object.hasOwn(settings, setting));
    const byValue = [...Map.groupBy(having, ({ settings }) => settings[setting]).values()];
    const [changed = [], ...others] = byValue;
    if (others.length === 0) return [];
    // In a rolling change, the hosts that have the new value are the ones that changed last.
    const isRolling =
      changed.every((host, at) => host === having[at]) &&
      changed.some(({ unchangedSeconds }) => unchangedSeconds < STALLED_SECONDS);
    const groups = byValue
      .map((group) => group.map(({ name }) => name).sort())
      .sort((a, b) => b.length - a.length || (a.join() < b.join() ? -1 : 1));
    const facts = { name: "", place: changed[0]?.place, setting, groups };
    if (!isRolling) return diagnose("settings-differ", facts);
    return diagnose("settings-changing", { ...facts, changed: changed.map(({ name }) => name) });
  });
}
