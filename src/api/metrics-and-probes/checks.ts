/**
 * Serves GET /livez and /readyz (HT-04, HT-05). Each page runs a set of named checks, or a single
 * check, and reports the results as plain text.
 */
import type { HttpRequest, HttpResponse } from "#io";
import { type FaultCheck, findingText, relationsOf } from "#runbook";
import { AlarmType } from "#wire";
import { alarmsOf, linearizableRead, type Probe, serializableRead } from "./probe.ts";

/** Returns the reason for a failure, or undefined if the check passes. */
type Check = (probe: Probe) => Promise<string | undefined> | string | undefined;
export type Checks = ReadonlyMap<string, Check>;

/** Liveness: a failure means that the process should be restarted. */
export const LIVE_CHECKS: Checks = new Map<string, Check>([["serializable_read", localRead]]);

/** Readiness: a failure means that the member should get no traffic. */
export const READY_CHECKS: Checks = new Map<string, Check>([
  ["data_corruption", dataCorruption],
  ["time_travel", diskRollback],
  ["incarnation", ({ member }) => faultsText(member, "incarnation")],
  ["data_directory", ({ member }) => faultsText(member, "data_directory")],
  ["serializable_read", serializableRead],
  ["linearizable_read", linearizableRead],
  ["non_learner", nonLearner],
]);

/**
 * Checks that a local read works. A member quarantined for corruption passes although it rejects
 * reads, because a failed liveness check would get it restarted.
 */
function localRead(probe: Probe): string | undefined {
  return probe.member.isQuarantined ? undefined : serializableRead(probe);
}

function dataCorruption({ member }: Probe): string | undefined {
  const isCorrupt = alarmsOf(member).some(({ alarm }) => alarm === AlarmType.CORRUPT);
  const advice = faultsText(member, "data_corruption");
  // A local corruption fault fails the check even without a CORRUPT alarm. Raising the alarm needs
  // a quorum, and this member may never apply it.
  if (!isCorrupt) return advice;
  return `alarm activated: CORRUPT${advice === undefined ? "" : `; ${advice}`}`;
}

/** Checks that etcd does not have. A page with several checks lists these only when they fail. */
const OWN_CHECKS: ReadonlySet<string> = new Set(["time_travel", "incarnation", "data_directory"]);

function diskRollback({ member }: Probe): string | undefined {
  return member.rollbackEvidence === undefined ? undefined : faultsText(member, "time_travel");
}

/** Describes, on one line, the faults that fail `check`. */
function faultsText(member: Probe["member"], check: FaultCheck): string | undefined {
  const found = member.faults().filter((one) => one.isBlocking && relationsOf(one).fails === check);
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
    if (excluded.has(name)) continue;
    const failure = await check(probe);
    if (OWN_CHECKS.has(name) && failure === undefined && checks.size > 1) continue;
    counts.note(type, name, failure === undefined);
    hasFailed ||= failure !== undefined;
    lines.push(failure === undefined ? `[+]${name} ok` : `[-]${name} failed: ${failure}`);
  }
  // Non-blocking faults are listed, but do not fail the check.
  const faults = checks === READY_CHECKS ? probe.member.faults() : [];
  const listed = faults.filter(({ isBlocking }) => !isBlocking);
  for (const fault of listed) lines.push(`[!]${fault.state}: ${findingText(fault)}`);
  const isVerbose = hasFailed || listed.length > 0 || request.query.has("verbose");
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
