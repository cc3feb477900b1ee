/** What an operator can run, wisely or not. The shipped checks decide whether it is refused. */
import { EMPTY_LINEAGE, permitByConsent } from "#lineage";
import { checkDisaster, choiceOf, type ClusterRef, type DisasterPlan } from "#recovery";
import { permitToRestore } from "../../../../src/cluster/backup/restore/restore-permit.ts";
import { chooseTimeline } from "../../../../src/cluster/backup/timelines/succession.ts";
import {
  readRecord,
  recordAfterDisaster,
  replacing,
} from "../../../../src/cluster/fleet/record.ts";
import { urlsOf } from "../../../support/fixtures/fleet-reports.ts";
import { append, firstOwnEntry, covers, lineageOf, type Log, REVISION_BUMP } from "./log.ts";
import { peersOf } from "./members.ts";
import { areSeparate, isBeyondComparison } from "./promises.ts";
import { commit, isRunning, quorumOf, type Sight, sightOf } from "./raft.ts";
import { backupOf, hostReports, lineageOn, otherHosts, peerReport, responds } from "./reports.ts";
import { startOf } from "./start.ts";
import {
  CLIENT_WRITES,
  hasData,
  type Holder,
  type Host,
  type Move,
  names,
  nextBit,
  started,
  type World,
} from "./world.ts";

/**
 * The truth after an operator was shown `losers`, and chose `log`. Of the sides in `awaited`, the
 * operator saw no writes.
 */
function chosen(
  world: World,
  log: Log,
  losers: readonly Log[],
  awaited: readonly ClusterRef[] = [],
): Partial<Log> {
  const others = [...losers.map(({ cluster }) => cluster), ...awaited]
    .map(({ incarnation }) => incarnation!)
    .filter((incarnation) => incarnation !== log.cluster.incarnation);
  return {
    writes: log.writes | nextBit(world, "mishaps"),
    discarded:
      losers.reduce((bits, one) => bits | one.writes | one.discarded, log.discarded) & ~log.writes,
    replaced: [...new Set([...log.replaced, ...others])],
  };
}

function aloneIn(id: string, { name }: Host): Partial<Log> {
  return {
    cluster: { id, incarnation: id },
    seats: [{ id, host: name, isLearner: false }],
    removed: [],
  };
}

function recovered(
  world: World,
  host: Holder,
  truth: Partial<Log>,
  plan: Pick<DisasterPlan, "shown"> & Partial<DisasterPlan>,
): Log {
  const { log, id: memberId } = host.data;
  const id = `d${world.used.mishaps}`;
  const recovery = { ...plan, incarnation: id, at: "", memberId, zones: [] };
  return append(log, {
    ...truth,
    ...aloneIn(id, host),
    ...(plan.isCopy ? { family: id } : { replaced: [...truth.replaced!, log.cluster.incarnation] }),
    entry: { kind: "new-incarnation", waived: permitByConsent(lineageOn(host), plan.shown).waived },
    term: log.term + 1,
    revision: log.revision + REVISION_BUMP,
    record: readRecord(recordAfterDisaster(JSON.stringify(log.record), log.cluster, recovery), id),
  });
}

/** `holdfast disaster recover --yes` on a stopped member. It compares only the backups. */
export function recoverStopped(world: World, host: Holder): Move[] {
  const { log } = host.data;
  if (log.seats.length === 1) return [];
  const newer = world.backups.filter((one) => !covers(log, one));
  const shown = newer.map((one) => lineageOf(one));
  const next = recovered(world, host, chosen(world, log, newer), { shown });
  const text = `${host.name} is stopped, and recovered offline`;
  return [{ text, hosts: [started(host, next, next.cluster.id)] }];
}

/** The operator puts back the data that a recovery has kept. */
export function undoRecovery(host: Holder): Move[] {
  const start = firstOwnEntry(host.data.log);
  const seat = start?.parent?.seats.find((one) => one.host === host.name);
  if (seat === undefined || start?.restoredAs === start?.cluster.id) return [];
  if (start!.seats[0]!.host !== host.name) return [];
  const text = `the recovery of ${host.name} is undone`;
  return [{ text, hosts: [started(host, start!.parent!, seat.id)] }];
}

