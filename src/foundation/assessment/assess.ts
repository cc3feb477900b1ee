/** Turns a picture into one row for each member, and the list of findings. */
import { quorumSize, type ZoneTolerance } from "#base";
import { type Finding, findingText } from "#runbook";
import { alarmFindings } from "./alarms.ts";
import { clusterFindings, hostFindings, withoutLaterSteps } from "./findings.ts";
import { type MemberRow, nameOf, type Role, rowsOf } from "./member-row.ts";
import type { Picture } from "./picture.ts";
import { type RoundTrip, roundTripsOf, timeoutFindings } from "./round-trips.ts";
import { assessZones } from "./zones.ts";

export interface Assessment {
  readonly leader: string | undefined;
  readonly voters: number;
  readonly answeringVoters: number;
  /** Voters that run but give no report. `failureTolerance` counts them as available. */
  readonly unknownVoters: number;
  /** How many more voters can fail. If negative, how many are missing for a quorum. */
  readonly failureTolerance: number;
  /** Empty unless the cluster has a leader and all available voters have a zone. */
  readonly zones: readonly ZoneTolerance[];
  readonly rows: readonly MemberRow[];
  readonly roundTrips: readonly RoundTrip[];
  readonly findings: readonly Finding[];
  /** The findings as text. */
  readonly problems: readonly string[];
}

export function assess(picture: Picture): Assessment {
  const rows = rowsOf(picture);
  const voting = rows.filter((_, at) => picture.members[at]?.isLearner === false);
  const count = (...roles: Role[]) => voting.filter(({ role }) => roles.includes(role)).length;
  const led = count("leader", "follower", "learner");
  const unknownVoters = count("unknown");
  const needed = quorumSize(voting.length);
  // If a quorum has a leader, a voter that has none is partitioned, and counts as unavailable.
  const counting = led + unknownVoters + (led + unknownVoters < needed ? count("no leader") : 0);
  const outOfSight = picture.members.filter(
    ({ isLearner, absence }, at) =>
      !isLearner && rows[at]?.role === "silent" && (absence?.kind ?? "silent") === "silent",
  );
  // A leader steps down when it loses its quorum. So if there is one, enough of those take part.
  const isLed = led > 0 && counting + outOfSight.length >= needed;
  const failureTolerance = isLed ? Math.max(0, counting - needed) : counting - needed;
  const { zones, findings: zoneFindings } = assessZones(voting, failureTolerance);
  const findings = withoutLaterSteps([
    ...clusterFindings(picture, rows, {
      failureTolerance,
      outOfSight: outOfSight.map(nameOf),
      hasMissing: counting < voting.length,
      hasLeader: led + unknownVoters > 0,
    }),
    ...zoneFindings,
    ...alarmFindings(picture, rows),
    ...hostFindings(picture, rows),
    ...timeoutFindings(picture),
    ...picture.findings,
  ]);
  return {
    leader: rows.find(({ role }) => role === "leader")?.name,
    voters: voting.length,
    answeringVoters: led + count("no leader", "recovering"),
    unknownVoters,
    failureTolerance,
    zones,
    rows,
    roundTrips: roundTripsOf(picture.members),
    findings,
    problems: findings.map(findingText),
  };
}
