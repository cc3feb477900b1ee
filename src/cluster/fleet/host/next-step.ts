/**
 * What a host does next: decide.ts proposes it, and whatever gives up data must pass the gate of
 * #lineage. The member stops first, so that no write comes after the comparison. Pure.
 *
 * A host whose cluster an operator has replaced stays stopped until it may give up its data. Any
 * other member goes on running.
 */
import {
  countLacking,
  coverage,
  EMPTY_LINEAGE,
  overrules,
  type Permit,
  permitToGiveUp,
} from "#lineage";
import { writesText } from "#runbook";
import { type ClusterRef, isSameCluster } from "../record.ts";
import { type HostReport, isLeader, leaderAmong } from "../report.ts";
import { type HostDecision, succeeds } from "./decide.ts";
import { stakeOf, withoutForks } from "./forks.ts";

type LeaveReason = "copy" | "disaster" | "removed";

export type HostStep =
  | Exclude<HostDecision, { kind: "give-up-copy" | "retire" }>
  /** Stops the member, and sets `isRemoved` in the host's report. */
  | { readonly kind: "stop-removed" }
  /** Stops the member, and stores `replacedBy`. Undefined lets the member run again. */
  | { readonly kind: "set-replaced"; readonly by: ClusterRef | undefined }
  /** Reads the lineage of the stopped member from its disk. */
  | { readonly kind: "inspect" }
  /** Moves the data of the stopped member aside. */
  | { readonly kind: "leave"; readonly reason: LeaveReason; readonly permit: Permit };

/** `propose` calls `decideHost` with the hosts whose reports count. */
export function nextStep(
  self: HostReport,
  others: readonly HostReport[],
  propose: (others: readonly HostReport[]) => HostDecision,
  isQuarantined = false,
): HostStep {
  const step = stepOf(self, others, propose);
  // A quarantined member is removed as part of its own repair, and then stops by itself.
  if (step.kind === "stop-removed" && isQuarantined) return { kind: "none" };
  // Other hosts and `holdfast disaster` must see what a host holds while it waits.
  const isUnread = self.omitsLineage === true && (step.kind === "wait" || step.kind === "leave");
  return isUnread ? { kind: "inspect" } : step;
}

function stepOf(...[self, others, propose]: Parameters<typeof nextStep>): HostStep {
  const isOwn = ({ cluster }: HostReport): boolean => isSameCluster(cluster, self.cluster);
  const side = withoutForks(self, others);
  const leader = leaderAmong(side.filter(isOwn));
  // A copy that is alone with its writes does not start beside the member that it was copied from.
  const decision = propose(self.member !== undefined || leader !== undefined ? side : others);
  const winner = successorOf(self, others, decision);
  if (winner !== undefined) {
    if (!isSameCluster(self.replacedBy, winner.cluster))
      return { kind: "set-replaced", by: winner.cluster };
    return leaveFor(winner, self, "disaster");
  }
  const by = leaderlessSuccessor(self, others);
  if (by !== undefined && self.replacedBy === undefined) return { kind: "set-replaced", by };
  if (self.replacedBy !== undefined) {
    const isBack =
      by === undefined &&
      leader !== undefined &&
      coverage(leader.lineage, self.lineage) === "holds";
    return isBack ? { kind: "set-replaced", by: undefined } : wait(replacedText(self.replacedBy));
  }
  const own = others.filter(isOwn);
  // If the removal was rolled back, no host reports it, and the leader takes its place.
  if (self.isRemoved === true) return leaveFor(removerOf(self, own) ?? leader, self, "removed");
  if (decision.kind === "give-up-copy") {
    const twin = own.find(({ member }) => member && member.id === self.stored?.memberId);
    return leaveFor(leader ?? twin, self, "copy");
  }
  const isOut =
    decision.kind === "retire" || (decision.kind === "none" && isLeftOver(self, leader));
  if (!isOut) return decision;
  const mayLeave = leaveFor(removerOf(self, own), self, "removed").kind === "leave";
  return { kind: mayLeave ? "stop-removed" : "none" };
}