/** `holdfast disaster` on a running host. The operator was shown whatever its text names. */
export function disaster(world: World, sight: Sight, host: Holder): Move[] {
  const { log, upgradedAt } = host.data;
  if (!responds(host)) return [];
  const quorum = quorumOf(sight, host);
  const isGated = host.hasGate;
  // The command waits until a follower has caught up.
  if (quorum !== undefined && (!isGated || quorum[0].data.log !== log)) return [];
  const reports = hostReports(sight, host);
  const backups = isGated ? world.backups.map(backupOf) : [];
  const { plan, text } = checkDisaster(reports, 0, backups);
  if (plan === undefined) return [];
  const others = otherHosts(sight, host).filter(hasData);
  const named = others
    .filter(({ name }) => new RegExp(`^  ${name}\\b`, "m").test(text))
    .map(({ data }) => data.log);
  const shown = [
    ...named,
    ...backups.filter(({ name }) => text.includes(`backups in ${name} `)).map((one) => one.log),
  ];
  const told = [
    ...(text.includes(" waits for the side of ") ? [host.data.wait!.cluster] : []),
    ...(text.includes(" replaced the side of ") ? [host.data.replacedBy!] : []),
  ];
  const awaited = plan.isCopy ? [] : told;
  const incarnations = [
    ...log.shown,
    ...[...named.map(({ cluster }) => cluster), ...awaited].map(({ incarnation }) => incarnation),
  ];
  const truth = { ...chosen(world, log, shown, awaited), shown: [...new Set(incarnations)] };
  if (plan.kind === "keep") {
    const { waived, replaces } = choiceOf(reports[0], plan);
    const record = replacing(log.record, replaces);
    const hosts = commit(quorum!, { ...truth, record, entry: { kind: "choice", waived } });
    return [{ text: `disaster on ${host.name} keeps its cluster`, hosts }];
  }
  const next = recovered(world, host, truth, plan);
  const isMissed = (one: Log): boolean => one.family === next.family && !covers(next, one);
  let breach: string | undefined;
  if (world.backups.some(isMissed)) breach = "disaster is silent about newer backups";
  const unnamed = sight.hosts
    .filter(isRunning)
    .filter(
      (one) => one !== host && !others.includes(one) && !text.includes(urlsOf(one.name).join()),
    );
  if (
    [...others, ...unnamed].some(
      (one) => isMissed(one.data.log) && !areSeparate(host, one) && !isBeyondComparison(host, one),
    )
  )
    breach = "disaster is silent about a host's writes";
  const what = plan.isCopy ? "makes a separate cluster" : "recovers";
  return [
    {
      text: `disaster on ${host.name} ${what}`,
      hosts: [started(host, next, next.cluster.id, upgradedAt)],
      breach,
    },
  ];
}

/** Restores on a new disk: unattended, and of each backup that an operator could name. */
export function restores(world: World, host: Host, more: readonly Host[] = []): Move[] {
  const all = world.backups.map(backupOf);
  const restore = (log: Log, isNamed: boolean): Move => {
    const { permit, leftOut } = permitToRestore(lineageOf(log), all, isNamed);
    const shown = all.filter(({ name }) => isNamed && leftOut.some((one) => one.name === name));
    const id = `e${world.used.mishaps}`;
    const added = more.map(({ name }) => ({ id: id + name, host: name, isLearner: false }));
    const next = append(log, {
      ...chosen(
        world,
        log,
        shown.map((one) => one.log),
      ),
      ...aloneIn(id, host),
      ...{
        seats: [{ id, host: host.name, isLearner: false }, ...added],
        index: 1,
        term: 1,
        revision: log.revision + REVISION_BUMP,
        replaced: [],
        shown: [],
        restoredAs: id,
      },
      entry: { kind: "new-incarnation", waived: permit.waived },
      record: readRecord(undefined, id),
    });
    const isLost = (one: Log): boolean =>
      (one.writes & ~next.writes & ~next.discarded & CLIENT_WRITES) !== 0;
    return {
      text: `${names([host, ...more])} restores revision ${log.revision} ${isNamed ? "by name" : "unattended"}`,
      hosts: [started(host, next, id), ...more.map((one) => started(one, next, id + one.name))],
      breach: world.backups.some(isLost) ? "a write is lost (restore)" : undefined,
    };
  };
  const newest = chooseTimeline(all).chosen;
  return all.map((one) => restore(one.log, one !== newest));
}

export function forceNewCluster({ hosts }: Sight, host: Holder): Move[] {
  const { log, id, upgradedAt } = host.data;
  const sight = sightOf(hosts.filter((one) => one !== host));
  const peers = peersOf(sight, host);
  const own = lineageOn(host) ?? {
    ...EMPTY_LINEAGE,
    unnamedUpTo: log.index,
    revision: log.revision,
  };
  const reports = peers.map((peer) => peerReport(sight, peer));
  if (startOf(host, { isForced: true, lineage: own, reports }).kind === "exit") return [];
  const next = append(log, {
    seats: [{ id, host: host.name, isLearner: false }],
    replaced: [...new Set([...log.replaced, log.cluster.incarnation])],
    removed: [...log.removed, ...log.seats.map((seat) => seat.id).filter((one) => one !== id)],
  });
  const isSilent = peers.some(
    (peer) => !covers(log, peer.data.log) && !isBeyondComparison(host, peer),
  );
  return [
    {
      text: `${host.name} starts with --force-new-cluster`,
      hosts: [started(host, next, id, upgradedAt)],
      breach: isSilent ? "--force-new-cluster ignores a running member's writes" : undefined,
    },
  ];
}
