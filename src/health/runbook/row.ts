/** Types and helpers for runbook rows. A row describes a problem, its risk and the next step. */
import type { Finding } from "./finding.ts";
import { flagsAt, type Place } from "./place.ts";

export type RunbookRow = Omit<Finding, "state" | "member" | "parameters" | "causedBy">;
/**
 * The inputs of a state's message templates: the member's name, where it runs (for remedies that
 * depend on it), and the finding's parameters. The parameters are shown as JSON to anyone who may
 * read the finding.
 */
export type Facts<More = unknown> = {
  readonly name: string;
  readonly place?: Place | undefined;
} & Readonly<More>;

export function error(problem: string, risk: string, action: string): RunbookRow {
  return { severity: "error", problem, risk, action };
}

export function warning(problem: string, risk: string, action: string): RunbookRow {
  return { severity: "warning", problem, risk, action };
}

export function progress(problem: string, risk: string, action: string): RunbookRow {
  return { ...warning(problem, risk, action), isProgress: true };
}

/** Adds the commands that carry out the row's action. */
export function withCommands(row: RunbookRow, ...commands: string[]): RunbookRow {
  return commands.length === 0 ? row : { ...row, commands };
}

/** A member's current revision, and whether its store is already compacted to that revision. */
export interface CompactionFacts {
  readonly revision: number;
  readonly isCompacted?: boolean;
  /** How many of the stored revisions are not current values. */
  readonly historyPercent?: number | undefined;
  /** Whether it has --auto-compaction-mode=space. Missing if its release lacks that mode. */
  readonly compactsForSpace?: boolean | undefined;
}

/** With less history than this, a compaction is unlikely to free enough to clear NOSPACE. */
const LITTLE_HISTORY_PERCENT = 10;

/**
 * The advice and commands that free space in the store. `otherwise` is the last resort that the
 * advice offers, and `after` lists commands to run after the compaction.
 */
export function freeSpace(
  { revision, isCompacted, historyPercent = 100, compactsForSpace, place }: Facts<CompactionFacts>,
  otherwise: string,
  ...after: string[]
): Required<Pick<RunbookRow, "action" | "commands">> {
  const rest = `delete keys and check again, or ${otherwise}`;
  const then = after.map((command) => `, then \`${command}\``).join("");
  // Do not advise compacting again: a second compaction to the same revision fails.
  if (isCompacted === true) {
    const first = then && `${then.replace(", then ", "")}; if the alarm returns, `;
    return { action: `no history is left to discard: ${first}${rest}`, commands: after };
  }
  const compaction = `holdfast ctl compaction --physical ${revision}`;
  const discard = `discard the history for good with \`${compaction}\`${then}`;
  const commands = [compaction, ...after];
  // The count says nothing of sizes: a few old revisions may be large.
  if (historyPercent < LITTLE_HISTORY_PERCENT) {
    const little = `only ${historyPercent} % of the stored revisions are history`;
    return { action: `${rest}; ${little}, but if those are large, ${discard}`, commands };
  }
  // Name the mode too: without an agent, a retention alone selects periodic mode.
  const change = compactsForSpace
    ? "set --auto-compaction-mode=space with a lower --auto-compaction-retention"
    : "set --auto-compaction-mode=space";
  const lasting =
    compactsForSpace === undefined
      ? ""
      : `; so that history does not fill it again, ${change}${flagsAt(place)}`;
  return { action: `${discard}; if that frees too little, ${rest}${lasting}`, commands };
}

export const list = (names: readonly string[]): string => names.toSorted().join(", ");

export const REDUNDANCY = "the cluster tolerates one failure fewer";
export const RAISE_MEMORY = "raise its memory limit and restart it";

export function raiseQuota({ place }: Facts): string {
  return `raise --quota-backend-bytes${flagsAt(place)}`;
}

export function enlargeDisk(place: Place | undefined): string {
  return place?.runner === "pod"
    ? "enlarge its volume (storage.expandedSize in the chart's values)"
    : "free space or enlarge the disk (docs/operating/capacity.md#full-disk)";
}

/**
 * The advice for a path that cannot be written. systemd's sandbox makes most paths read-only, and
 * is set up once at each start, so writing does not resume by itself there.
 */
export function unlessReadOnly(cause: string, otherwise: string): string {
  if (!cause.includes("EROFS")) return otherwise;
  return (
    "mount that directory read-write; under systemd, create it for the service's user, add it " +
    "to ReadWritePaths= with `systemctl edit holdfast`, and restart the service"
  );
}
