/**
 * Decides whether a host serves, waits or moves its data aside, with or without an agent. Pure.
 *
 * Invariants:
 * - Data is discarded only with a permit from #lineage, after the member has stopped serving.
 * - A host whose cluster an operator has replaced serves no client until it has joined the new one.
 */
import { coverage, EMPTY_LINEAGE, type Permit, permitToDiscard, writesLost } from "#lineage";
import { writesText } from "#runbook";
import { type CopyDecision, copyText, decideCopy } from "./copies.ts";
import { type ClusterRef, type HostFacts, type Hosts, stateOf } from "./facts.ts";
import { writesToPreserve, withoutForks } from "./forks.ts";
import {
  isChosen,
  isLeader,
  isSameCluster,
  leaderAmong,
  mayYetApply,
  succeeds,
  withReplacedStopped,
} from "./hosts.ts";
import { type Fenced, fenceOf } from "./split.ts";
import { isUndone, leaderlessSuccessor, successorOf } from "./succession.ts";

type LeaveReason = "copy" | "disaster" | "removed" | "wal";

export type DataVerdict =
  /** The host may use its data. */
  | { readonly kind: "run" }
  | Fenced
  | Exclude<CopyDecision, { kind: "discard-copy" }>
  /** Stops the member, and sets `isRemoved` in the host's facts. */
  | { readonly kind: "stop-removed" }
  /** Stops serving, and stores `by` as `replacedBy`. If `by` is undefined, serving may resume. */
  | { readonly kind: "set-replaced"; readonly by: ClusterRef | undefined }
  /** Reads the lineage of the stopped member from its disk. */
  | { readonly kind: "inspect" }
  /**
   * Moves the host's data aside, because `successor` has all of the host's writes or an operator
   * has discarded them.
   */
  | {
      readonly kind: "leave";
      readonly reason: LeaveReason;
      readonly permit: Permit;
      readonly successor: HostFacts | undefined;
    };

const RUN: DataVerdict = { kind: "run" };

export function verdictOn(hosts: Hosts): DataVerdict {
  const [self, ...others] = withReplacedStopped(hosts);
  const verdict = succession(self, others) ?? byState(self, others);
  // Read the lineage first: other hosts and `holdfast disaster` need it while this host waits.
  const isUnread = self.omitsLineage === true && ["wait", "leave"].includes(verdict.kind);
  return isUnread ? { kind: "inspect" } : verdict;
}

/**
 * Returns the verdict for a host whose timeline an operator has replaced, or else undefined. This
 * verdict takes precedence over the verdict for the host's data state.
 */
function succession(self: HostFacts, others: readonly HostFacts[]): DataVerdict | undefined {
  if (!self.hasData || others.some((other) => isJoining(self, other))) return undefined;
  const leadersOf = (cluster: ClusterRef | undefined): HostFacts[] =>
    others.filter((host) => isLeader(host) && isSameCluster(host.cluster, cluster));
  const chosen = [
    ...leadersOf(successorOf(self, others)),
    ...leadersOf(self.cluster).filter((leader) => isChosen(leader, self)),
  ];
  const successor =
    chosen.find(({ lineage }) => coverage(lineage, writesToPreserve(self)) !== "lacks") ??
    chosen[0];
  if (successor !== undefined && isSameCluster(self.replacedBy, successor.cluster))
    return leaveFor(successor, self, "disaster");
  const by =
    successor?.cluster ?? (self.replacedBy ? undefined : leaderlessSuccessor(self, others));
  return by && { kind: "set-replaced", by };
}

/**
 * Whether this host is a new member of the cluster of `other`. Until it learns its incarnation, it
 * could be mistaken for a member of the replaced cluster, which has the same cluster ID.
 */
function isJoining({ cluster, member }: HostFacts, other: HostFacts): boolean {
  return (
    cluster?.incarnation === undefined &&
    succeeds(other, cluster) &&
    isSameCluster(other.cluster, cluster) &&
    other.member?.members.some(({ id, name }) => id === member?.id && name === "") === true
  );
}

function byState(self: HostFacts, others: readonly HostFacts[]): DataVerdict {
  const state = stateOf(self);
  const own = others.filter(({ cluster }) => isSameCluster(cluster, self.cluster));
  const side = withoutForks(self, own);
  const leader = leaderAmong(side);
  switch (state.name) {
    case "empty":
      return RUN;
    case "wal-only":
      return withWalOnly(self, state.directory, leaderAmong(own));
    case "replaced": {
      const isLed = leader !== undefined && coverage(leader.lineage, self.lineage) === "holds";
      const isBack = isUndone(self, others) || (isLed && !leaderlessSuccessor(self, others));
      return isBack ? { kind: "set-replaced", by: undefined } : wait(replacedText(state.by));
    }
    case "removed":
      // Compare this host's data with that of a host that has applied the removal. If the removal
      // was rolled back, there is no such host, so use the leader.
      return leaveFor(removerOf(self, own) ?? leader, self, "removed");
    case "copy":
      return wait(copyText(self, state.originalAt));
    case "stopped": {
      // If this side has no leader, also search the forked hosts for a copy of this member. A clone
      // must not start while its original runs.
      const copy = decideCopy(self, leader === undefined ? others : withoutForks(self, others));
      if (copy?.kind !== "discard-copy") return copy ?? RUN;
      const twin = own.find(({ member }) => member && member.id === self.stored?.memberId);
      return leaveFor(leader ?? twin, self, "copy");
    }
    case "running": {
      const copy = decideCopy(self, side);
      if (copy?.kind === "suspend") return copy;
      const isOut =
        side.some(({ member }) => member?.removed.includes(state.member.id)) ||
        isLeftOver(self, leader);
      if (isOut && leaveFor(removerOf(self, own), self, "removed").kind === "leave")
        return { kind: "stop-removed" };
      return fenceOf(self, others) ?? RUN;
    }
  }
}

