/**
 * Chooses which side serves when two sides of a cluster have leaders and reach each other. Pure.
 *
 * The other side is fenced: its members refuse clients, but keep their data and their leader. So
 * both sides go on seeing the same facts, and the fenced one can take over if the other stops.
 *
 * Invariant: of two sides with the same facts, at most one is fenced.
 */
import { assert, compareKeys } from "#base";
import { areForked, coverage, overrules } from "#lineage";
import type { HostFacts, MemberRow } from "./facts.ts";
import { areInStep, areRelated } from "./forks.ts";
import {
  isAt,
  isLeader,
  isSameCluster,
  isTakenForCopy,
  lists,
  namesOf,
  succeeds,
  voterRows,
} from "./hosts.ts";

export interface Fenced {
  readonly kind: "fence";
  readonly reason: string;
  /**
   * The leader of the side that serves clients. Undefined if this member only copied the fenced
   * state from its leader.
   */
  readonly writer: HostFacts | undefined;
}

/** A leader, and all hosts that follow it. */
interface Side {
  readonly leader: HostFacts;
  readonly hosts: readonly HostFacts[];
}

/** Returns the verdict that fences the running member of `self`, or undefined if it may serve. */
export function fenceOf(self: HostFacts, others: readonly HostFacts[]): Fenced | undefined {
  const all = [self, ...others];
  // Treat a sole voter as the leader, because it elects itself right after it starts.
  const voters = voterRows(self.member);
  const leads = isLeader(self) || (voters.length === 1 && voters[0]?.id === self.member?.id);
  const found = leads ? self : others.find((host) => isLeader(host) && areInStep(self, host));
  if (found === undefined || self.member?.hasLostData === true) return undefined;
  const ours = sideOf(found, all);
  // A follower usually has not fetched its leader's lineage, and so cannot compare the sides. It
  // then copies the leader's fenced state, below.
  const rivals = found.omitsLineage === true ? [] : others.filter((host) => host !== found);
  for (const writer of rivals.filter((host) => isLeader(host) && areSplit(found, host))) {
    const theirs = sideOf(writer, all);
    const order = compareSides(ours, theirs);
    assert(order + compareSides(theirs, ours) === 0, "both sides of a split choose the same one");
    if (order < 0) return { kind: "fence", reason: reasonOf(self, theirs), writer };
  }
  if (found === self || found.member?.isFenced !== true) return undefined;
  return {
    kind: "fence",
    reason: "another side of the cluster serves the clients",
    writer: undefined,
  };
}

function sideOf(leader: HostFacts, all: readonly HostFacts[]): Side {
  return { leader, hosts: all.filter((host) => host === leader || areInStep(leader, host)) };
}

/** Whether the two hosts lead different timelines that serve the same clients. */
function areSplit(a: HostFacts, b: HostFacts): boolean {
  if (b.omitsLineage === true || !areRelated(a, b) || isCopyOf(a, b)) return false;
  if (!isSameCluster(a.cluster, b.cluster)) return true;
  return (
    areForked(a.lineage, b.lineage) ||
    hasRemoved(a, b) ||
    hasRemoved(b, a) ||
    hasSkipped(a, b) ||
    hasSkipped(b, a)
  );
}

/**
 * Whether `b` has a write or a member removal that `a` lacks, even though `a` has applied its log
 * at least that far.
 */
function hasSkipped(a: HostFacts, b: HostFacts): boolean {
  const { applied = 0, members = [] } = a.member ?? {};
  if (coverage(a.lineage, b.lineage) === "lacks")
    return applied >= (b.lineage?.spans.at(-1)?.index ?? 0);
  return (
    applied >= (b.member?.applied ?? 0) && members.some(({ id }) => b.member?.removed.includes(id))
  );
}

/**
 * Whether one side is a copy of the cluster at other addresses. A copy serves different clients, so
 * it is not fenced.
 */
function isCopyOf(a: HostFacts, b: HostFacts): boolean {
  const isElsewhere = ({ id, peerUrls }: MemberRow): boolean =>
    b.member?.members.some((row) => row.id === id && !isAt(row, peerUrls)) === true;
  // A restore derives member IDs from its flags, so two restores can give different hosts one ID.
  const hasCopiedIds =
    isSameCluster(a.cluster, b.cluster) ||
    descendsFrom(a, b) ||
    descendsFrom(b, a) ||
    succeedOneCluster(a, b);
  return (
    isMovedCopy(a, b) ||
    isMovedCopy(b, a) ||
    (hasCopiedIds && a.member?.members.some(isElsewhere) === true) ||
    !(lists(a, b) || lists(b, a) || succeedOneCluster(a, b))
  );
}

