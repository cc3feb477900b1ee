/**
 * Finds the other side of a split, and fences this host if that side is the one to serve. Pure.
 *
 * The members of a fenced side refuse clients, but keep their data and their leader. So both sides
 * go on seeing the same facts, and an operator can choose either.
 */
import { areForked, coverage } from "#lineage";
import type { HostFacts, MemberRow, Wait } from "./facts.ts";
import { areRelated } from "./forks.ts";
import {
  isAt,
  isLeader,
  isRecoveredFrom,
  isSameCluster,
  isTakenForCopy,
  lists,
  namesOf,
  shareAddress,
  succeeds,
} from "./hosts.ts";
import {
  compareSides,
  hasLeader,
  hasRemoved,
  isWaiting,
  leads,
  originOf,
  type Rule,
  type Side,
  sideOf,
} from "./sides.ts";
import { standingWait, waitFor, waitText } from "./waits.ts";

export interface Fenced {
  readonly kind: "fence";
  readonly reason: string;
  /**
   * What the host stores. Undefined on a follower whose leader has not decided: such a fence lasts
   * only as long as its cause, and binds no other host.
   */
  readonly wait: Wait | undefined;
}

/** Returns the verdict that fences the running member of `self`, or undefined if it may serve. */
export function fenceOf(self: HostFacts, others: readonly HostFacts[]): Fenced | undefined {
  const ours = sideOf(self, others);
  const wait = standingWait(self, others);
  const rivals = others.filter((host) => hasLeader(host) && !ours.hosts.includes(host));
  for (const rival of hasLeader(self) ? rivals : []) {
    const theirs = sideOf(rival, others);
    if (isWaiting(theirs) || !areSplit(ours.head, theirs.head)) continue;
    const { wins, rule } = compareSides(ours, theirs);
    // A follower may lag, so it leaves a comparison of writes to its leader.
    if (wins || (!leads(ours.head) && (rule === "writes" || rule === "ids"))) continue;
    const reason = reasonOf(ours, theirs, rule);
    return { kind: "fence", reason, wait: leads(self) ? waitFor(theirs, self) : wait };
  }
  if (wait !== undefined) return { kind: "fence", reason: waitText(wait), wait };
  if (!ours.hosts.some((host) => host !== self && isLeader(host) && host.member?.isFenced))
    return undefined;
  return { kind: "fence", reason: "another side of the cluster serves the clients", wait };
}

/** Whether the two hosts are on different timelines that serve the same clients. */
function areSplit(a: HostFacts, b: HostFacts): boolean {
  if (b.omitsLineage === true || !areRelated(a, b) || isCopyOf(a, b)) return false;
  if (!isSameCluster(a.cluster, b.cluster)) return true;
  // Within one cluster, only leaders count: a follower may just not know yet that it was removed.
  if (!leads(a) || !isLeader(b)) return false;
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
    !(shareAddress(a, b) || succeedOneCluster(a, b))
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

function reasonOf(ours: Side, theirs: Side, rule: Rule): string {
  const names = namesOf(theirs.hosts);
  if (rule === "chosen") return `an operator chose to keep the data of ${names}`;
  const origin = originOf(ours.head, theirs.head);
  if (origin === "restored" && originOf(theirs.head, ours.head) === undefined)
    return `it was restored from a backup, but the old cluster still runs on ${names}`;
  if (origin === "recovered" && originOf(theirs.head, ours.head) === undefined)
    return `it was recovered as a new cluster, but the old cluster still runs on ${names}`;
  return `the cluster has split, and the side of ${names} serves the clients`;
}