/**
 * The verdict for a host with a WAL but an empty data directory. The WAL is moved aside only if a
 * comparison of lineages proves that the leader, `successor`, has all of the WAL's writes or that
 * an operator has discarded them.
 */
function withWalOnly(
  self: HostFacts,
  directory: string,
  successor: HostFacts | undefined,
): DataVerdict {
  if (successor === undefined) return RUN;
  const permit = permitToDiscard(self.lineage, successor.lineage, "refuse");
  if (permit !== undefined) return { kind: "leave", reason: "wal", permit, successor };
  const [found, otherwise] =
    coverage(successor.lineage, self.lineage) === "lacks"
      ? [`has writes that ${successor.name} lacks`, `run "holdfast disaster" on ${successor.name}`]
      : [`cannot be compared with the data of ${successor.name}`, "move that WAL aside"];
  return wait(
    `the data directory is empty, and the WAL in ${directory} ${found}; correct --data-dir or ` +
      `its mount and restart this host, or, to discard those writes, ${otherwise}`,
  );
}

/**
 * Whether the member was added on an abandoned timeline, as after a rollback of all other members,
 * so that no leader will ever remove it. The leader must have a write that the member lacks;
 * otherwise the leader's report may simply predate the addition.
 */
function isLeftOver({ member, lineage }: HostFacts, leader: HostFacts | undefined): boolean {
  if (member === undefined || member.leader !== undefined) return false;
  // A member publishes its name once it has applied the entry that added it.
  return (
    member.members.some(({ id, name }) => id === member.id && name !== "") &&
    leader?.member?.members.every(({ id }) => id !== member.id) === true &&
    coverage(lineage, leader.lineage) === "lacks"
  );
}

/** Among the hosts that no longer list this member: the leader, or else the most up to date. */
function removerOf(self: HostFacts, own: readonly HostFacts[]): HostFacts | undefined {
  const id = self.member?.id ?? self.stored?.memberId;
  const removers = own.filter(({ member }) => member?.members.every((row) => row.id !== id));
  const applied = ({ member }: HostFacts): number => member?.applied ?? 0;
  return leaderAmong(removers) ?? removers.sort((a, b) => applied(b) - applied(a))[0];
}

function leaveFor(
  successor: HostFacts | undefined,
  self: HostFacts,
  reason: LeaveReason,
): DataVerdict {
  const own = writesToPreserve(self);
  // Keep the data until the successor's lineage is known. The exception is when no host reports as
  // the successor, but members without host reports are running (`servers`). Such members announce
  // a removal only if they have the removed member's writes, so it is safe to go ahead.
  const isUnseen =
    successor === undefined ? self.servers.length === 0 : successor.omitsLineage === true;
  // If lineages are unavailable, trust the removal or the operator's choice.
  const permit = permitToDiscard(own, isUnseen ? EMPTY_LINEAGE : successor?.lineage, "allow");
  if (permit !== undefined) return { kind: "leave", reason, permit, successor };
  // Just after a removal, the successor's report may predate this member's last write. That also
  // applies to a follower's report, because a leader commits writes after its own removal.
  const isOutdated =
    reason === "removed" &&
    (!(successor?.member?.removed.includes(self.stored?.memberId ?? "") && isLeader(successor)) ||
      mayYetApply(successor, own));
  if (own === undefined || successor?.lineage === undefined || isOutdated)
    return wait("keeping this host's data until another host shows that it has the same writes");
  return wait(
    `this host holds ${writesText(writesLost(successor.lineage, own))} that ` +
      `${successor.name} lacks, so it keeps its data and serves no clients; run "holdfast ` +
      'disaster" on the host whose data you want to keep',
  );
}

function replacedText({ id }: ClusterRef): string {
  return (
    `"holdfast disaster" has replaced this host's cluster with cluster ${id}, and no leader of ` +
    "that cluster responds, so this host keeps its data; start that cluster's hosts, or, if the " +
    'recovery was undone, all hosts of this cluster; or run "holdfast disaster" on the host ' +
    "whose data you want to keep"
  );
}

function wait(reason: string): DataVerdict {
  return { kind: "wait", reason };
}
