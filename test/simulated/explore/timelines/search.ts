/** Visits every world of a scope breadth-first, so that each breach comes with a shortest path. */
import { restartMoves, staleMoves } from "./agents.ts";
import { automaticMoves, type Breach, checkRest } from "./healing.ts";
import { cached } from "./log.ts";
import { MISHAPS, seenIn } from "./mishaps.ts";
import { checkReplaced } from "./promises.ts";
import { leaderMoves, type Sight, sightOf } from "./raft.ts";
import { checkLeaders, checkRules, outageMoves } from "./rules.ts";
import { firstWorld, type Scope } from "./scopes.ts";
import {
  after,
  type Bounds,
  changed,
  hasData,
  type Host,
  keyOf,
  keyOfHosts,
  type Move,
  names,
  replaced,
  subsetsOf,
  type World,
} from "./world.ts";
import { checkWriters } from "./writers.ts";

export interface Result {
  readonly states: number;
  /** The first of each kind. The search does not go on from a step that is a breach. */
  readonly breaches: readonly Breach[];
}

interface Visit {
  readonly world: World;
  readonly from?: { readonly visit: Visit; readonly step: string };
}

interface Meeting {
  readonly sight: Sight;
  readonly moves: readonly Move[];
  readonly isAtRest: boolean;
}

/** The cache of meetings is emptied at this size. */
const MEETINGS_MAX = 100_000;

function meetingOf(
  hosts: readonly Host[],
  { hasStaleReports, tracksService = false }: Scope,
): Meeting {
  const sight = sightOf(hosts);
  const automatic = [...automaticMoves(sight, tracksService)];
  const agents = hosts.filter(hasData).filter(({ hasAgent }) => hasAgent);
  const key = keyOfHosts(hosts);
  const moves = [
    ...automatic,
    ...agents.flatMap((host) => restartMoves(sight, host)),
    ...(hasStaleReports ? agents.flatMap((host) => staleMoves(sight, host)) : []),
  ].filter((move) => move.breach !== undefined || keyOfHosts(replaced(hosts, move.hosts)) !== key);
  const atRest = automatic.length === 0 ? [checkReplaced, checkWriters, checkRules] : [];
  const checks = [...atRest, ...(tracksService ? [checkLeaders] : [])];
  const breach = checks.map((check) => check(sight)).find((text) => text !== undefined);
  if (breach !== undefined) moves.push({ text: "nothing more happens", hosts: [], breach });
  return {
    sight,
    moves: moves.map((move) => seenIn(sight, move)),
    isAtRest: automatic.length === 0,
  };
}

/** After the last write, it makes no difference whether a term goes on. */
function normalized(world: World, bounds: Bounds): World {
  if (world.used.writes < bounds.writes) return world;
  const hosts = world.hosts.map((host) =>
    hasData(host) && host.data.isInOffice ? changed(host, {}) : host,
  );
  return { ...world, hosts };
}

function pathTo({ from }: Visit): string[] {
  return from === undefined ? [] : [...pathTo(from.visit), from.step];
}

export function exploreTimelines(scope: Scope, bounds: Bounds, hasGate = true): Result {
  const first = firstWorld(scope, hasGate);
  const visits = new Map<string, Visit>([[keyOf(first), { world: first }]]);
  const known = new Map<string, Meeting>();
  const breaches = new Map<string, Breach>();
  for (const visit of visits.values()) {
    const { world } = visit;
    const note = ({ text, path }: Breach): Breach =>
      cached(breaches, text, () => ({ text, path: [...pathTo(visit), ...path] }));
    if (known.size > MEETINGS_MAX) known.clear();
    const active = world.hosts.filter((host) => host.bootstrapExpect > 0 || hasData(host));
    const meetings = subsetsOf(active).map((hosts) =>
      cached(known, keyOfHosts(hosts), () => meetingOf(hosts, scope)),
    );
    const breach = hasGate && meetings.at(-1)?.isAtRest ? checkRest(world) : undefined;
    if (breach !== undefined) note(breach);
    const sights = meetings.map(({ sight }) => sight);
    const quorums = new Map(
      sights.flatMap((sight) => sight.quorums).map((one) => [names(one), one]),
    );
    const mishaps = world.used.mishaps < bounds.mishaps ? scope.mishaps : [];
    const moves = [
      ...meetings.flatMap((meeting) => meeting.moves),
      ...outageMoves(world),
      ...quorums
        .values()
        .flatMap((quorum) => leaderMoves(world, quorum, bounds, scope.hasHousekeeping)),
      ...mishaps
        .flatMap((name): Move[] => MISHAPS[name]({ first, world, sights }))
        .map((move): Move => ({ ...move, uses: "mishaps" })),
    ];
    for (const move of moves) {
      const next = normalized(after(world, move), bounds);
      if (move.breach !== undefined) note({ text: move.breach, path: [move.text] });
      else cached(visits, keyOf(next), () => ({ world: next, from: { visit, step: move.text } }));
    }
  }
  return { states: visits.size, breaches: [...breaches.values()] };
}

export function breachText({ text, path }: Breach): string {
  return [`breach: ${text}`, ...path.map((step, at) => `  ${at + 1}. ${step}`)].join("\n");
}
