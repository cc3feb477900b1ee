/** Reports a fork to `holdfast health`. Pure. */
import { coverage, forkSides } from "#lineage";
import { diagnose, type Finding } from "#runbook";
import type { HostFacts, Hosts } from "./facts.ts";
import { areRelated, hasOwnWrites, writesToPreserve } from "./forks.ts";
import { isLeader, withReplacedStopped } from "./hosts.ts";

/**
 * Whether the leader's report may simply predate the last writes that it sent to `host`, as just
 * after a removal. If the leader really lacks those writes, it reports the fork itself.
 */
function mayBeOutdated({ member, lineage }: HostFacts, host: HostFacts): boolean {
  const id = host.member?.id ?? host.stored?.memberId;
  return (
    member !== undefined &&
    !member.removed.some((removed) => removed === id) &&
    member.applied < (host.lineage?.spans.at(-1)?.index ?? 0) &&
    coverage(host.lineage, lineage) === "holds"
  );
}

/**
 * A leader reports the hosts with writes that it lacks. A member without a leader reports the
 * leaders that lack writes of its own, since it may be the only endpoint that an operator asks. If
 * nobody leads, it reports the hosts from which it has forked.
 */
export function forkFindings(hosts: Hosts): Finding[] {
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
  const [own, ...apart] = [
    self,
    ...others.filter((other) =>
      self.member?.leader === undefined
        ? (lacks(other, self) && !mayBeOutdated(other, self)) || (!isLed && isForked(other))
        : lacks(self, other),
    ),
  ].flatMap((host) => {
    const lineage = writesToPreserve(host);
    return lineage === undefined ? [] : [{ name: host.name, lineage }];
  });
  if (own === undefined || apart.length === 0) return [];
  return [diagnose("history-fork", { name: "", ...forkSides(own, apart) })];
}
