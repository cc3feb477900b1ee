/** Computes the facts about a fleet that an agent adds to its health reports. Pure. */
import type { AgentState } from "#assessment";
import type { KnownStandby } from "#exchange";
import type { ObserverInput } from "./observer.ts";
import { cutOffFrom } from "./plan/links.ts";
import { improvesSpread } from "./plan/zones.ts";
import { missingStandbys } from "./plan/standbys.ts";
import { type FleetView, isPlaceOf, learnersOf, votersOf } from "./plan/view.ts";

export function agentStateOf(
  [self, ...others]: ObserverInput["hosts"],
  view: FleetView | undefined,
): AgentState {
  const state = self.isOpening === true ? "starting" : self.hasData ? "stopped" : "empty";
  return {
    reaches: others.map(({ name }) => name),
    idle: self.member === undefined ? { state, note: self.note } : undefined,
    voterZones: view?.record.voterZones ?? [],
    standbys: view === undefined ? [] : successorsIn(view),
    restarting: view?.record.restart?.current?.name,
    joining: view && joiningIn(view),
    drained: view && drainedIn(view),
    isSpreading: view && isSpreading(view),
    mayMoveLeader: view !== undefined && mayMoveLeader(view),
  };
}

function mayMoveLeader(view: FleetView): boolean {
  const { restart, size } = view.record;
  const voters = votersOf(view);
  return (
    restart?.state === "running" ||
    (size > 0 && voters.length > size) ||
    voters.some(({ isDrained, isOutside }) => isDrained || isOutside)
  );
}

function joiningIn({ members, hosts }: FleetView): string[] {
  return members
    .filter((one) =>
      one.isNew
        ? hosts.some((host) => isPlaceOf(one, host))
        : one.isLearner && !one.isReplica && one.isActive && !one.isCaughtUp,
    )
    .map(({ id }) => id);
}

function drainedIn({ members, hosts, record }: FleetView): string[] {
  return hosts
    .filter(
      (host) => record.drained.includes(host.id) && !members.some((one) => isPlaceOf(one, host)),
    )
    .map(({ name }) => name);
}

function isSpreading(view: FleetView): boolean {
  const [voters, ready] = [votersOf(view), successorsIn(view)];
  const { size } = view.record;
  if (size > 0 && voters.length > size) return true;
  return [...learnersOf(view), ...view.standbys].some(
    ({ name, zone }) => ready.includes(name) && improvesSpread(zone, voters),
  );
}

function successorsIn(view: FleetView): string[] {
  const linked = view.standbys.filter((host) => cutOffFrom(host, votersOf(view)).length === 0);
  const learners = learnersOf(view).filter(({ isNew, isActive }) => isNew || isActive);
  return [...learners, ...linked].map(({ name }) => name);
}

/**
 * Lists the hosts that run no member, including missing standbys, so that health checks can cover
 * them.
 */
export function knownStandbys(view: FleetView): KnownStandby[] {
  return [
    ...view.free.map(({ name, zone, peerUrls }) => ({ name, zone: zone || undefined, peerUrls })),
    ...missingStandbys(view).map(({ name, zone, peerUrls, seat }) => {
      return { name, zone, peerUrls, wasVoter: seat !== undefined };
    }),
  ];
}
