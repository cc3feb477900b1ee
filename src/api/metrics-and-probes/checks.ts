/** GET /livez and /readyz (HT-04, HT-05): named checks, alone or together, as plain text. */
import type { HttpRequest, HttpResponse } from "#io";
import { AlarmType } from "#wire";
import { alarmsOf, linearizableRead, type Probe, serializableRead } from "./probe.ts";
import { findingText, type StateName } from "#runbook";

/** Returns the reason for a failure, or undefined if the check passes. */
type Check = (probe: Probe) => Promise<string | undefined> | string | undefined;
export type Checks = ReadonlyMap<string, Check>;

/** Liveness: a failure means that the process should be restarted. */
export const LIVE_CHECKS: Checks = new Map<string, Check>([["serializable_read", localRead]]);

/** Readiness: a failure means that the member should get no traffic. */
export const READY_CHECKS: Checks = new Map<string, Check>([
  ["data_corruption", dataCorruption],
  ["time_travel", diskRollback],
  ["incarnation", incarnation],
  ["data_directory", dataDirectory],
  ["serializable_read", serializableRead],
  ["linearizable_read", linearizableRead],
  ["non_learner", nonLearner],
]);

/** Other names that requests may use for a check. Responses and metrics use only its own name. */
export const CHECK_ALIASES: Readonly<Record<string, string>> = { time_travel: "disk_rollback" };

/** Passes on a member quarantined for corruption: it rejects reads, but must not be restarted. */
function localRead(probe: Probe): string | undefined {
  return probe.member.isQuarantined ? undefined : serializableRead(probe);
}

function dataCorruption({ member }: Probe): string | undefined {
  const isCorrupt = alarmsOf(member).some(({ alarm }) => alarm === AlarmType.CORRUPT);
  const advice = findingsText(member, ["store-repair", "faulty-hardware"]);
  // Fail even without a CORRUPT alarm, which needs a quorum and may never be applied here.
  if (!isCorrupt) return advice;
  return `alarm activated: CORRUPT${advice === undefined ? "" : `; ${advice}`}`;
}

/** Checks that etcd does not have. Responses list them only when they fail. */
const OWN_CHECKS: ReadonlySet<Check> = new Set([diskRollback, incarnation, dataDirectory]);

function diskRollback({ member }: Probe): string | undefined {
  if (member.rollbackEvidence === undefined) return undefined;
  const states = ["rolled-back", "rolled-back-no-quorum", "empty", "empty-no-quorum"] as const;
  const forks = ["rolled-back-forked", "diverged", "diverged-no-quorum"] as const;
  return findingsText(member, [...states, ...forks, "duplicate-member"]);
}

function incarnation({ member }: Probe): string | undefined {
  return findingsText(member, ["incarnation-conflict", "stranded"]);
}

function dataDirectory({ member }: Probe): string | undefined {
  return findingsText(member, ["data-directory-lost"]);
}

/** Describes, on one line, the problems of the given kinds that keep the member from serving. */
function findingsText(member: Probe["member"], states: readonly StateName[]): string | undefined {
  const found = member
    .findings()
    .filter(({ state, isBlocking }) => isBlocking && states.some((name) => name === state));
  return found.length === 0 ? undefined : found.map(findingText).join(" ");
}

function nonLearner({ member }: Probe): string | undefined {
  return member.isLearner && !member.replica.isServing
    ? "the local member is a learner"
    : undefined;
}

/** Each check's last result and its totals, for etcd_server_healthcheck(s_total). */
export class CheckCounts {
  readonly last = new Map<string, boolean>();
  readonly totals = new Map<string, number>();

  note(type: string, name: string, isOk: boolean): void {
    this.last.set(`${type} ${name}`, isOk);
    const key = `${type} ${name} ${isOk ? "success" : "error"}`;
    this.totals.set(key, (this.totals.get(key) ?? 0) + 1);
  }
}

export interface CheckPage {
  /** The page's name: "livez" or "readyz". */
  readonly type: string;
  readonly checks: Checks;
  readonly counts: CheckCounts;
}

/** Runs all checks of a page except the excluded ones. */
export async function runChecks(
  probe: Probe,
  { type, checks, counts }: CheckPage,
  request: HttpRequest,
): Promise<HttpResponse> {
  const excluded = new Set(request.query.getAll("exclude"));
  const lines: string[] = [];
  let hasFailed = false;
  for (const [name, check] of checks) {
    if (excluded.has(name) || excluded.has(CHECK_ALIASES[name] ?? name)) continue;
    const failure = await check(probe);
    if (OWN_CHECKS.has(check) && failure === undefined && checks.size > 1) continue;
    counts.note(type, name, failure === undefined);
    hasFailed ||= failure !== undefined;
    lines.push(failure === undefined ? `[+]${name} ok` : `[-]${name} failed: ${failure}`);
  }
  // Non-blocking findings are listed, but do not fail the check.
  const findings = checks === READY_CHECKS ? probe.member.findings() : [];
  const warnings = findings.filter(({ isBlocking }) => !isBlocking);
  for (const finding of warnings) lines.push(`[!]${finding.state}: ${findingText(finding)}`);
  const isVerbose = hasFailed || warnings.length > 0 || request.query.has("verbose");
  const text = isVerbose ? `${lines.join("\n")}\n` : "";
  return {
    status: hasFailed ? 503 : 200,
    headers: {
      "content-type": "text/plain; charset=utf-8",
      "x-content-type-options": "nosniff",
    },
    body: hasFailed ? text : `${text}ok\n`,
  };
}
