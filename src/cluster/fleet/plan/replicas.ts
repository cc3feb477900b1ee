/**
 * The planner's rules for voter zones, and for the non-voting replicas that run on hosts outside
 * those zones. Pure.
 */
import { ctlLine, sharesUrl } from "#base";
import { REPLICAS_MAX } from "#quorum";
import { namesOf } from "#recovery";
import { mayVoteIn } from "../record.ts";
import { blocked, invite, type FleetPlan, step } from "./step.ts";
import {
  type FleetView,
  isDead,
  isPlaceOf,
  isServing,
  type FleetMemberView,
  replicasOf,
  votersOf,
} from "./view.ts";

export function zonesText(zones: readonly string[]): string {
  return zones.map((zone) => zone || '""').join(",");
}

/** Why the members cannot have voter zones; undefined if they can. */
export function outdatedReleaseRefusal({ outdated }: FleetView): string | undefined {
  if (outdated.length === 0) return undefined;
  return `${namesOf(outdated)} is not known to support voter zones; run Holdfast on it first`;
}

/** Initializes the voter zones from a host's --voter-zones, unless a voter would have to move. */
export function seedVoterZones(view: FleetView): FleetPlan | undefined {
  if (view.record.voterZones !== undefined || view.outdated.length > 0) return undefined;
  const holdsAllVoters = (zones: readonly string[]): boolean =>
    zones.length > 0 && votersOf(view).every(({ zone }) => zones.includes(zone));
  const voterZones = view.hosts.map((host) => host.voterZones ?? []).find(holdsAllVoters);
  if (voterZones === undefined) return undefined;
  return step(`set the voter zones to ${zonesText(voterZones)}`, undefined, { voterZones });
}

/** The learners that are receiving their first copy of the store. */
function joiningOf({ members, hosts }: FleetView): FleetMemberView[] {
  return members.filter(({ isNew, isLearner, peerUrls, agent }) => {
    if (isNew) return hosts.some((host) => sharesUrl(host.peerUrls, peerUrls));
    return isLearner && agent?.member?.isServing === false && agent.member.lagMs === undefined;
  });
}

/** Adds replicas one at a time, because each needs a copy of the store from the leader. */
export function addReplica(view: FleetView): FleetPlan | undefined {
  if (joiningOf(view).length > 0 || replicasOf(view).length >= REPLICAS_MAX) return undefined;
  const { outsiders, record } = view;
  const host = outsiders.find(({ id }) => id !== record.failedHost) ?? outsiders[0];
  return host && invite(host, "replica");
}

/** Blocks the plan while a responding host outside the voter zones is about to become a replica. */
export function awaitReplicas(view: FleetView): FleetPlan | undefined {
  const { record, members, hosts } = view;
  const isBelowLimit = replicasOf(view).length < REPLICAS_MAX;
  const leaving = hosts.filter(
    (host) =>
      isBelowLimit &&
      host.hasData &&
      !mayVoteIn(host.zone, record) &&
      !record.drained.includes(host.id) &&
      !members.some((member) => isPlaceOf(member, host)),
  );
  const joining = joiningOf(view).filter(
    (one) => one.isOutside && one.hostId !== record.failedHost,
  );
  return awaitAll([...leaving, ...joining]);
}

/**
 * Blocks the plan until the replicas serve clients. Unlike `awaitReplicas`, it also waits for
 * replicas whose hosts do not respond, as when copying the store saturates their network link.
 */
export function awaitServingReplicas(view: FleetView): FleetPlan | undefined {
  const isAwaited = (one: FleetMemberView): boolean =>
    one.isOutside && !isServing(one) && !isDead(one, view) && one.hostId !== view.record.failedHost;
  return awaitAll(replicasOf(view).filter(isAwaited));
}

function awaitAll(awaited: readonly { readonly name: string }[]): FleetPlan | undefined {
  if (awaited.length === 0) return undefined;
  return blocked(
    "catching-up",
    `${namesOf(awaited)} does not serve as a replica yet; if it cannot catch up, drain it`,
  );
}

/**
 * Returns a plan that only gives the reason, if --voter-zones is not in effect or if no member can
 * be added for a host that has none.
 */
export function explainZones(view: FleetView): FleetPlan | undefined {
  const { record, hosts, outsiders } = view;
  if (record.voterZones === undefined) {
    const host = hosts.find(({ voterZones = [] }) => voterZones.length > 0);
    if (host === undefined) return undefined;
    const zones = (host.voterZones ?? []).join();
    const cause =
      outdatedReleaseRefusal(view) ??
      `it would move voters; to do that, run "${ctlLine("fleet voter-zones", [zones])}"`;
    return blocked("voter-zones", `--voter-zones of ${host.name} is not in effect: ${cause}`);
  }
  if (outsiders.length === 0 || replicasOf(view).length < REPLICAS_MAX) return undefined;
  const text =
    `a fleet has at most ${REPLICAS_MAX} replicas, so ${namesOf(outsiders)} ` +
    "cannot run one; drain a host";
  return blocked("voter-zones", text);
}

/** Notes on unhealthy replicas, to append to the text of a converged plan. */
export function replicaNotes(replicas: readonly FleetMemberView[]): string {
  const behind = replicas.filter(({ isActive, isCaughtUp }) => isActive && !isCaughtUp);
  const down = replicas.filter(({ isActive }) => !isActive);
  const progress = `; ${namesOf(behind)} is catching up`;
  const remedy = `check or drain ${namesOf(down)}`;
  const advice = `; the fleet does not replace a replica that is down, so ${remedy}`;
  return (behind.length > 0 ? progress : "") + (down.length > 0 ? advice : "");
}
