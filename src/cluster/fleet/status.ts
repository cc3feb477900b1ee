/** The fleet as operators and orchestrators see it: the JSON of `GET /fleet/status`. Pure. */
import { compareKeys, sharesUrl } from "#base";
import { quorumSize, type ZoneTolerance, zoneTolerance } from "#quorum";
import { type ClusterRef, isSameCluster, namesOf } from "#recovery";
import { duplicatesAmong, duplicateText } from "./duplicate-ids.ts";
import { cutOffFrom } from "./plan/links.ts";
import { missingStandbys } from "./plan/standbys.ts";
import { blocked, type FleetPlan, type Rule } from "./plan/step.ts";
import {
  type FleetView,
  hostsWithId,
  isHealthy,
  type FleetMemberView,
  votersOf,
} from "./plan/view.ts";
import { type FleetEvent, isRunOn, type RecordedStandby, type Restart } from "./record.ts";
import type { HostReport } from "./report.ts";

export interface HostStatus {
  /** The host id. Empty for a member that has no agent. */
  readonly id: string;
  readonly name: string;
  readonly zone: string;
  /** The version that the host's agent runs. Empty if the agent does not respond. */
  readonly version: string;
  readonly peerUrls: readonly string[];
  /** "waiting": the host is in no cluster yet. "foreign": it belongs to another cluster. */
  readonly role: "leader" | "voter" | "learner" | "replica" | "standby" | "waiting" | "foreign";
  readonly health: "healthy" | "catching-up" | "down";
  readonly memberId?: string | undefined;
  /** How many committed entries the member had not yet applied when it reported. */
  readonly lag?: number | undefined;
  /** For a replica: the time since it was last up to date. */
  readonly lagSeconds?: number;
  /** The IDs of the running voters that this host's member has no connection to, if any. */
  readonly cutOffFrom?: readonly string[];
  readonly isDrained: boolean;
  readonly setAside: readonly string[];
  readonly note?: string | undefined;
}

export interface FleetStatus {
  readonly cluster?: ClusterRef | undefined;
  readonly leader?: string | undefined;
  readonly size: number;
  /** Missing or empty if every zone may vote. */
  readonly voterZones?: readonly string[] | undefined;
  readonly voters: number;
  readonly healthyVoters: number;
  readonly standbys: number;
  /** How many more voters can fail at once before the quorum is lost. */
  readonly failureTolerance: number;
  /**
   * The failure tolerance by zone. Empty unless all healthy voters have a zone. Missing if no
   * member responds.
   */
  readonly zones?: readonly ZoneTolerance[];
  readonly hosts: readonly HostStatus[];
  readonly plan: {
    readonly state: FleetPlan["state"];
    readonly rule?: Rule;
    readonly text: string;
  };
  readonly restart?: Restart | undefined;
  readonly events: readonly FleetEvent[];
}

export const NO_LEADER = blocked(
  "quorum",
  "no host that responds is the leader; start the others or, if a majority is lost for good, " +
    'run "holdfast disaster" on a surviving member',
);

/**
 * Builds the fleet's status. `hosts` holds the reports of all responding hosts, including hosts of
 * other clusters.
 */
export function statusOf(
  view: FleetView,
  plan: FleetPlan,
  hosts: readonly HostReport[],
  lagOf: (agent: HostReport) => number | undefined,
): FleetStatus {
  const { cluster, record, members } = view;
  const voters = votersOf(view);
  const healthyVoters = voters.filter(isHealthy).length;
  const isListed = (host: HostReport): boolean =>
    members.some(
      ({ agent, hostId, peerUrls }) =>
        agent === host || (hostId === host.id && sharesUrl(peerUrls, host.peerUrls)),
    );
  const rows = [
    ...members.map((member) => memberStatus(member, voters, member.agent && lagOf(member.agent))),
    ...hosts.filter((host) => !isListed(host)).map((host) => otherStatus(host, view)),
    ...missingStandbys(view).map(missingStatus),
  ];
  return {
    cluster,
    leader: members.find(({ isLeader }) => isLeader)?.name,
    size: record.size,
    ...(record.voterZones && { voterZones: record.voterZones }),
    voters: voters.length,
    healthyVoters,
    standbys: view.standbys.length,
    failureTolerance: Math.max(0, healthyVoters - quorumSize(voters.length)),
    zones: zoneTolerance(voters.map((voter) => ({ ...voter, isAvailable: isHealthy(voter) }))),
    hosts: finish(rows),
    plan: { state: plan.state, ...("rule" in plan && { rule: plan.rule }), text: plan.text },
    restart: record.restart,
    events: record.events,
  };
}

/** The status when no member of this host's cluster responds, or it has no cluster yet. */
export function statusWithoutMembers(self: HostReport, hosts: readonly HostReport[]): FleetStatus {
  const { cluster, note = "starting" } = self;
  const rows = hosts.map((host) => hostStatus(host, cluster));
  return {
    cluster,
    size: 0,
    voters: 0,
    healthyVoters: 0,
    standbys: rows.filter(({ role }) => role === "standby").length,
    failureTolerance: 0,
    hosts: finish(rows),
    plan: blocked(cluster === undefined ? "bootstrap" : "quorum", note),
    events: [],
  };
}

