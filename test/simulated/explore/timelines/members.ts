/** What a running member does by itself when it meets peers, with or without an agent. */
import { ForkFilter } from "#integrity";
import { type Lineage, permitToDiscard } from "#lineage";
import { clusterToRejoin, planNewRegistration } from "#recovery";
import { emptyRaftMessage, MessageType } from "#wire";
import { ForkMonitor } from "../../../../src/cluster/member/core/repair/fork-monitor.ts";
import { urlsOf } from "../../../support/fixtures/fleet-reports.ts";
import { hostMoves } from "./agents.ts";
import { holds, isOneCluster, isPrefix } from "./log.ts";
import { isBeyondComparison, checkLeaving, checkStop, removedBy } from "./promises.ts";
import { isRunning, lists, quorumOf, type Sight } from "./raft.ts";
import { hostReports, idOf, lineageOn, peerReport, TOKEN } from "./reports.ts";
import { changed, emptied, type Holder, type Move } from "./world.ts";

/** The running members of its cluster that `host` dials, or is dialed by. */
export function peersOf({ hosts }: Sight, host: Holder): Holder[] {
  return hosts
    .filter(isRunning)
    .filter(
      (other) =>
        other.data.id !== host.data.id &&
        isOneCluster(host.data.log, other.data.log) &&
        (lists(host, other) || lists(other, host)),
    );
}

/** Whether the appends of `sender` reach the Raft node of `host` after their handshake. */
function takesEntries(host: Holder, sender: Holder): boolean {
  const [own, theirs] = [host, sender].map(lineageOn);
  if (own === undefined) return true;
  const ignore = (): void => undefined;
  const filter = new ForkFilter({
    showsRollback: () => false,
    id: 1n,
    own: () => ({ lineage: own, hasLeader: false }),
    send: ignore,
    nowMs: () => 0,
    electionTimeoutMs: 1,
    onFork: ignore,
  });
  const timeline = theirs && JSON.stringify({ lineage: theirs, hasLeader: true });
  filter.takes({
    ...emptyRaftMessage(),
    type: MessageType.HELLO_RESP,
    ...(timeline && { timeline }),
  });
  return filter.takes({ ...emptyRaftMessage(), type: MessageType.APP });
}

function monitorOn(sight: Sight, host: Holder, applied: Lineage): ForkMonitor {
  const isRemovedMember = (id: bigint): boolean => host.data.log.removed.includes(id.toString(16));
  const machine = { isRemovedMember, wasForcedOut: () => false, members: () => [] };
  return new ForkMonitor({
    name: host.name,
    state: {
      current: { alarmSet: { list: () => [] }, machine },
    },
    writes: { applied },
    raft: { isLeader: quorumOf(sight, host)?.[0] === host },
    settings: { electionTimeoutMs: 1 },
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
  });
}

function admits(monitor: ForkMonitor, caller: Holder): boolean {
  const lineage = JSON.stringify(lineageOn(caller));
  return monitor.admits({
    id: idOf(caller.data.id),
    peerUrls: [],
    incarnation: undefined,
    lineage,
  });
}

/** Whether the health report of a member without an agent shows a fork. */
export function reportsFork(sight: Sight, host: Holder): boolean {
  const own = lineageOn(host);
  if (host.data.isQuarantined || own === undefined) return host.data.isQuarantined === true;
  const monitor = monitorOn(sight, host, own);
  for (const peer of peersOf(sight, host))
    if (admits(monitor, peer) && !takesEntries(host, peer))
      monitor.met(idOf(peer.data.id), lineageOn(peer)!);
  return monitor.finding(() => hostReports(sight, host)) !== undefined;
}

export function memberMoves(sight: Sight, host: Holder): Move[] {
  return [
    ...peersOf(sight, host).flatMap((peer) => meet(sight, host, peer)),
    ...rejoin(sight, host),
  ];
}

function meet(sight: Sight, host: Holder, peer: Holder): Move[] {
  const { name, data } = host;
  const theirs = peer.data.log;
  if (theirs.removed.includes(data.id) && lists(host, peer)) {
    const lineage = lineageOn(peer);
    if (lineage !== undefined && !admits(monitorOn(sight, peer, lineage), host)) return [];
    if (!host.hasAgent && hostMoves(sight, host).length > 0) return [];
    if (!host.hasAgent && theirs.seats.some((seat) => seat.host === name))
      return [register(sight, host, peer)];
    const next = removedBy(host, [peer]);
    const text = `${peer.name} tells ${name} that it was removed`;
    // Without the gate, the agent moves the data aside at once.
    if (host.hasAgent && !host.hasGate)
      return [{ text, hosts: [emptied(host)], breach: checkLeaving(host, [peer], "removed") }];
    return [{ text, hosts: [next], breach: checkStop(sight, host, next) }];
  }
  if (quorumOf(sight, peer)?.[0] !== peer || !lists(peer, host)) return [];
  if (data.isQuarantined) return replacement(host, peer);
  if (data.log === theirs) return [];
  const text = `${peer.name} sends entries to ${name}`;
  if (isPrefix(data.log, theirs))
    return takesEntries(host, peer)
      ? []
      : [{ text, hosts: [], breach: "a host that only lagged is stopped" }];
  const areForked = !holds(data.log, theirs) && !holds(theirs, data.log);
  if (areForked && takesEntries(host, peer) && !isBeyondComparison(host, peer))
    return [{ text, hosts: [], breach: "forked peers exchange entries" }];
  if (quorumOf(sight, host) !== undefined) return [];
  return [
    {
      text: `${name} finds that its log diverges from that of ${peer.name}`,
      hosts: [changed(host, { isQuarantined: true })],
    },
  ];
}

/** A removed member finds another one listed at its address. */
function register(sight: Sight, host: Holder, peer: Holder): Move {
  const self = {
    ...peerReport(sight, host),
    peerUrls: urlsOf(host.name),
    lineage: lineageOn(host),
  };
  const plan = planNewRegistration(self, [peerReport(sight, peer)], 0);
  const breach = plan ? checkLeaving(host, [peer], "added again") : "a host that is listed exits";
  return { text: `${host.name} finds itself added again`, hosts: [emptied(host)], breach };
}

/** A quarantined member asks to be replaced. */
function replacement(host: Holder, leader: Holder): Move[] {
  const own = lineageOn(host);
  if (own === undefined || permitToDiscard(own, lineageOn(leader), "allow") === undefined)
    return [];
  const breach = checkLeaving(host, [leader], "diverged");
  return [{ text: `${leader.name} replaces ${host.name}`, hosts: [emptied(host)], breach }];
}

function rejoin(sight: Sight, host: Holder): Move[] {
  const { log } = host.data;
  if (log.writes !== 0) return [];
  const foreign = sight.hosts.filter(isRunning).filter(({ data }) => !isOneCluster(log, data.log));
  const self = {
    ...peerReport(sight, host),
    tokenId: TOKEN,
    peerUrls: urlsOf(host.name),
    memberCount: log.seats.length,
  };
  const found = clusterToRejoin(
    self,
    foreign.map((one) => peerReport(sight, one)),
  );
  if (!found?.members.some(({ name }) => name === host.name)) return [];
  return [
    { text: `${host.name} has no data, and rejoins ${found.incarnation}`, hosts: [emptied(host)] },
  ];
}
