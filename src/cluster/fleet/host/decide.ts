/**
 * Decides an agent's next step, once its supervisor has found that the host may use its data. Pure.
 */
import { sharesUrl } from "#base";
import {
  type ClusterRef,
  copyText,
  givesWayTo,
  hasAddress,
  type HostFacts,
  isLeader,
  isSameCluster,
  isServingLeader,
  leaderAmong,
  type MemberRow,
  namesOf,
  successorOf,
} from "#recovery";
import { hasSameUrls, type HostReport } from "../report.ts";
import {
  type BootstrapDecision,
  decideBootstrap,
  type BootstrapVote,
  orphanedWalText,
} from "./bootstrap.ts";

export type HostDecision =
  | BootstrapDecision
  | { readonly kind: "none" | "resume" | "restart" }
  /** A standby forgets its cluster, which no longer exists. */
  | { readonly kind: "forget" }
  /** Becomes a standby of the cluster. */
  | { readonly kind: "enter"; readonly cluster: ClusterRef }
  | {
      readonly kind: "join";
      readonly cluster: ClusterRef;
      readonly id: string;
      readonly members: readonly MemberRow[];
      /**
       * The minor version of etcd that the cluster stays at, if its members were imported from
       * etcd.
       */
      readonly keptMinorVersion?: number;
    };

/**
 * Decides what this host does next, such as resuming its member, joining a cluster or waiting.
 *
 * `memberUrls` are the members' peer URLs from when this standby's cluster last had a leader.
 * `holders` are the hosts last seen with data, tracked while this host has no cluster.
 * `plain` are the hosts without an agent.
 */
export function decideHost(
  self: HostReport,
  others: readonly HostReport[],
  bootstrapVote: BootstrapVote | undefined,
  memberUrls: readonly string[] = [],
  holders: readonly HostReport[] = [],
  plain: readonly HostFacts[] = [],
): HostDecision {
  const own = others.filter(({ cluster }) => isSameCluster(cluster, self.cluster));
  const leader = leaderAmong([self, ...own])?.member;
  const successor = successorOf(self, [...others, ...plain]);
  if (successor !== undefined) return { kind: "enter", cluster: successor };
  if (self.originalAt !== undefined)
    return { kind: "wait", reason: copyText(self, self.originalAt) };
  if (self.hasData && self.member === undefined) return { kind: "resume" };
  if (self.cluster === undefined) return findCluster(self, others, bootstrapVote, holders);

  if (leader?.record?.restart?.current?.boot === self.boot) return { kind: "restart" };
  if (self.member !== undefined) return { kind: "none" };
  if (leader === undefined) {
    if (isBeingRestored(self.cluster, memberUrls, others)) return { kind: "forget" };
    return { kind: "wait", reason: leaderless(self.cluster, [self, ...others], plain) };
  }
  const row = leader.members.find(({ peerUrls }) => hasSameUrls(peerUrls, self.peerUrls));
  if (row?.isLearner !== true || leader.record?.invited?.ticket !== self.ticket) {
    return { kind: "none" };
  }
  const kept = own.flatMap(({ member }) => member?.keptMinorVersion ?? []);
  const join = {
    kind: "join",
    cluster: self.cluster,
    id: row.id,
    members: leader.members,
  } as const;
  return kept.length === 0 ? join : { ...join, keptMinorVersion: Math.min(...kept) };
}

/**
 * Updates the list of hosts that were last seen with member data. A host that stops responding
 * stays in the list until a host with the same ID or address responds.
 */
export function holdersAfter(
  holders: readonly HostReport[],
  [self, ...others]: readonly [HostReport, ...HostReport[]],
): HostReport[] {
  if (self.hasData || self.cluster !== undefined) return [];
  const isSilent = ({ id, peerUrls }: HostReport): boolean =>
    !others.some((other) => other.id === id || sharesUrl(other.peerUrls, peerUrls));
  return [
    ...holders.filter(isSilent),
    ...others.filter(({ cluster, hasData }) => hasData && cluster),
  ];
}

function findCluster(
  self: HostReport,
  others: readonly HostReport[],
  bootstrapVote: BootstrapVote | undefined,
  holders: readonly HostReport[],
): HostDecision {
  const leaders = others.filter(
    (host) => isServingLeader(host) && !others.some((other) => givesWayTo(host, other, others)),
  );
  const cluster = leaders[0]?.cluster;
  if (cluster === undefined) {
    if (holders.length === 0 || others.some(({ hasData }) => hasData))
      return decideBootstrap(self, others, bootstrapVote);
    const reason =
      `not creating a cluster, because ${namesOf(holders)} had data and no longer responds; ` +
      `start it, or restart the agent on ${self.name} if it is lost for good`;
    return { kind: "wait", reason };
  }
  if (leaders.every((host) => isSameCluster(host.cluster, cluster)))
    return { kind: "enter", cluster };
  const reason = `${namesOf(leaders)} lead different clusters; stop the hosts of the wrong one`;
  return { kind: "wait", reason };
}

/**
 * Whether a standby's cluster is lost and a restored cluster is replacing it. Every former member's
 * host must respond without the old data, and some host must either have a backup to restore or
 * already be a leader.
 */
function isBeingRestored(
  cluster: ClusterRef,
  memberUrls: readonly string[],
  others: readonly HostReport[],
): boolean {
  const mayHoldIt = (host: HostReport): boolean =>
    host.hasData && (host.cluster === undefined || isSameCluster(host.cluster, cluster));
  return (
    memberUrls.length > 0 &&
    memberUrls.every((url) => others.some(({ peerUrls }) => hasAddress(peerUrls, url))) &&
    !others.some(mayHoldIt) &&
    others.some((host) => host.backups === "restorable" || isLeader(host))
  );
}

function leaderless(
  cluster: ClusterRef,
  all: readonly HostReport[],
  plain: readonly HostFacts[],
): string {
  const { id } = cluster;
  const own = all.filter((host) => isSameCluster(host.cluster, cluster));
  const ownPlain = plain.filter((host) => isSameCluster(host.cluster, cluster));
  const leader = leaderAmong(ownPlain);
  if (leader !== undefined)
    return (
      `the leader, ${leader.name}, has no agent; restart it as "holdfast agent", so that it adds ` +
      "this host"
    );
  if ([...own, ...ownPlain].some(({ hasData }) => hasData))
    return `no host that responds leads cluster ${id}`;
  const orphans = orphanedWalText(all);
  if (orphans !== undefined) return `no member of cluster ${id} runs, and ${orphans}`;
  return `no member of cluster ${id} responds; start them, or see docs/operating/fleet.md#restore`;
}
