/** Determines which server answered at a member's client URLs, and how healthy it is. Pure. */
import type { Absence, HealthReport } from "#assessment";
import { codeOf } from "#base";
import type { Finding, IncarnationSide } from "#runbook";
import type { Fetched, Listed, ListedMember, MemberStatus, ClusterReportPage } from "./answers.ts";
import { fallbackReport } from "./fallback.ts";
import { healthBy, type MemberHealth } from "./member-check.ts";
import type { MetricsPage } from "./metrics-page.ts";
import { parseRepairEvents, type RepairEventRow } from "./repair-events.ts";
import { parseSelfReport, type SelfReport } from "./self-report.ts";
import { tlsProblemOf } from "./tls-problem.ts";

export interface MemberPoll {
  readonly member: ListedMember;
  readonly health: MemberHealth;
  /** The member's response to the Status call. Undefined if it did not respond. */
  readonly status?: MemberStatus | undefined;
  readonly metrics?: MetricsPage | undefined;
  readonly clusterReport?: ClusterReportPage | undefined;
  /** The /health/details page, for releases that provide no health report. */
  readonly details?: SelfReport | undefined;
  /** The health report that the member provided, or else a substitute built by `fallbackReport`. */
  readonly report?: HealthReport | undefined;
  /** Why the member gave no report of its own. */
  readonly absence?: Absence | undefined;
  /** If another cluster responds at this address: the incarnation conflicts that it reports. */
  readonly conflicts?: readonly Finding[] | undefined;
  /** If another cluster responds at this address: its cluster report. */
  readonly foreignReport?: ClusterReportPage | undefined;
  /** The events in the member's repair log. Undefined if the caller may not read that log. */
  readonly repairEvents?: readonly RepairEventRow[] | undefined;
}

interface MemberAnswers extends Pick<MemberPoll, "status" | "metrics"> {
  readonly checked: MemberHealth;
  /** Whether a request for /health timed out. */
  readonly isTimedOut: boolean;
  readonly fetched: Fetched;
  readonly detailsText: string | undefined;
}

const NO_RESPONSE = "no response from /health";

export function memberPollOf(answers: MemberAnswers, { clusterId, members }: Listed): MemberPoll {
  const { checked, isTimedOut, status, metrics, fetched, detailsText = "" } = answers;
  const { member } = checked;
  const { clusterReport } = fetched;
  const notThere = (text: string): MemberPoll => {
    const health = healthBy(member, "unreachable", text);
    return { member, health, clusterReport, absence: { kind: "silent", text } };
  };
  if (clusterReport?.isRelayed === true) return notThere("its host responds, but does not run it");
  const details = parseSelfReport(detailsText);
  const own = clusterReport?.members.find(({ id }) => id === clusterReport.collector)?.report;
  const foreign = foreignMember(clusterId, status, {
    id: clusterReport === undefined ? details?.clusterId : BigInt(`0x${clusterReport.clusterId}`),
    hasFaults: (own?.faults ?? details?.faults ?? []).length > 0,
  });
  const conflicts = own?.faults.filter((fault) => isConflictWith(fault, members));
  if (foreign !== undefined) {
    const health = healthBy(member, "unreachable", `its address is used by ${foreign}`);
    const absence = { kind: "foreign", text: foreign } as const;
    return { member, health, absence, conflicts, foreignReport: clusterReport };
  }
  const responder =
    status?.header.memberId ?? (clusterReport && BigInt(`0x${clusterReport.collector}`));
  const other = members.find(({ id }) => id === responder && id !== member.id);
  // Two restores of one snapshot with the same flags have the same cluster ID and member ID.
  if (other)
    return { ...notThere(`member ${other.id.toString(16)} answers at its client URL`), conflicts };
  const health =
    checked.verdict === "unreachable" ? withoutPage(checked, status, isTimedOut) : checked;
  const why = checked.verdict === "unreachable" ? NO_RESPONSE : "its /health fails";
  const failure = health.verdict === "unhealthy" ? (status?.errors[0] ?? why) : undefined;
  return {
    ...{ member, health, status, metrics, clusterReport, details },
    report: own
      ? failing(own, failure)
      : fallbackReport({ ...member, status, metrics, details, failure }),
    absence: fetched.clusterReport === undefined ? absenceOf(fetched, status) : undefined,
    repairEvents: parseRepairEvents(
      fetched.clusterReport ? fetched.text : detailsText,
      member.name,
    ),
  };
}

function isConflictWith({ state, parameters }: Finding, members: Listed["members"]): boolean {
  if (state !== "incarnation-conflict") return false;
  const theirs = parameters?.["theirs"] as IncarnationSide | undefined;
  return members.some(({ name }) => theirs?.members.includes(name));
}

/** Adds a /health failure to the report. Only /health waits long enough to detect a hung read. */
function failing(report: HealthReport, failure: string | undefined): HealthReport {
  const { member } = report;
  return { ...report, member: member && { ...member, failure: member.failure ?? failure } };
}

/**
 * Describes the server that responded, if it belongs to a cluster other than `clusterId`. Returns
 * undefined otherwise, and also if the server gave no gRPC status but reports faults, which already
 * explain the problem.
 */
function foreignMember(
  clusterId: bigint,
  status: MemberStatus | undefined,
  page: { readonly id: bigint | undefined; readonly hasFaults: boolean },
): string | undefined {
  const { clusterId: id = page.id ?? clusterId, memberId } = status?.header ?? {};
  if (id === clusterId) return undefined;
  if (memberId !== undefined)
    return `member ${memberId.toString(16)} of cluster ${id.toString(16)}`;
  // The member ID is unknown, because a member that has never had a leader does not serve gRPC.
  return page.hasFaults ? undefined : `a member of cluster ${id.toString(16)}`;
}

/** The member's health if /health gave no result: it hangs, or the port serves only gRPC. */
function withoutPage(
  checked: MemberHealth,
  status: MemberStatus | undefined,
  isTimedOut: boolean,
): MemberHealth {
  if (status === undefined) return checked;
  if (isTimedOut) return healthBy(checked.member, "unhealthy", NO_RESPONSE);
  const verdict = status.leader !== 0n && status.errors.length === 0 ? "healthy" : "unhealthy";
  return healthBy(checked.member, verdict, `got ${verdict} result from Status`);
}

export function absenceOf(
  { absence, error }: Fetched & { clusterReport?: undefined },
  status: MemberStatus | undefined,
): Absence {
  if (error === undefined) return absence;
  if (status !== undefined) {
    const text = `its client URL serves gRPC, but not the report (${absence.text})`;
    return { kind: "unreadable", text, isGrpcOnly: codeOf(error) === "ECONNRESET" };
  }
  const remedy = tlsProblemOf(error);
  return remedy === undefined ? absence : { kind: "tls", text: remedy };
}
