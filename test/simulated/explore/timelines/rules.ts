/**
 * The rules of docs/operating/recovery.md as properties, checked by the truth in the logs. It
 * also has the moves by which a side comes to serve or to wait, which stand for passing time.
 */
import { isDeepStrictEqual } from "node:util";
import { dataStep, type Wait } from "#recovery";
import { settled } from "../../../../src/cluster/fleet/record.ts";
import { urlsOf } from "../../../support/fixtures/fleet-reports.ts";
import { firstOwnEntry, covers, isOneCluster, isPrefix, type Log } from "./log.ts";
import { commit, type Quorum, quorumOf, type Sight } from "./raft.ts";
import { hostReports, responds } from "./reports.ts";
import {
  CLIENT_WRITES,
  type Data,
  hasData,
  type Holder,
  type Move,
  names,
  type World,
} from "./world.ts";
import { areSplit } from "./writers.ts";

function withService(hosts: readonly Holder[], service: Data["service"], wait?: Wait): Holder[] {
  return hosts.map((host) => ({ ...host, data: { ...host.data, service, wait } }));
}

function serviceOf(side: Quorum): Data["service"] {
  const has = (service: Data["service"]) => side.some(({ data }) => data.service === service);
  return has("serves") ? "serves" : has("waits") ? "waits" : undefined;
}

/** Whether an operator who was shown a host of `loser` chose `winner`. */
function wasChosen(winner: Log, loser: Log): boolean {
  if (!isOneCluster(winner, loser)) return winner.shown.includes(loser.cluster.incarnation);
  return (winner.discarded & loser.writes & ~winner.writes) !== 0;
}

function descends(log: Log | undefined, ancestor: Log): boolean {
  return log !== undefined && (log === ancestor || descends(log.parent, ancestor));
}

/** The first restore or recovery in `log` that `other` does not have. */
function departureOf(log: Log | undefined, other: Log): Log | undefined {
  const start = firstOwnEntry(log);
  if (start === undefined || descends(other, start)) return undefined;
  return departureOf(start.parent, other) ?? start;
}

/**
 * 1 for a restore or recovery that has accepted writes, -1 for one that has not, -2 for a cluster
 * that never had a write, and else 0. If `bothServe`, a restore with writes has only -0.5.
 */
function claimOf(log: Log, other: Log, bothServe: boolean): number {
  const start = departureOf(log, other);
  if (start === undefined) return log.writes === 0 ? -2 : 0;
  if ((log.writes & ~start.writes & CLIENT_WRITES) === 0) return -1;
  return bothServe && log.record.formerUrls === undefined ? -0.5 : 1;
}

function rivalsOf({ quorums }: Sight, side: Quorum): Quorum[] {
  return quorums.filter(
    (other) => other !== side && other[0].data.log.family === side[0].data.log.family,
  );
}

/** The rule that is broken if `side` is fenced or replaced now. */
export function checkGivingWay(sight: Sight, side: Quorum): string | undefined {
  const { log } = side[0].data;
  const own = serviceOf(side);
  if (sight.hosts.some(({ hasGate }) => !hasGate)) return undefined;
  if (own === "waits" || sight.hosts.some((one) => hasData(one) && wasChosen(one.data.log, log)))
    return undefined;
  const rivals = rivalsOf(sight, side).filter(([{ data }]) => !wasChosen(log, data.log));
  if (rivals.length < rivalsOf(sight, side).length && rivals.length === 0)
    return "the side that an operator chose gives way";
  const serving = rivals.filter((other) => serviceOf(other) === "serves");
  if (own === "serves" && serving.length === 0)
    return "a side that serves is stopped by one that started later";
  if (own === undefined && serving.length > 0) return undefined;
  const equals = rivals.filter((other) => serviceOf(other) === own);
  if (equals.length === 0) return "a side gives way to one that does not serve";
  const isAhead = ([{ data }]: Quorum): boolean =>
    claimOf(log, data.log, own === "serves") > claimOf(data.log, log, own === "serves");
  return equals.every(isAhead) ? "of two equal sides, the wrong one gives way" : undefined;
}

/** A side stops waiting only after a choice, or on a report of the side that it waits for. */
function checkRelease({ hosts }: Sight, side: Quorum): string | undefined {
  const { log } = side[0].data;
  const isSilent = ({ voterUrls, cluster }: Wait): boolean =>
    !log.shown.includes(cluster.incarnation) &&
    !hosts.some(({ name }) => voterUrls.includes(urlsOf(name)[0]));
  const isAlone = side.every(({ data }) => data.wait !== undefined && isSilent(data.wait));
  return isAlone ? "silence ends a wait" : undefined;
}

