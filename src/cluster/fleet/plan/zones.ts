/** Picks the standby to add and the voter to remove, so that voters spread over zones. Pure. */
import { compareKeys } from "#base";
import type { HostReport } from "../report.ts";
import { isHealthy, type FleetMemberView } from "./view.ts";

function countIn(zone: string, voters: readonly FleetMemberView[]): number {
  return voters.filter((voter) => voter.zone === zone).length;
}

/** Whether moving a voter from the fullest zone to `zone` would spread voters more evenly. */
export function improvesSpread(zone: string, voters: readonly FleetMemberView[]): boolean {
  return voters.some((voter) => countIn(voter.zone, voters) >= countIn(zone, voters) + 2);
}

/** Whether this voter's zone has the most voters, so that removing it leaves the best spread. */
export function isInFullestZone(
  { zone }: FleetMemberView,
  voters: readonly FleetMemberView[],
): boolean {
  return voters.every((other) => countIn(other.zone, voters) <= countIn(zone, voters));
}

/**
 * Picks the standby to add, from the zone that will have the fewest voters left. On a tie, it
 * prefers a zone that a voter is leaving. `failedHost`, whose learner failed most recently, is the
 * last choice.
 */
export function bestStandby(
  standbys: readonly HostReport[],
  voters: {
    readonly staying: readonly FleetMemberView[];
    readonly leaving: readonly FleetMemberView[];
  },
  failedHost: string | undefined,
): HostReport | undefined {
  const { staying, leaving } = voters;
  return standbys.toSorted(
    (a, b) =>
      Number(a.id === failedHost) - Number(b.id === failedHost) ||
      countIn(a.zone, staying) - countIn(b.zone, staying) ||
      countIn(b.zone, leaving) - countIn(a.zone, leaving),
  )[0];
}

/**
 * Picks the learner to promote. Prefers a learner that is fit to vote and healthy, and then the
 * zone with the fewest `staying` voters, which are the voters that remain in the cluster.
 */
export function bestLearner(
  learners: readonly FleetMemberView[],
  staying: readonly FleetMemberView[],
): FleetMemberView | undefined {
  return learners.toSorted(
    (a, b) =>
      Number(a.unfitness !== undefined) - Number(b.unfitness !== undefined) ||
      Number(isHealthy(b)) - Number(isHealthy(a)) ||
      countIn(a.zone, staying) - countIn(b.zone, staying) ||
      compareKeys(a.name, b.name),
  )[0];
}

/**
 * Picks the voter to remove. Prefers a voter that is down, then a lagging voter, then a voter in
 * the fullest zone. On a tie, the leader is kept.
 */
export function surplusVoter(voters: readonly FleetMemberView[]): FleetMemberView | undefined {
  return voters.toSorted(
    (a, b) =>
      Number(a.isActive) - Number(b.isActive) ||
      Number(isHealthy(a)) - Number(isHealthy(b)) ||
      countIn(b.zone, voters) - countIn(a.zone, voters) ||
      Number(a.isLeader) - Number(b.isLeader) ||
      compareKeys(b.name, a.name),
  )[0];
}
