/** The round-trip times between members, and whether their timeouts suit them. */
import { ELECTION_MS_MAX } from "#base";
import { diagnose, type Finding } from "#runbook";
import { nameOf, secondsText } from "./member-row.ts";
import type { ClusterPoll, MemberPoll } from "./poll.ts";

const ROUND_TRIP = "holdfast_peer_round_trip_seconds";
const ELECTION_TIMEOUT = "holdfast_election_timeout_seconds";
const ETCD_ROUND_TRIPS = "etcd_network_peer_round_trip_time_seconds";

/** etcd's tuning guide: a heartbeat about every round trip, an election after ten or more. */
const ELECTION_ROUND_TRIPS = 10;
/** The advice leaves a margin and is rounded up, so that jitter does not bring the warning back. */
const MARGIN = 1.2;
const HEARTBEAT_STEP_MS = 50;

/** The round-trip time that the member named `from` has measured to the member named `to`. */
export interface RoundTrip {
  readonly from: string;
  readonly to: string;
  readonly seconds: number;
}

export function roundTripsOf(members: readonly MemberPoll[]): RoundTrip[] {
  return members.flatMap((from) =>
    members.flatMap((to) => {
      const seconds = secondsBetween(from, to);
      if (seconds === undefined) return [];
      return [{ from: nameOf(from.member), to: nameOf(to.member), seconds }];
    }),
  );
}

/** etcd and Holdfast up to 0.2.0 have only a histogram, which gives the mean since their start. */
function secondsBetween({ metrics }: MemberPoll, { member }: MemberPoll): number | undefined {
  if (metrics === undefined) return undefined;
  const of = (name: string): number => metrics.sumWhere(name, "To", member.id.toString(16));
  const seconds =
    metrics.value(ELECTION_TIMEOUT) === undefined
      ? of(`${ETCD_ROUND_TRIPS}_sum`) / of(`${ETCD_ROUND_TRIPS}_count`)
      : of(ROUND_TRIP);
  return seconds > 0 && Number.isFinite(seconds) ? seconds : undefined;
}

/** Considers the voters that report their election timeout. Learners take no part in elections. */
export function timeoutFindings({ members }: Pick<ClusterPoll, "members">): Finding[] {
  const voters = members.filter(
    ({ member, metrics }) => !member.isLearner && metrics?.value(ELECTION_TIMEOUT) !== undefined,
  );
  const [longest] = roundTripsOf(voters).sort((a, b) => b.seconds - a.seconds);
  const timeoutSeconds = Math.min(
    ...voters.flatMap(({ metrics }) => metrics?.value(ELECTION_TIMEOUT) ?? []),
  );
  if (longest === undefined || timeoutSeconds >= ELECTION_ROUND_TRIPS * longest.seconds) return [];
  const steps = Math.ceil((longest.seconds * 1000 * MARGIN) / HEARTBEAT_STEP_MS);
  const electionMs = Math.min(ELECTION_ROUND_TRIPS * steps * HEARTBEAT_STEP_MS, ELECTION_MS_MAX);
  return [
    diagnose("timeouts-too-short", {
      name: "",
      between: [longest.from, longest.to].sort().join(" and "),
      roundTrip: secondsText(longest.seconds),
      currentMs: Math.round(timeoutSeconds * 1000),
      heartbeatMs: electionMs / ELECTION_ROUND_TRIPS,
      electionMs,
    }),
  ];
}