/** A host that returns without data at a new address looks like an empty clone. */
const IF_MOVED = ", or, if the host has moved, wait: its old member is replaced after --dead-after";

/** Sorts the host rows. Of hosts that share an ID, the likely clone gets a note that names all. */
function finish(rows: readonly HostStatus[]): HostStatus[] {
  const noted = [...rows];
  for (const group of duplicatesAmong(rows)) {
    const text = duplicateText(group);
    if (group.some(({ note }) => note?.includes(text))) continue;
    const row = group.at(-1) as HostStatus;
    const mayHaveMoved = group.some(({ memberId, health }) => memberId && health === "down");
    const note = [row.note ?? [], mayHaveMoved ? text + IF_MOVED : text].flat().join("; ");
    noted[rows.indexOf(row)] = { ...row, note };
  }
  return noted.sort((a, b) => compareKeys(a.name, b.name));
}

function memberStatus(
  member: FleetMemberView,
  voters: readonly FleetMemberView[],
  lag: number | undefined,
): HostStatus {
  const { agent, isLeader, isLearner, isActive, hostId } = member;
  const learner = member.isReplica ? "replica" : "learner";
  const follower = isLearner ? learner : "voter";
  const lagMs = agent?.member?.lagMs;
  const cut = cutOffFrom(agent, voters).map(({ id }) => id);
  const running = member.isCaughtUp ? "healthy" : "catching-up";
  return {
    id: hostId ?? "",
    name: member.name,
    zone: member.zone,
    version: agent?.version ?? "",
    peerUrls: member.peerUrls,
    role: isLeader ? "leader" : follower,
    health: isActive ? running : "down",
    memberId: member.id,
    lag,
    ...(lagMs !== undefined && { lagSeconds: Math.floor(lagMs / 1_000) }),
    ...(cut.length > 0 && { cutOffFrom: cut }),
    isDrained: member.isDrained,
    setAside: agent?.setAside ?? [],
    note: hostId === undefined && isActive ? "it has no agent" : undefined,
  };
}

function otherStatus(host: HostReport, view: FleetView): HostStatus {
  const status = hostStatus(host, view.cluster);
  const isDrained = view.record.drained.includes(host.id);
  // Only one host per host id can get a member, so a clone is not shown as a standby.
  const isClone = !view.free.includes(host) && hostsWithId(host.id, view).length > 1;
  const role = isClone && status.role === "standby" ? "waiting" : status.role;
  return { ...status, isDrained, role };
}

function missingStatus({ host: id, name, peerUrls, zone = "" }: RecordedStandby): HostStatus {
  const unknown = { zone, version: "", setAside: [], isDrained: false };
  return { id, name, peerUrls, role: "standby", health: "down", ...unknown };
}

function hostStatus(host: HostReport, cluster: ClusterRef | undefined): HostStatus {
  const { id, name, zone, version, peerUrls, setAside, note } = host;
  const known = { id, name, zone, version, peerUrls, setAside, isDrained: false };
  const waiting = { ...known, role: "waiting", health: "healthy", note } as const;
  if (host.cluster === undefined) return waiting;
  if (isSameCluster(host.cluster, cluster)) {
    if (host.unfit !== undefined)
      return { ...waiting, note: "it could not run a member; `holdfast health` says why" };
    return host.hasData ? waiting : { ...known, role: "standby", health: "healthy" };
  }
  const belongs = `it belongs to cluster ${host.cluster.id}`;
  if (cluster === undefined) return { ...waiting, note: belongs };
  if (host.replacedBy !== undefined) return waiting;
  const advice = "stop it and move its data directory aside to let it join this one";
  return { ...waiting, role: "foreign", note: `${belongs}; ${advice}` };
}

/** Why the host with this member must not stop now; undefined if it may. */
export function reasonNotToStop(
  status: FleetStatus,
  memberId: string | undefined,
): string | undefined {
  if (memberId === undefined) return undefined;
  const own = status.hosts.find((host) => host.memberId === memberId);
  if (status.leader === undefined) return "no host that responds is the leader";
  if (own === undefined || own.role === "learner" || own.role === "replica") return undefined;
  const restarting = status.restart?.current;
  if (restarting !== undefined && !isRunOn(restarting, own)) {
    return `${restarting.name} is restarting`;
  }
  const others = status.hosts.filter(
    (host) => host !== own && host.health === "healthy" && ["leader", "voter"].includes(host.role),
  );
  const quorum = quorumSize(status.voters);
  if (others.length < quorum) {
    return `${others.length} other voters are healthy, and the quorum is ${quorum}`;
  }
  const couldLead = ({ cutOffFrom: cut = [] }: HostStatus): boolean =>
    others.filter((other) => !cut.includes(other.memberId ?? "")).length >= quorum;
  return others.some(couldLead) ? undefined : `${namesOf(others)} cannot all reach each other`;
}
