/**
 * The cluster state that `member replace` and `rolling-restart` act on. It uses only public APIs:
 * MemberList, Status, Alarm, and the start time from /metrics or the health report.
 */
import type { ClusterMember } from "#client";
import { type ClusterReader, pollCluster } from "#health-report";
import {
  HELD_METRIC,
  type MemberAlarm,
  type MemberPoll,
  type MemberStatus,
  PRIORITY_METRIC,
} from "#verdict";

export interface PolledMember {
  readonly member: ClusterMember;
  readonly id: string;
  /** The member's name, or its id if it has no name yet. */
  readonly name: string;
  readonly isReplica: boolean;
  /** The member's Status response. Undefined if the member did not respond. */
  readonly status: MemberStatus | undefined;
  /** When the member's process started, by its own clock. Undefined if it is not reported. */
  readonly startSeconds: number | undefined;
  /** The member's Holdfast version, if its health report includes one. */
  readonly release?: string | undefined;
  /** Undefined if the member reports no leader priority. */
  readonly priority: number | undefined;
  /** Whether the member was made leader by MoveLeader, which overrides leader priorities. */
  readonly isHeld: boolean;
  /** The member's own alarms and the cluster-wide ones. */
  readonly alarms: readonly string[];
}

export interface ClusterView {
  readonly members: readonly PolledMember[];
  /** The leader. If several members claim to lead, this is the one with the highest Raft term. */
  readonly leader: PolledMember | undefined;
  /** The leader's commit index; 0 without a leader. */
  readonly committed: number;
}

/** Polls all members for the cluster's current state. Rejects if no endpoint can list them. */
export async function viewOf(reader: ClusterReader): Promise<ClusterView> {
  const { members: polls, alarms, clusterReport } = await pollCluster(reader);
  const members = polls.map((poll, at) =>
    memberView(poll, alarms, clusterReport.members[at]?.isReplica === true),
  );
  const leaders = members.filter(({ status, member }) => status?.leader === member.id);
  const leader = leaders.sort((a, b) => termOf(b) - termOf(a))[0];
  return { members, leader, committed: leader?.status?.raftIndex ?? 0 };
}

function memberView(
  { member, status, metrics, report }: MemberPoll,
  alarms: readonly MemberAlarm[],
  isReplica: boolean,
): PolledMember {
  const id = member.id.toString(16);
  const reported = report?.member;
  return {
    member,
    id,
    isReplica,
    name: member.name === "" ? id : member.name,
    // Ignore a status from a different member that now has this address.
    status: status?.header.memberId === member.id ? status : undefined,
    startSeconds: metrics?.value("process_start_time_seconds") ?? reported?.process?.startSeconds,
    release: reported?.process?.release,
    priority: metrics?.value(PRIORITY_METRIC) ?? reported?.leaderPriority,
    isHeld: metrics?.value(HELD_METRIC) === 1 || reported?.isLeaderHeld === true,
    alarms: alarms
      .filter(({ memberId }) => memberId === member.id || memberId === 0n)
      .map(({ alarm }) => alarm),
  };
}

function termOf({ status }: PolledMember): number {
  return status?.raftTerm ?? 0;
}

/** Whether the member responds, and is the view's leader or follows it. */
export function isServing({ leader }: ClusterView, { status }: PolledMember): boolean {
  return leader !== undefined && status?.leader === leader.member.id;
}

export function votersOf({ members }: ClusterView): readonly PolledMember[] {
  return members.filter(({ member }) => !member.isLearner);
}

/** Entries that the leader has committed and the member has not applied. */
export function lagOf({ committed }: ClusterView, { status }: PolledMember): number {
  return Math.max(0, committed - (status?.raftAppliedIndex ?? 0));
}