/** The leader of the history that an operator has put in the place of this host's. */
function successorOf(
  self: HostReport,
  others: readonly HostReport[],
  decision: HostDecision,
): HostReport | undefined {
  if (!self.hasData) return undefined;
  const leadersOf = (cluster: ClusterRef | undefined): HostReport[] =>
    others.filter((host) => isLeader(host) && isSameCluster(host.cluster, cluster));
  const found = [
    ...(decision.kind === "enter" ? leadersOf(decision.cluster) : []),
    ...leadersOf(self.cluster).filter(({ lineage }) => overrules(lineage, self.lineage)),
  ];
  return found.find(({ lineage }) => coverage(lineage, stakeOf(self)) !== "lacks") ?? found[0];
}

/** A successor lacks a leader if, for example, its other voters are back on their old disks. */
function leaderlessSuccessor(
  self: HostReport,
  others: readonly HostReport[],
): ClusterRef | undefined {
  if (!self.hasData) return undefined;
  const isLast = ({ cluster }: HostReport): boolean =>
    ![self, ...others].some((host) => succeeds(host, cluster));
  return others.find((other) => succeeds(other, self.cluster) && isLast(other))?.cluster;
}

/**
 * Whether the member was added in a history that has ended, as after a rollback of the others. No
 * leader will remove it. One with a write that the member lacks is not merely unaware of it yet.
 */
function isLeftOver({ member, lineage }: HostReport, leader: HostReport | undefined): boolean {
  if (member === undefined || member.leader !== undefined) return false;
  // A member gives its name to the cluster once it has applied its own addition.
  return (
    member.members.some(({ id, name }) => id === member.id && name !== "") &&
    leader?.member?.members.every(({ id }) => id !== member.id) === true &&
    coverage(lineage, leader.lineage) === "lacks"
  );
}

/** Of the hosts whose member list lacks this host's member: the leader, or the furthest. */
function removerOf(self: HostReport, own: readonly HostReport[]): HostReport | undefined {
  const id = self.member?.id ?? self.stored?.memberId;
  const removers = own.filter(({ member }) => member?.members.every((row) => row.id !== id));
  const applied = ({ member }: HostReport): number => member?.applied ?? 0;
  return leaderAmong(removers) ?? removers.sort((a, b) => applied(b) - applied(a))[0];
}

function leaveFor(heir: HostReport | undefined, self: HostReport, reason: LeaveReason): HostStep {
  const own = stakeOf(self);
  // Members without an agent send no report, and tell of a removal only if they have the writes.
  const isUnseen = heir === undefined ? self.servers.length === 0 : heir.omitsLineage === true;
  const permit = permitToGiveUp(own, isUnseen ? EMPTY_LINEAGE : heir?.lineage, "allow");
  if (permit !== undefined) return { kind: "leave", reason, permit };
  // The report of a cluster that has only just removed this member may be older than its last
  // write. So may a follower's, since a leader commits writes beyond its own removal.
  const isOutdated =
    reason === "removed" &&
    !(heir?.member?.removed.includes(self.stored?.memberId ?? "") && isLeader(heir));
  if (own === undefined || heir?.lineage === undefined || isOutdated)
    return wait("keeping this host's data until another host shows that it has the same writes");
  return wait(
    `this host holds ${writesText(countLacking(heir.lineage, own))} that ${heir.name} lacks, so it ` +
      'keeps its data and serves no clients; run "holdfast disaster" on the host whose data is to be kept',
  );
}

function replacedText({ id }: ClusterRef): string {
  return (
    `an operator has replaced this host's data with that of cluster ${id}, whose leader does not ` +
    'respond; start its hosts, or run "holdfast disaster" on the host whose data is to be kept'
  );
}

function wait(reason: string): HostStep {
  return { kind: "wait", reason };
}