/**
 * Whether `host` is taken for a copy. A restore registers whatever URL its flags give, so that URL
 * proves nothing if the cluster of `other` lists the restored host's real address.
 */
function isMovedCopy(host: HostFacts, other: HostFacts): boolean {
  const isRestoredInPlace =
    host.member?.isJustRestored === true && host.originalAt === undefined && lists(other, host);
  return isTakenForCopy(host) && !isRestoredInPlace;
}

/** Whether the cluster of `host` was recovered from that of `other`, or from a copy of it. */
function descendsFrom(host: HostFacts, other: HostFacts): boolean {
  return (
    succeeds(host, other.cluster) ||
    isRecoveredFrom(host, other) ||
    isSameCluster(host.member?.record?.copiedFrom, other.cluster)
  );
}

/**
 * Whether both hosts' clusters replaced the same cluster independently, as when `holdfast disaster`
 * ran on two survivors that could not reach each other.
 */
export function succeedOneCluster(a: HostFacts, b: HostFacts): boolean {
  if (isSameCluster(a.cluster, b.cluster) || isRecoveredFrom(a, b) || isRecoveredFrom(b, a))
    return false;
  return a.member?.record?.predecessors.some((lost) => succeeds(b, lost)) === true;
}

/** Whether the cluster of `host` was created by an offline recovery from the cluster of `other`. */
function isRecoveredFrom(host: HostFacts, other: HostFacts): boolean {
  return (
    host.member?.record?.unsettled?.some((lost) => isSameCluster(lost, other.cluster)) === true
  );
}

/** Whether `a` has removed the leader `b` and most of its voters, as --force-new-cluster does. */
function hasRemoved(a: HostFacts, b: HostFacts): boolean {
  const { removed = [], members = [] } = a.member ?? {};
  const voters = voterRows(b.member);
  const gone = voters.filter(({ id }) => members.every((row) => row.id !== id));
  return (
    isSameCluster(a.cluster, b.cluster) &&
    removed.includes(b.member?.id ?? "") &&
    2 * gone.length > voters.length
  );
}

/** Positive if side `a` should serve, and negative if side `b` should. */
function compareSides(a: Side, b: Side): number {
  const [first, second] = [rankOf(a, b), rankOf(b, a)];
  const order = first.map((one, at) => one - (second[at] ?? 0)).find((one) => one !== 0);
  const keyOf = ({ leader: { cluster, member } }: Side): string =>
    JSON.stringify([cluster?.id, cluster?.incarnation, member?.members.map(({ id }) => id).sort()]);
  return order ?? compareKeys(keyOf(a), keyOf(b));
}

/** The criteria for choosing the serving side, most important first. Higher values win. */
function rankOf(side: Side, other: Side): number[] {
  const [own, theirs] = [side.leader, other.leader];
  const { member, lineage } = own;
  const isChosen =
    succeeds(own, theirs.cluster) ||
    isRecoveredFrom(own, theirs) ||
    overrules(lineage, theirs.lineage) ||
    hasRemoved(own, theirs);
  // Collect in `common` the voters from before the split. A side's voter list dates from before the
  // split if the side still lists a host of the other side.
  const isListed = side.hosts.some((host) => lists(theirs, host));
  const common = [
    ...(other.hosts.some((host) => lists(own, host)) ? voterRows(member) : []),
    ...(isListed ? voterRows(theirs.member) : []),
  ];
  const hasData = lineage?.spans.length !== 0 || lineage.unnamedUpTo > 0;
  return [
    Number(isChosen),
    Number(hasData),
    Number(member?.isJustRestored !== true || !isListed),
    // Prefer the side that already serves, so that later host failures do not move the clients.
    Number(member?.isFenced !== true),
    side.hosts.filter(({ peerUrls }) => common.some((row) => isAt(row, peerUrls))).length,
    Number(coverage(lineage, theirs.lineage) === "holds"),
    voterRows(member).length,
  ];
}

function reasonOf({ member }: HostFacts, { hosts }: Side): string {
  return member?.isJustRestored === true
    ? `it was restored from a backup, but the old cluster still runs on ${namesOf(hosts)}`
    : `the cluster has split, and the side of ${namesOf(hosts)} serves the clients`;
}
