/** Joins the member list, the fleet record and the hosts' reports into the planner's input. */
import { compareKeys, sharesUrl } from "#base";
import { chooseSuccessor } from "#quorum";
import { type ClusterRef, isSameCluster, type MemberRow } from "#recovery";
import { type FleetRecord, hasVoterZones, mayVoteIn } from "../record.ts";
import { type HostReport, hostRunning } from "../report.ts";

/** What Raft knows about a member. Only the leader knows it first-hand. */
export interface ReplicationStatus {
  /** Whether the member has taken part in Raft within the last election timeout. */
  readonly isActive: boolean;
  readonly isCaughtUp: boolean;
  /** Whether the member is running, but is treated as inactive because its disk hangs. */
  readonly isHung?: boolean;
  /** How long the member has been inactive while the cluster had a leader. */
  readonly downMs: number;
}

export interface FleetMemberView extends MemberRow, ReplicationStatus {
  readonly isLeader: boolean;
  /** Undefined if no agent has ever reported this member. */
  readonly hostId: string | undefined;
  readonly zone: string;
  /** The report of the agent that currently runs this member. */
  readonly agent: HostReport | undefined;
  /** Whether the member's host is up but has lost its data, so the member cannot come back. */
  readonly isLost: boolean;
  readonly isDrained: boolean;
  /**
   * Whether this is a learner that has not published its name yet. A learner that has published its
   * name may still be waiting for its copy of the store.
   */
  readonly isNew: boolean;
  /** Whether the member's host is outside the voter zones. */
  readonly isOutside: boolean;
  /** Whether this is a permanent learner, which is neither promoted nor removed as surplus. */
  readonly isReplica: boolean;
  /** Why this learner must not be promoted. */
  readonly unfitness: string | undefined;
}

export interface FleetObservation {
  readonly cluster: ClusterRef;
  readonly leader: string | undefined;
  readonly record: FleetRecord;
  readonly members: readonly MemberRow[];
  /** All hosts that respond, this one included. */
  readonly hosts: readonly HostReport[];
  readonly progress: (id: string, agent: HostReport | undefined) => ReplicationStatus;
  /** A member's leader priority. Undefined on a host without a member. */
  readonly priorityOf?: ((id: string) => number) | undefined;
  /**
   * The IDs of the members with a TIME_TRAVEL alarm. A member raises it while it recovers from a
   * disk rollback.
   */
  readonly repairing: readonly string[];
  /** The members that are not known to support voter zones. */
  readonly outdated: readonly { readonly name: string }[];
  /** The index of the last entry in the Raft log. */
  readonly lastIndex: number;
  readonly deadAfterMs: number;
  readonly isSizeLimit?: boolean | undefined;
  /** How long the host has been a standby that responds, without a break. */
  readonly standbyMs: (host: HostReport) => number;
  /** How long this host has been waiting for the host that is restarting now. */
  readonly restartWaitedMs: number;
}

export interface FleetView extends Omit<FleetObservation, "progress"> {
  readonly members: readonly FleetMemberView[];
  /** The responding hosts of this cluster. */
  readonly hosts: readonly HostReport[];
  /** The hosts that have no member and are not drained, at most one for each host id. */
  readonly free: readonly HostReport[];
  /** The free hosts that could run a voter. */
  readonly standbys: readonly HostReport[];
  /** The free hosts outside the voter zones, which could run a replica. */
  readonly outsiders: readonly HostReport[];
  /** The free hosts that say that they could not run a member. */
  readonly unfit: readonly HostReport[];
}

export function viewOf(observation: FleetObservation): FleetView {
  const { cluster, record } = observation;
  const hosts = observation.hosts
    .filter((host) => isSameCluster(host.cluster, cluster))
    .sort((a, b) => compareKeys(a.id, b.id) || compareKeys(a.peerUrls.join(), b.peerUrls.join()));
  const rows = observation.members.map((row) => memberView(row, hosts, observation));
  // While the voters move to another site, treat unreachable learners as replicas, which the fleet
  // keeps when they are down. Otherwise a network partition would make the fleet remove the new
  // site's copies of the data.
  const isSwitching = rows.some(({ isLearner, isOutside }) => !isLearner && isOutside);
  const members = rows.map((row) => {
    const isKept = isSwitching && !row.isNew && !row.isActive;
    return { ...row, isReplica: row.isLearner && (row.isOutside || isKept) };
  });
  const isFree = (host: HostReport): boolean =>
    !host.hasData &&
    !record.drained.includes(host.id) &&
    !members.some((member) => isPlaceOf(member, host));
  const free = hosts.filter(isFree).filter((host, at, all) => all[at - 1]?.id !== host.id);
  const usable = free.filter(
    (host) => host.unfit === undefined && (host.voterZones !== undefined || !hasVoterZones(record)),
  );
  // Until the fleet has stored its voter zones, each host's own --voter-zones decides whether it
  // may vote.
  const standbys = usable.filter((host) =>
    mayVoteIn(host.zone, record.voterZones === undefined ? host : record),
  );
  const outsiders = usable.filter((host) => !mayVoteIn(host.zone, record));
  const unfit = free.filter((host) => host.unfit !== undefined);
  return { ...observation, hosts, members, free, standbys, outsiders, unfit };
}

