/** Raft and the leader's work, in atomic steps. The explorer of Raft checks that part itself. */
import { quorumSize } from "#quorum";
import { append, isPrefix, type Log, type Seat, writeTo } from "./log.ts";
import {
  type Bounds,
  changed,
  hasData,
  type Holder,
  type Host,
  type Move,
  names,
  nextBit,
  started,
  type World,
} from "./world.ts";

/** A leader, and then the members that follow it. */
export type Quorum = readonly [Holder, ...Holder[]];

/** Hosts that reach each other. The rest have crashed or are cut off. */
export interface Sight {
  readonly hosts: readonly Host[];
  readonly quorums: readonly Quorum[];
}

const VOTERS = 3;
const HOUSEKEEPING_ENTRIES = 10;

export function isRunning(host: Host): host is Holder {
  return host.data?.state === "running";
}

export function sightOf(hosts: readonly Host[]): Sight {
  let free = hosts.filter(isRunning).filter(({ data }) => !data.isQuarantined);
  const quorums: Quorum[] = [];
  const rank = (host: Holder): number => 2 * host.data.log.index + Number(lists(host, host));
  for (const leader of free.toSorted((a, b) => rank(b) - rank(a))) {
    const { log } = leader.data;
    const holderOf = ({ id, host }: Seat): Holder[] => {
      if (id === leader.data.id) return free.includes(leader) ? [leader] : [];
      const able = free.filter(({ data }) => data.id === id && isPrefix(data.log, log));
      return [...able.filter(({ name }) => name === host), ...able].slice(0, 1);
    };
    const seats = log.seats.filter(({ isLearner }) => !isLearner);
    const voters = seats.flatMap(holderOf);
    if (!voters.includes(leader) || voters.length < quorumSize(seats.length)) continue;
    const members = log.seats.flatMap(holderOf);
    quorums.push([leader, ...members.filter((one) => one !== leader)]);
    free = free.filter((one) => !members.includes(one));
  }
  return { hosts, quorums };
}

export function quorumOf({ quorums }: Sight, { name }: Host): Quorum | undefined {
  return quorums.find((quorum) => quorum.some((one) => one.name === name));
}

/** Whether the member list of `host` has the member of `other`, at that host's address. */
export function lists(host: Holder, other: Holder): boolean {
  return host.data.log.seats.some((seat) => seat.id === other.data.id && seat.host === other.name);
}

/** The members after one more entry. The leader also lists each where it runs now. */
export function commit(quorum: Quorum, changes: Partial<Log>): Holder[] {
  const { log: last, isInOffice } = quorum[0].data;
  // Only between two writes does it matter whether the term goes on.
  const isWrite = changes.entry?.kind === "write";
  const seats = (changes.seats ?? last.seats).map((seat) => ({
    ...seat,
    host: quorum.find(({ data }) => data.id === seat.id)?.name ?? seat.host,
  }));
  const log = append(last, {
    ...changes,
    seats,
    term: last.term + (isInOffice && isWrite ? 0 : 1),
  });
  return quorum.map((host, at) => changed(host, { log, isInOffice: isWrite && at === 0 }));
}

export function catchUp([leader, ...followers]: Quorum): Move[] {
  const { log } = leader.data;
  const hosts = followers
    .filter(({ data }) => data.log !== log)
    .map((one) => changed(one, { log }));
  return hosts.length === 0
    ? []
    : [{ text: `${names(hosts)} catch up with ${leader.name}`, hosts }];
}

/** The leader lists a member where it runs, unless it also runs at its listed address. */
export function addressUpdate({ hosts }: Sight, quorum: Quorum): Move[] {
  const listed = hosts.filter(isRunning).filter((host) => lists(quorum[0], host));
  const moved = quorum.filter((one) => listed.every(({ data }) => data.id !== one.data.id));
  return moved.length === 0
    ? []
    : [{ text: `${names(moved)} get listed at their addresses`, hosts: commit(quorum, {}) }];
}

export function* leaderMoves(
  world: World,
  quorum: Quorum,
  bounds: Bounds,
  hasHousekeeping = false,
): Generator<Move> {
  const { used } = world;
  const { log, upgradedAt } = quorum[0].data;
  const who = names(quorum);
  if (quorum.some(({ data }) => data.service === "waits")) return;
  if (used.writes < bounds.writes) {
    const hosts = commit(quorum, writeTo(log, nextBit(world, "writes")));
    yield { text: `${who} acknowledge a write`, hosts, uses: "writes" };
  }
  if (used.uploads < bounds.uploads && !world.backups.some((one) => isPrefix(log, one))) {
    const backups = [...world.backups.filter((one) => !isPrefix(one, log)), log];
    yield { text: `${who} back up`, hosts: [], backups, uses: "uploads" };
  }
  if (used.changes >= bounds.changes) return;
  if (hasHousekeeping) {
    const idle = commit(quorum, { index: log.index + HOUSEKEEPING_ENTRIES });
    yield { text: `${who} commit entries that are no writes`, hosts: idle, uses: "changes" };
    return;
  }
  const lost = log.seats.find(({ id }) => !quorum.some(({ data }) => data.id === id));
  const kept = log.seats.filter((seat) => seat !== lost);
  const spare = world.hosts.find(
    (one) => !hasData(one) && kept.every(({ host }) => host !== one.name),
  );
  if (spare === undefined || (lost === undefined && kept.length >= VOTERS)) return;
  const seat = { id: `1${used.changes}`, host: spare.name, isLearner: lost?.isLearner ?? false };
  const removed = lost === undefined ? log.removed : [...log.removed, lost.id];
  const members = commit(quorum, { seats: [...kept, seat], removed });
  const grown = members[0]!.data.log;
  // The new member gets the leader's store, and with it the leader's lineage.
  yield {
    text: `${who} ${lost === undefined ? "add" : `replace ${lost.host} with`} ${spare.name}`,
    hosts: [...members, started(spare, grown, seat.id, upgradedAt)],
    uses: "changes",
  };
}
