/**
 * Collects the round-trip times between members, and checks that the election timeout is long
 * enough for them.
 */
import { ELECTION_MS_MAX, secondsText } from "#base";
import { diagnose, type Finding } from "#runbook";
import { nameOf, placeOf } from "./member-row.ts";
import type { ClusterReport, ReportedMember } from "./cluster-report.ts";

/**
 * The election timeout should be at least this many round trips. This follows etcd's tuning guide,
 * which also recommends a heartbeat interval of about one round trip.
 */
const ELECTION_ROUND_TRIPS = 10;
/**
 * Suggested timeouts include this margin and are rounded up, so that jitter does not bring the
 * warning back.
 */
const MARGIN = 1.2;
const HEARTBEAT_STEP_MS = 50;

/** The round-trip time that the member named `from` has measured to the member named `to`. */
export interface RoundTrip {
  readonly from: string;
  readonly to: string;
  readonly seconds: number;
}

export function roundTripsOf(members: readonly ReportedMember[]): RoundTrip[] {
  return members.flatMap((from) =>
    members.flatMap((to) => {
      const seconds = from.report?.member?.links.find(({ id }) => id === to.id)?.roundTripSeconds;
      return seconds === undefined ? [] : { from: nameOf(from), to: nameOf(to), seconds };
    }),
  );
}

/**
 * Warns if the election timeout is too short for the slowest link between voters. Ignores voters
 * that do not report their timeout.
 */
export function timeoutFindings(clusterReport: Pick<ClusterReport, "members">): Finding[] {
  const timeoutOf = ({ report }: ReportedMember) => report?.member?.electionTimeoutMs;
  const voters = clusterReport.members.filter(
    (one) => !one.isLearner && timeoutOf(one) !== undefined,
  );
  const [longest] = roundTripsOf(voters).sort((a, b) => b.seconds - a.seconds);
  const timeoutSeconds = Math.min(...voters.flatMap((one) => timeoutOf(one) ?? [])) / 1000;
  if (longest === undefined || timeoutSeconds >= ELECTION_ROUND_TRIPS * longest.seconds) return [];
  const steps = Math.ceil((longest.seconds * 1000 * MARGIN) / HEARTBEAT_STEP_MS);
  const electionMs = Math.min(ELECTION_ROUND_TRIPS * steps * HEARTBEAT_STEP_MS, ELECTION_MS_MAX);
  return [
    diagnose("timeouts-too-short", {
      name: "",
      place: placeOf(clusterReport),
      between: [longest.from, longest.to].sort().join(" and "),
      roundTrip: secondsText(longest.seconds),
      currentMs: Math.round(timeoutSeconds * 1000),
      heartbeatMs: electionMs / ELECTION_ROUND_TRIPS,
      electionMs,
    }),
  ];
}
