/**
 * The rules that decide which of two sides of a split serves clients. Pure.
 *
 * 1. The side that an operator chose, after being shown both.
 * 2. The side that already serves. A side that starts later waits, and goes on waiting.
 * 3. A recovery that has accepted writes. So does a restore or --force-new-cluster, unless the
 *    original serves too, since nobody was shown it. One without writes gives way to the original.
 * 4. If both serve, the side with more voters. Otherwise the IDs.
 *
 * Invariant: two sides with the same facts rank each other the same way.
 */
import { assert, compareKeys } from "#base";
import { coverage, isWithout, knowsPartOf, overrules } from "#lineage";
import type { HostFacts } from "./facts.ts";
import { areInStep } from "./forks.ts";
import {
  isChosen,
  isLeader,
  isRecoveredFrom,
  isSameCluster,
  succeeds,
  voterRows,
} from "./hosts.ts";

/** The hosts that follow one leader. */
export interface Side {
  /** The host whose data stands for the side: the leader, if its lineage is known. */
  readonly head: HostFacts;
  readonly hosts: readonly HostFacts[];
}

/** Why one side serves in place of another. */
export type Rule = "chosen" | "serving" | "writes" | "ids";

/** Whether the member leads. A sole voter counts, since it elects itself as soon as it starts. */
export function leads(host: HostFacts): boolean {
  const [only, ...more] = voterRows(host.member);
  return isLeader(host) || (only !== undefined && more.length === 0 && only.id === host.member?.id);
}

/** Whether the member is part of a side that could serve clients. */
export function hasLeader(host: HostFacts): boolean {
  const { member, replacedBy } = host;
  if (member === undefined || member.hasLostData === true || replacedBy !== undefined) return false;
  return member.leader !== undefined || leads(host);
}

export function sideOf(host: HostFacts, all: readonly HostFacts[]): Side {
  const hosts = [host, ...all.filter((one) => areInStep(host, one))];
  return { head: hosts.find((one) => leads(one) && one.omitsLineage !== true) ?? host, hosts };
}

/** Whether side `a` serves in place of side `b`, and by which rule. */
export function compareSides(a: Side, b: Side): { readonly wins: boolean; readonly rule: Rule } {
  const [order, rule] = orderOf(a, b);
  assert(order + orderOf(b, a)[0] === 0, "both sides of a split choose the same one");
  return { wins: order >= 0, rule };
}

function orderOf(a: Side, b: Side): [number, Rule] {
  // The previous release ranks a restore like a recovery, and both sides must rank alike.
  const bothServe = [a, b].every((side) => isServing(side) && side.head.listedUrls !== undefined);
  const orders: [number, Rule][] = [
    [Number(isChosen(a.head, b.head)) - Number(isChosen(b.head, a.head)), "chosen"],
    [serviceOf(a) - serviceOf(b), "serving"],
    [claimOf(a.head, b.head, bothServe) - claimOf(b.head, a.head, bothServe), "writes"],
    [bothServe ? voterRows(a.head.member).length - voterRows(b.head.member).length : 0, "ids"],
  ];
  return orders.find(([order]) => order !== 0) ?? [compareKeys(keyOf(a), keyOf(b)), "ids"];
}

const Service = { WAITS: 0, STARTS: 1, SERVES: 2 } as const;

/** Whether a host of the side has been serving clients. It then speaks for all of them. */
export function isServing({ hosts }: Side): boolean {
  return hosts.some(({ member }) => member?.isIncumbent);
}

/** A follower's fence alone does not count, because its leader may decide otherwise. */
export function isWaiting(side: Side): boolean {
  const isFenced = ({ member }: HostFacts): boolean => member?.isFenced === true;
  const isBinding = (host: HostFacts): boolean =>
    host.waitsFor !== undefined || (leads(host) && isFenced(host));
  return !isServing(side) && (side.hosts.some(isBinding) || side.hosts.every(isFenced));
}

function serviceOf(side: Side): number {
  return isServing(side) ? Service.SERVES : isWaiting(side) ? Service.WAITS : Service.STARTS;
}

const Claim = {
  NO_DATA: 0,
  UNUSED: 1,
  UNASKED: 2,
  NO_OWN_WRITES: 3,
  OWN_WRITES: 4,
  USED: 5,
} as const;

function claimOf(host: HostFacts, other: HostFacts, bothServe: boolean): number {
  const { lineage } = host;
  const origin = originOf(host, other);
  if (origin !== undefined) {
    if (!hasAcceptedWrites(host, other)) return Claim.UNUSED;
    const wasAsked = origin === "recovered" && !hasRemoved(host, other);
    return bothServe && !wasAsked ? Claim.UNASKED : Claim.USED;
  }
  if (lineage?.spans.length === 0 && lineage.unnamedUpTo === 0) return Claim.NO_DATA;
  return isWithout(other.lineage, lineage) ? Claim.OWN_WRITES : Claim.NO_OWN_WRITES;
}

/** How the timeline of `host` left that of `other`. Undefined if no operator began it. */
export function originOf(host: HostFacts, other: HostFacts): "recovered" | "restored" | undefined {
  if (hasRemoved(host, other)) return "recovered";
  const { member, lineage } = host;
  if (isSameCluster(host.cluster, other.cluster)) return undefined;
  if (member?.isJustRestored === true) return "restored";
  if (isRecoveredFrom(host, other)) return "recovered";
  const origin = member?.record?.isFromBackup === true ? "restored" : "recovered";
  // A cluster also lists one that it was chosen over, which need not be its ancestor.
  if (succeeds(host, other.cluster) && !overrules(lineage, other.lineage)) return origin;
  const isOwn = decisionIn(host, other) >= 0 || !knowsPartOf(lineage, other.lineage);
  if (member?.isRestored !== true || !isOwn) return undefined;
  return member.record?.formerUrls === undefined ? "restored" : origin;
}

/** The position of the first restore, recovery or choice of `host` that `other` does not hold. */
function decisionIn({ lineage }: HostFacts, other: HostFacts): number {
  const held = new Set(other.lineage?.spans.map(({ name }) => name));
  return lineage?.spans.findIndex(({ name, writes }) => writes === 0 && !held.has(name)) ?? -1;
}

/** Whether `host` has accepted a write since it was restored or recovered. */
function hasAcceptedWrites(host: HostFacts, other: HostFacts): boolean {
  if (host.member?.isJustRestored === true) return false;
  const at = decisionIn(host, other);
  // --force-new-cluster and etcdutl record no decision.
  if (at < 0) return coverage(other.lineage, host.lineage) === "lacks";
  return host.lineage?.spans.slice(at).some(({ writes }) => writes > 0) === true;
}

/** Whether `a` has removed the member `b` and most of its voters, as --force-new-cluster does. */
export function hasRemoved(a: HostFacts, b: HostFacts): boolean {
  const { removed = [], members = [] } = a.member ?? {};
  const voters = voterRows(b.member);
  const gone = voters.filter(({ id }) => members.every((row) => row.id !== id));
  return (
    isSameCluster(a.cluster, b.cluster) &&
    removed.includes(b.member?.id ?? "") &&
    2 * gone.length > voters.length
  );
}

function keyOf({ head: { cluster, member } }: Side): string {
  const ids = member?.members.map(({ id }) => id).sort();
  return JSON.stringify([cluster?.id, cluster?.incarnation, ids]);
}