/** Whether the member runs, or used to run, on `host` or at that host's address. */
export function isPlaceOf(
  member: Pick<FleetMemberView, "hostId" | "peerUrls">,
  host: HostReport,
): boolean {
  return member.hostId === host.id || sharesUrl(member.peerUrls, host.peerUrls);
}

/** Whether one of `hosts` has found a server without an agent at the member's address. */
export function runsWithoutAgent({ peerUrls }: MemberRow, hosts: readonly HostReport[]): boolean {
  return hosts.some(({ servers }) => sharesUrl(servers, peerUrls));
}

function memberView(
  row: MemberRow,
  hosts: readonly HostReport[],
  { record, leader, progress, deadAfterMs }: FleetObservation,
): Omit<FleetMemberView, "isReplica"> {
  const agent = hostRunning(row, hosts);
  const placement = record.placements.find(({ memberId }) => memberId === row.id);
  const isNew = row.isLearner && row.name === "";
  const starting = isNew ? hosts.find((host) => sharesUrl(host.peerUrls, row.peerUrls)) : undefined;
  const host = agent ?? starting;
  const hostId = host?.id ?? placement?.host;
  const zone = host?.zone ?? placement?.zone ?? "";
  const { isActive, isCaughtUp, isHung = false, downMs } = progress(row.id, agent);
  // A host without data proves that the member's data is lost if it is at the member's address. If
  // only the host ID matches, wait for --dead-after: the empty host may be a clone, while the
  // original is only rebooting.
  const isEmptied = (other: HostReport): boolean =>
    !other.hasData &&
    (sharesUrl(row.peerUrls, other.peerUrls) || (other.id === hostId && downMs >= deadAfterMs)) &&
    !(isNew && other === starting && other.ticket === record.invited?.ticket);
  return {
    ...row,
    name: host?.name ?? placement?.name ?? (row.name || row.id),
    isActive,
    isCaughtUp,
    isHung,
    downMs,
    isLeader: row.id === leader,
    hostId,
    zone,
    isNew,
    unfitness: agent?.member?.unfit,
    isOutside: hostId !== undefined && !mayVoteIn(zone, record),
    agent,
    isLost: agent === undefined && !isActive && hosts.some(isEmptied),
    isDrained: hostId !== undefined && record.drained.includes(hostId),
  };
}

/** Everything that uses host ID `id`: members, and responding hosts without a member. */
export function hostsWithId(
  id: string,
  { members, hosts }: FleetView,
): Pick<HostReport, "id" | "name" | "peerUrls">[] {
  const placed = members.filter(({ hostId }) => hostId === id);
  const isPlaced = (host: HostReport): boolean =>
    placed.some(({ agent, peerUrls }) => agent === host || sharesUrl(peerUrls, host.peerUrls));
  const others = hosts.filter((host) => host.id === id && !isPlaced(host));
  return [...placed, ...others].map(({ name, peerUrls }) => ({ id, name, peerUrls }));
}

export function votersOf<Row extends MemberRow>({ members }: { members: readonly Row[] }): Row[] {
  return members.filter(({ isLearner }) => !isLearner);
}

export function replicasOf({ members }: FleetView): FleetMemberView[] {
  return members.filter(({ isReplica }) => isReplica);
}

/** The learners that are to be promoted, or else removed. */
export function learnersOf({ members }: FleetView): FleetMemberView[] {
  return members.filter(({ isLearner, isReplica }) => isLearner && !isReplica);
}

/** Which of `candidates` should lead when the leader restarts or leaves. */
export function successorAmong(candidates: readonly FleetMemberView[], { priorityOf }: FleetView) {
  return chooseSuccessor(candidates, ({ id, isDrained, isOutside }) => ({
    priority: priorityOf?.(id),
    isLeaving: isDrained || isOutside,
  }));
}

export function isHealthy({ isActive, isCaughtUp }: FleetMemberView): boolean {
  return isActive && isCaughtUp;
}

/** Whether the member's host reports that the member serves clients, even if it lags. */
export function isServing({ agent }: FleetMemberView): boolean {
  return agent?.member?.isServing === true;
}

export function isDead({ isActive, downMs }: FleetMemberView, { deadAfterMs }: FleetView): boolean {
  return !isActive && downMs >= deadAfterMs;
}
