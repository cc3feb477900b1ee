/** Reports a fork to `holdfast health`. Pure. */
import { coverage, forkSides, type Lineage } from "#lineage";
import { diagnose, type Finding, type ForkSide, type Place } from "#runbook";
import type { HostFacts, Hosts } from "./facts.ts";
import { areRelated, hasOwnWrites, writesToPreserve } from "./forks.ts";
import { isLeader, isSameCluster, leaderAmong, mayYetApply, withReplacedStopped } from "./hosts.ts";
import { hasLeader, originOf, sideOf } from "./sides.ts";

/**
 * Whether `leader` may only appear to lack writes of `host`, because the
 * leader's report is older than those writes. This happens just after a member is removed. A leader
 * that really lacks the writes reports the fork itself.
 */
function mayBeOutdated(leader: HostFacts, host: HostFacts): boolean {
  const { member, lineage } = leader;
  const id = host.member?.id ?? host.stored?.memberId;
  return (
    member !== undefined &&
    (!member.removed.some((removed) => removed === id) || mayYetApply(leader, host.lineage)) &&
    member.applied < (host.lineage?.spans.at(-1)?.index ?? 0) &&
    coverage(host.lineage, lineage) === "holds"
  );
}

interface Holder {
  readonly name: string;
  readonly lineage: Lineage;
}

/**
 * The finding of a member that has met `peers` on another timeline in Raft. The hosts' facts also
 * tell who serves and why, but may not have arrived yet.
 */
export function metForkFinding(
  own: Holder,
  peers: readonly Holder[],
  hosts: Hosts | undefined,
  place: Place | undefined,
): Finding {
  const [finding] = hosts === undefined ? [] : forkFindings(hosts, place);
  return finding ?? diagnose("history-fork", { name: "", place, ...forkSides(own, peers) });
}

/**
 * Returns the fork findings of this host, `hosts[0]`. If it is a leader, it reports the hosts with
 * writes that it lacks. If it has no leader, it reports the leaders that lack some of its writes,
 * because it may be the only endpoint that an operator queries. If no host is a leader, it reports
 * the hosts from which it has forked.
 */
export function forkFindings(hosts: Hosts, place?: Place): Finding[] {
  const [self, ...others] = withReplacedStopped(hosts);
  const lacks = (leader: HostFacts, host: HostFacts): boolean =>
    isLeader(leader) &&
    (leader.member?.isServing === true || leader.member?.isFenced === true) &&
    hasOwnWrites(host, leader);
  const isLed = others.some(isLeader);
  const isForked = (other: HostFacts): boolean =>
    areRelated(self, other) &&
    coverage(self.lineage, other.lineage) === "lacks" &&
    coverage(other.lineage, self.lineage) === "lacks";
  const apart = others.filter(
    (other) =>
      writesToPreserve(other) !== undefined &&
      (self.member?.leader === undefined
        ? (lacks(other, self) && !mayBeOutdated(other, self)) || (!isLed && isForked(other))
        : lacks(self, other)),
  );
  const [own, ...theirs] = [self, ...apart].flatMap((host) => {
    const lineage = writesToPreserve(host);
    return lineage === undefined ? [] : [{ name: host.name, lineage }];
  });
  const rival = leaderAmong(apart) ?? apart[0];
  if (own === undefined || rival === undefined || theirs.length < apart.length) return [];
  const sides = forkSides(own, theirs);
  const serves = (host: HostFacts): boolean => hasLeader(host) && host.member?.isFenced !== true;
  const namesWith = (side: readonly HostFacts[]): string[] => [
    ...new Set(side.flatMap((host) => sideOf(host, others).hosts.map(({ name }) => name))),
  ];
  const firstOf = (side: readonly HostFacts[]): ForkSide["at"] => {
    const [name = ""] = namesWith(side).sort();
    const { dataDirectory } = hosts.find((host) => host.name === name) ?? {};
    return dataDirectory === undefined ? undefined : { name, dataDirectory };
  };
  const isRestoredApart =
    isSameCluster(self.cluster, rival.cluster) &&
    [self, rival].every(({ member }) => member?.isJustRestored === true);
  const hasOtherSnapshot = isRestoredApart || undefined;
  return [
    diagnose("history-fork", {
      name: "",
      place,
      ours: {
        ...sides.ours,
        hosts: namesWith([self]),
        origin: originOf(self, rival),
        serves: serves(self),
        at: firstOf([self]),
        hasOtherSnapshot,
      },
      theirs: {
        ...sides.theirs,
        hosts: namesWith(apart),
        origin: originOf(rival, self),
        serves: apart.some(serves),
        at: firstOf(apart),
      },
    }),
  ];
}
