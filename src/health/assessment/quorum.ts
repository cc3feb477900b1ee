/**
 * Counts the available voters, computes the failure tolerance, and reports quorum problems.
 *
 * Wrongly reporting a lost quorum is dangerous, because recovering a cluster that still runs forks
 * it. A silent voter may only be unreachable, so if the silent voters could form a quorum among
 * themselves, the finding is `quorum-unknown`. A voter that refuses connections is considered down.
 */
import { quorumSize } from "#quorum";
import { diagnose, type Finding, type Place } from "#runbook";
import { groupOf, type Host, isSilent } from "./hosts.ts";
import { isStalled } from "./member-row.ts";
import type { Reachability } from "./reachability.ts";

export interface Quorum {
  readonly voters: readonly Host[];
  /** The voters that count toward the quorum. */
  readonly available: readonly Host[];
  /** The voters that no host can reach, and that are not known to be down. */
  readonly outOfSight: readonly Host[];
  readonly hasLeader: boolean;
  readonly failureTolerance: number;
}

export function quorumOf(hosts: readonly Host[], reachability: Reachability): Quorum {
  const voters = hosts.filter(({ isVoter }) => isVoter);
  const inRole = (...roles: Host["role"][]) => voters.filter(({ role }) => roles.includes(role));
  const needed = quorumSize(voters.length);
  const led = inRole("leader", "follower", "learner");
  const serving = [...led, ...inRole("unknown")];
  // Count voters without a leader as available only if too few voters have a leader to form a
  // quorum. Otherwise the leaderless voters must be cut off from that quorum.
  const available = serving.length < needed ? [...serving, ...inRole("no leader")] : serving;
  const outOfSight = inRole("silent").filter(
    ({ absence }) => (absence?.kind ?? "silent") === "silent",
  );
  // A leader steps down when it loses its quorum. So if there is a leader, enough of the
  // unreachable voters must be running.
  const isLed = led.length > 0 && available.length + outOfSight.length >= needed;
  const tolerance = reachability.tolerance(available, needed);
  const quorum = { voters, available, outOfSight, hasLeader: serving.length > 0 };
  if (tolerance < 0 && !isLed) return { ...quorum, failureTolerance: tolerance };
  // Voters with stalled disks reduce the failure tolerance, but not below 0. A negative value would
  // report a lost quorum, and a stall is no reason for disaster recovery.
  const working = available.filter((host) => !isStalled(host));
  const failureTolerance = Math.max(0, reachability.tolerance(working, needed));
  return { ...quorum, available: working, failureTolerance };
}

export function quorumFindings(
  quorum: Quorum,
  hosts: readonly Host[],
  place: Place | undefined,
): Finding[] {
  const { voters, available, outOfSight, hasLeader, failureTolerance } = quorum;
  const name = "";
  const needed = quorumSize(voters.length);
  if (failureTolerance >= 0 || available.length >= needed) {
    // Do not warn about a healthy cluster of one or two voters: it tolerates no failure by design.
    const isReduced = available.length < voters.length || voters.length > needed;
    return [
      ...(hasLeader ? [] : [diagnose("no-leader", { name })]),
      ...(failureTolerance === 0 && isReduced ? [diagnose("no-fault-tolerance", { name })] : []),
      ...(place?.isFleet === true ? [] : unpromoted(hosts, voters.length)),
    ];
  }
  const namesOf = (some: readonly Host[]): string[] => some.map((host) => host.name);
  const hasSurvivor = voters.some(({ report }) => report !== undefined);
  const outage = {
    name,
    ...groupOf(
      hosts.filter((host) => isSilent(host) || host.role === "unstarted"),
      hosts,
    ),
    replicas: hasSurvivor ? [] : namesOf(hosts.filter(({ role }) => role === "replica")),
  };
  if (outOfSight.length >= needed) {
    return [diagnose("quorum-unknown", { ...outage, silent: namesOf(outOfSight) })];
  }
  const absent = voters.filter(({ report }) => report === undefined);
  return [
    diagnose("no-quorum", {
      ...{ ...outage, place, missing: needed - available.length, voters: voters.length },
      mayBeCutOff: absent.filter(({ absence }) => absence?.idle === undefined).length >= needed,
      emptied: namesOf(absent.filter(({ absence }) => absence?.idle?.state === "empty")),
      ...(absent.length === 0 && {
        recovering: namesOf(voters.filter(({ role }) => role === "recovering")),
      }),
    }),
  ];
}

/**
 * Returns a finding for each healthy learner, if promoting them all would let the cluster survive
 * more failures.
 */
function unpromoted(hosts: readonly Host[], voters: number): Finding[] {
  const learners = hosts.filter(
    ({ role, isVoter, report }) => role === "learner" && !isVoter && report?.faults.length === 0,
  );
  const toleranceOf = (count: number): number => count - quorumSize(count);
  if (toleranceOf(voters + learners.length) === toleranceOf(voters)) return [];
  return learners.map(({ name, id = "" }) => diagnose("learner-not-promoted", { name, id }));
}