/** A side is fenced, is released, or has served for long enough to be the incumbent. */
export function serviceMoves(sight: Sight): Move[] {
  return sight.quorums.flatMap((side): Move[] => {
    const [leader] = side;
    const who = names(side);
    const { kind, wait } = dataStep(hostReports(sight, leader));
    const move = (text: string, service: Data["service"], breach?: string): Move[] =>
      side.every(({ data }) => data.service === service && isDeepStrictEqual(data.wait, wait))
        ? []
        : [{ text: `${who} ${text}`, hosts: withService(side, service, wait), breach }];
    if (kind === "fence") return move("are fenced", "waits", checkGivingWay(sight, side));
    if (kind !== "run") return [];
    const rivals = rivalsOf(sight, side).filter((other) => areSplit(side, other));
    const isLate =
      serviceOf(side) !== "serves" &&
      rivals.some(
        (one) => serviceOf(one) === "serves" && !wasChosen(leader.data.log, one[0].data.log),
      );
    const breach = isLate ? "a side starts to serve beside one that serves" : undefined;
    if (serviceOf(side) === "waits")
      return move("are released", undefined, breach ?? checkRelease(sight, side));
    return move("serve", "serves", breach);
  });
}

/** The leader's agent completes an offline recovery, as its plan does while it serves. */
export function settlingMoves(sight: Sight): Move[] {
  return sight.quorums.flatMap((side) => {
    const [leader] = side;
    const { log, service } = leader.data;
    if (!leader.hasAgent || log.record.unsettled === undefined || service === "waits") return [];
    const record = { ...log.record, ...settled(log.record.unsettled, false) };
    return [{ text: `${leader.name} completes its recovery`, hosts: commit(side, { record }) }];
  });
}

/** All hosts of one cluster restart, or go without a leader for a while. */
export function outageMoves({ hosts }: World): Move[] {
  const active = hosts.filter(hasData).filter(({ data }) => data.service === "serves");
  return [...Map.groupBy(active, ({ data }) => data.log.cluster.incarnation).values()].map(
    (side) => ({ text: `${names(side)} restart`, hosts: withService(side, undefined) }),
  );
}

/** Hosts that stay without a leader no longer count as serving. */
export function lapseMoves(sight: Sight): Move[] {
  const hosts = sight.hosts
    .filter(hasData)
    .filter((host) => host.data.service === "serves" && quorumOf(sight, host) === undefined);
  const text = `${names(hosts)} stay without a leader`;
  return hosts.length === 0 ? [] : [{ text, hosts: withService(hosts, undefined) }];
}

/** For hosts that reach each other, and have nothing left to do. */
export function checkRules(sight: Sight): string | undefined {
  for (const side of sight.quorums) {
    const isWriter = dataStep(hostReports(sight, side[0])).kind === "run";
    const isOverruled = rivalsOf(sight, side).some(
      (other) =>
        areSplit(side, other) &&
        wasChosen(other[0].data.log, side[0].data.log) &&
        !wasChosen(side[0].data.log, other[0].data.log),
    );
    if (isWriter && isOverruled) return "the side that an operator chose does not serve";
  }
  const holders = sight.hosts.filter(hasData);
  const isStale = ({ data: { log, replacedBy } }: Holder): boolean =>
    replacedBy !== undefined &&
    log.seats.length > 1 &&
    log.seats.every((seat) => sight.hosts.some((one) => one.name === seat.host && responds(one))) &&
    holders.every(
      ({ data }) => isPrefix(data.log, log) || (isPrefix(log, data.log) && covers(data.log, log)),
    );
  return holders.some(isStale) ? "a host stays replaced after its reason has gone" : undefined;
}

/** Whether a side is fenced must not depend on who leads it or the other side. */
export function checkLeaders(sight: Sight): string | undefined {
  if (sight.quorums.length < 2) return undefined;
  for (const side of sight.quorums) {
    const isSettled = ([leader, ...rest]: Quorum): boolean =>
      rest.every(({ data }) => data.log === leader.data.log);
    if (!sight.quorums.every(isSettled)) continue;
    const outcomes = new Set<boolean>();
    for (const changed of sight.quorums)
      for (const leader of changed) {
        const led: Quorum = [leader, ...changed.filter((one) => one !== leader)];
        const other = {
          ...sight,
          quorums: sight.quorums.map((one) => (one === changed ? led : one)),
        };
        const [own] = quorumOf(other, side[0])!;
        const [self, ...others] = hostReports(other, own);
        outcomes.add(dataStep([self, ...others]).kind === "run");
        // A host may know the other cluster only by a member that does not lead it.
        const isKnown = led.length > 1 && new Set(led.map(({ data }) => data.service)).size === 1;
        if (isKnown && !isOneCluster(own.data.log, leader.data.log))
          outcomes.add(
            dataStep([self, ...others.filter(({ name }) => name !== leader.name)]).kind === "run",
          );
      }
    if (outcomes.size > 1) return "the outcome depends on who leads";
  }
  return undefined;
}
