/**
 * Compares the hosts' settings, and distinguishes rolling changes from lasting differences. Pure.
 */
import { diagnose, type Finding } from "#runbook";
import type { HostHealth } from "./report-routes.ts";

/** A rolling change is considered stalled if no further host has changed for this long. */
const STALLED_SECONDS = 600;

const MODE = "--auto-compaction-mode";
const RETENTION = "--auto-compaction-retention";

type Host = Pick<HostHealth, "name" | "place" | "secrets" | "settings" | "unchangedSeconds">;

/**
 * Returns a finding for each setting on which the hosts disagree. A setting is compared only among
 * the hosts that report it, because not every release has it.
 */
export function agreementFindings(hosts: readonly Host[]): Finding[] {
  const newestFirst = hosts.toSorted((a, b) => a.unchangedSeconds - b.unchangedSeconds);
  const names = new Set(hosts.flatMap(({ settings }) => Object.keys(settings)));
  return [...names].sort().flatMap((name) => {
    const having = newestFirst.filter(({ settings }) => Object.hasOwn(settings, name));
    const byValue = [...Map.groupBy(having, ({ settings }) => settings[name]).values()];
    const [changed = [], ...others] = byValue;
    if (others.length === 0) return [];
    const setting = name === RETENTION ? compactionFlagOf(having) : name;
    if (setting === undefined) return [];
    // Treat the difference as a rolling change if the hosts with the new value are the most
    // recently changed hosts, and one of them changed within STALLED_SECONDS.
    const isRolling =
      changed.every((host, at) => host === having[at]) &&
      changed.some(({ unchangedSeconds }) => unchangedSeconds < STALLED_SECONDS);
    const groups = byValue
      .map((group) => group.map(({ name }) => name).sort())
      .sort((a, b) => b.length - a.length || (a.join() < b.join() ? -1 : 1));
    const outdated = setting === "--cluster-secret-file" ? outdatedAmong(having) : [];
    const facts = {
      name: "",
      place: changed[0]?.place,
      setting,
      groups,
      ...(outdated.length > 0 && { outdated }),
    };
    if (!isRolling) return diagnose("settings-differ", facts);
    return diagnose("settings-changing", { ...facts, changed: changed.map(({ name }) => name) });
  });
}

/**
 * The flag to name if the retention differs, whose fingerprint covers the mode too. Undefined if
 * the mode has a finding of its own.
 */
function compactionFlagOf(hosts: readonly Host[]): string | undefined {
  const modes = new Set(hosts.map(({ settings }) => settings[MODE]));
  const hasUnknown = modes.delete(undefined);
  if (modes.size > 1) return undefined;
  return hasUnknown ? `${MODE} or ${RETENTION}` : RETENTION;
}

function outdatedAmong(hosts: readonly Host[]): string[] {
  const outdated = hosts.filter((host) => hosts.some((other) => isBehind(host, other)));
  return outdated.map(({ name }) => name).sort();
}

/**
 * Whether the first host is at an earlier step of a secret rotation than the second. The steps are:
 * add the next secret, make it the current one, and drop the previous one.
 */
function isBehind({ secrets: own }: Host, { secrets: other }: Host): boolean {
  if (own === undefined || other === undefined) return false;
  if (own.current !== other.current) {
    return own.next === other.current || own.current === other.previous;
  }
  const stepOf = ({ next, previous }: typeof own): number => (next ? 2 : previous ? 0 : 1);
  return stepOf(own) < stepOf(other);
}
