/** Joins the member list, the fleet record and the hosts' reports into the planner's input. */
import { chooseSuccessor } from "#base";
import { type ClusterRef, type FleetRecord, isSameCluster } from "../record.ts";
import { compareText, type HostReport, hostRunning, type MemberRow, sharesUrl } from "../report.ts";

/** What Raft knows about a member. Only the leader knows it first-hand. */
export interface Progress {
  /** The member has taken part in Raft within the last election timeout. */
  readonly isActive: boolean;
  readonly isCaughtUp: boolean;
  /** The member runs, and is inactive because its disk hangs. */
  readonly isHung?: boolean;
  /** How long the member has been inactive while the cluster had a leader. */
  readonly downMs: number;
}

export interface MemberView extends MemberRow, Progress {
  readonly isLeader: boolean;
  /** Undefined if no agent has ever reported this member. */
  readonly hostId: string | undefined;
  readonly zone: string;
  /** The report of the agent that currently runs this member. */
  readonly agent: HostReport | undefined;
  /** The member's host is up but no longer has its data, so the member cannot come back. */
  readonly isLost: boolean;
  readonly isDrained: boolean;
}

export interface Observation {
  readonly cluster: ClusterRef;
  readonly leader: string | undefined;
  readonly record: FleetRecord;
  readonly members: readonly MemberRow[];
  /** All hosts that respond, this one included. */
  readonly hosts: readonly HostReport[];
  readonly progress: (id: string, agent: HostReport | undefined) => Progress;
  /** A member's leader priority. Undefined on a host without a member. */
  readonly priorityOf?: ((id: string) => number) | undefined;
  /** Ids with a TIME_TRAVEL alarm, which a member's own rollback recovery sets while it works. */
  readonly repairing: readonly string[];
  readonly deadAfterMs: number;
  readonly isSizeLimit?: boolean | undefined;
  /** How long the host has been a standby that responds, without a break. */
  readonly standbyMs: (host: HostReport) => number;
  /** How long this host has been waiting for the host that is restarting now. */
  readonly restartWaitedMs: number;
}

export interface FleetView extends Omit<Observation, "progress"> {
  readonly members: readonly MemberView[];
  /** The responding hosts of this cluster. */
  readonly hosts: readonly HostReport[];
  /** The hosts that could take a member, at most one for each host id. */
  readonly standbys: readonly HostReport[];
  /** The hosts that would be standbys, but say that they could not run a member. */
  readonly unfit: readonly HostReport[];
}

export function viewOf(observation: Observation): FleetView {
  const { cluster, record } = observation;
  const hosts = observation.hosts
    .filter((host) => isSameCluster(host.cluster, cluster))
    .sort((a, b) => compareText(a.id, b.id) || compareText(a.peerUrls.join(), b.peerUrls.join()));
  const members = observation.members.map((row) => memberView(row, hosts, observation));
  const isFree = (host: HostReport): boolean =>
    !host.hasData &&
    !record.drained.includes(host.id) &&
    !members.some((member) => isPlaceOf(member, host));
  const free = hosts.filter(isFree).filter((host, at, all) => all[at - 1]?.id !== host.id);
  const standbys = free.filter((host) => host.unfit === undefined);
  const unfit = free.filter((host) => host.unfit !== undefined);
  return { ...observation, hosts, members, standbys, unfit };
}

/** The member runs, or used to run, on this host or at its address. */
function isPlaceOf(member: Pick<MemberView, "hostId" | "peerUrls">, host: HostReport): boolean {
  return member.hostId === host.id || sharesUrl(member.peerUrls, host.peerUrls);
}

function memberView(
  row: MemberRow,
  hosts: readonly HostReport[],
  { record, leader, progress, deadAfterMs }: Observation,
): MemberView {
  const agent = hostRunning(row, hosts);
  const placement = record.placements.find(({ memberId }) => memberId === row.id);
  const isNew = row.isLearner && row.name === "";
  const starting = isNew ? hosts.find((host) => sharesUrl(host.peerUrls, row.peerUrls)) : undefined;
  const host = agent ?? starting;
  const hostId = host?.id ?? placement?.host;
  const { isActive, isCaughtUp, isHung = false, downMs } = progress(row.id, agent);
  // An empty host with this id at another address may be a clone, while the original only reboots.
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
    zone: host?.zone ?? placement?.zone ?? "",
    agent,
    isLost: agent === undefined && !isActive && hosts.some(isEmptied),
    isDrained: hostId !== undefined && record.drained.includes(hostId),
  };
}

/** All users of a host id: members placed on it, and responding hosts without a member. */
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

export function votersOf({ members }: FleetView): MemberView[] {
  return members.filter(({ isLearner }) => !isLearner);
}

/** Which of `candidates` should lead when the leader restarts or leaves. */
export function successorAmong(candidates: readonly MemberView[], { priorityOf }: FleetView) {
  return chooseSuccessor(candidates, ({ id, isDrained }) => ({
    priority: priorityOf?.(id),
    isLeaving: isDrained,
  }));
}

export function isHealthy({ isActive, isCaughtUp }: MemberView): boolean {
  return isActive && isCaughtUp;
}

export function isDead({ isActive, downMs }: MemberView, { deadAfterMs }: FleetView): boolean {
  return !isActive && downMs >= deadAfterMs;
}
