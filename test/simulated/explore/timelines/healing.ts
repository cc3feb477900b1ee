/** Checks where the hosts come to rest, and that an operator can go on from there. */
import { forkFindings } from "#recovery";
import { hostMoves } from "./agents.ts";
import { disaster } from "./commands.ts";
import { covers, holds, isPrefix } from "./log.ts";
import { memberMoves, peersOf, reportsFork } from "./members.ts";
import { areSeparate, isBeyondComparison } from "./promises.ts";
import { addressUpdate, catchUp, isRunning, quorumOf, type Sight, sightOf } from "./raft.ts";
import { hostReports, responds } from "./reports.ts";
import { lapseMoves, serviceMoves, settlingMoves } from "./rules.ts";
import { after, hasData, type Holder, type Move, names, type World } from "./world.ts";

export interface Breach {
  readonly text: string;
  readonly path: readonly string[];
}

const STEPS_MAX = 50;

/** What happens without a client, an operator or a fault. */
export function* automaticMoves(sight: Sight, tracksService: boolean): Generator<Move, undefined> {
  for (const quorum of sight.quorums) yield* catchUp(quorum);
  for (const host of sight.hosts) {
    yield* hostMoves(sight, host);
    if (isRunning(host)) yield* memberMoves(sight, host);
  }
  if (tracksService) yield* serviceMoves(sight);
  yield* settlingMoves(sight);
}

/** Checks a world in which all hosts reach each other, and none has anything left to do. */
export function checkRest(world: World): Breach | undefined {
  return settle(world, { text: "all hosts meet", hosts: [] }, checkSettled);
}

function checkSettled(world: World): Breach | undefined {
  const sight = sightOf(world.hosts);
  const holders = world.hosts.filter(hasData).filter(responds);
  if (holders.some((a) => holders.some((b) => isBeyondComparison(a, b)))) return undefined;
  const hidden = holders.some(({ hasAgent }) => !hasAgent) ? checkWithoutAgents(sight) : undefined;
  if (hidden) return hidden;
  for (const kin of Map.groupBy(holders, ({ data }) => data.log.family).values()) {
    if (kin.some((a) => kin.some((b) => areSeparate(a, b)))) continue;
    const breach = checkReports(sight, kin) ?? checkRemedy(world, sight, kin);
    if (breach !== undefined) return breach;
  }
  return undefined;
}

function checkWithoutAgents(sight: Sight): Breach | undefined {
  for (const [leader] of sight.quorums) {
    const hidden = peersOf(sight, leader).find(
      (peer) =>
        !covers(leader.data.log, peer.data.log) &&
        !reportsFork(sight, leader) &&
        !reportsFork(sight, peer),
    );
    if (hidden)
      return { text: "a fork is not reported", path: [`${leader.name} meets ${hidden.name}`] };
  }
  return undefined;
}

function checkReports(sight: Sight, kin: readonly Holder[]): Breach | undefined {
  const leaders = kin.filter((host) => quorumOf(sight, host)?.[0] === host);
  for (const leader of leaders) {
    const { log } = leader.data;
    // An operator can also choose between a cluster and one that was created on its hosts.
    const rivals = sight.hosts
      .filter(hasData)
      .filter(
        ({ data }) =>
          log.replaced.includes(data.log.cluster.incarnation) ||
          data.log.replaced.includes(log.cluster.incarnation),
      );
    const isForked = [...kin, ...rivals.filter(({ data }) => data.log.family !== log.family)].some(
      ({ data }) => !covers(log, data.log),
    );
    const path = [`${leader.name} leads`];
    if (isForked !== forkFindings(hostReports(sight, leader)).length > 0)
      return {
        text: isForked ? "a fork is not reported" : "a fork is reported where there is none",
        path,
      };
    const idle = kin.filter((host) => !quorumOf(sight, host) && isPrefix(host.data.log, log));
    if (!isForked && idle.length > 0)
      return {
        text: "a host that only lagged is stopped",
        path: [...path, `${names(idle)} stay out`],
      };
  }
  return undefined;
}

function isWhole(sight: Sight, kin: readonly Holder[]): boolean {
  const quorums = new Set(kin.map((host) => quorumOf(sight, host)));
  return quorums.size === 1 && !quorums.has(undefined);
}

/** Each side must have a host that takes `holdfast disaster`, and that must end the matter. */
function checkRemedy(world: World, sight: Sight, kin: readonly Holder[]): Breach | undefined {
  if (isWhole(sight, kin)) return undefined;
  for (const side of Map.groupBy(kin, ({ data }) => data.log.writes).values()) {
    const { log } = side[0]!.data;
    const moves = side.flatMap((host) => disaster(world, sight, host));
    // Its advice is to mount the volume, or to run the command on the other side.
    if (side.every(({ data }) => data.state === "wal-only")) continue;
    const isBehind = kin.some((host) => !side.includes(host) && covers(host.data.log, log));
    // While all have the same writes and some serve them, there is nothing to choose.
    const isServed = side.length === kin.length && side.some((host) => quorumOf(sight, host));
    if (moves.length === 0 && !isBehind && !isServed)
      return { text: "disaster is refused on a whole side", path: [`${names(side)} refuse`] };
    for (const move of moves) {
      const breach = checkOutcome(world, move);
      if (breach !== undefined) return breach;
    }
  }
  return undefined;
}

function checkOutcome(before: World, command: Move): Breach | undefined {
  const kept = command.hosts[0]!.data!.log;
  return settle(before, { ...command, uses: "mishaps" }, ({ hosts }) => {
    const kin = hosts
      .filter(hasData)
      .filter(responds)
      .filter(({ data }) => data.log.family === kept.family);
    const isKept = kin.every(({ data }) => holds(data.log, kept));
    return isKept && isWhole(sightOf(hosts), kin)
      ? undefined
      : { text: "disaster leaves a host out", path: [] };
  });
}

/** Makes the move `first`, lets the hosts go on in one fixed order, and checks where they end. */
function settle(
  start: World,
  first: Move,
  check: (end: World) => Breach | undefined,
): Breach | undefined {
  const path: string[] = [];
  let world = start;
  for (let move: Move | undefined = first; move !== undefined;) {
    path.push(move.text);
    if (move.breach !== undefined) return { text: move.breach, path };
    if (path.length > STEPS_MAX) return { text: "the hosts never come to rest", path };
    world = after(world, move);
    const sight = sightOf(world.hosts);
    move =
      automaticMoves(sight, world.tracksService).next().value ??
      sight.quorums.flatMap((one) => addressUpdate(sight, one))[0] ??
      lapseMoves(sight)[0];
  }
  const breach = check(world);
  return breach && { ...breach, path: [...path, ...breach.path] };
}
