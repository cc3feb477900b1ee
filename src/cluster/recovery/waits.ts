/**
 * A side that has found another side serving waits for it. The leader begins the wait, its
 * followers take it over, and each host stores it. This file decides when a wait ends. Pure.
 *
 * Invariant: neither time nor silence ends a wait. Only an operator's choice does, or a report.
 */
import { assert } from "#base";
import { quorumSize } from "#quorum";
import type { HostFacts, Wait } from "./facts.ts";
import { areInStep } from "./forks.ts";
import { isAt, isSameCluster, namesOf, voterRows } from "./hosts.ts";
import { compareSides, hasLeader, isServing, leads, type Side, sideOf } from "./sides.ts";

/** The wait that the leader `self` begins when it has found that `theirs` serves. */
export function waitFor({ head, hosts }: Side, self: HostFacts): Wait {
  assert(head.cluster !== undefined, "a side that serves has a cluster");
  return {
    cluster: head.cluster,
    names: namesOf(hosts),
    voterUrls: voterRows(head.member).flatMap(({ peerUrls }) => peerUrls.slice(0, 1)),
    // Keep the index of a wait that goes on, so that the stored wait changes only with that side.
    index: standingWait(self, [])?.index ?? self.member?.applied ?? 0,
  };
}

export function waitText({ names }: Wait): string {
  return `it waits for ${names}, which served the clients; start that side if it is down`;
}

/** The wait of this host or of its side, unless it has ended. */
export function standingWait(self: HostFacts, others: readonly HostFacts[]): Wait | undefined {
  const side = sideOf(self, others);
  // A peer that serves has seen the end of the wait, which this host has missed.
  if (isServing(side)) return undefined;
  // The next leader must wait too, even if it was down when the wait began.
  const isPeer = (host: HostFacts): boolean =>
    side.hosts.includes(host) ||
    (isSameCluster(host.cluster, self.cluster) &&
      !isSameCluster(host.waitsFor?.cluster, self.cluster));
  return [side.hosts.find(leads), self, ...others.filter(isPeer)]
    .flatMap((host) => host?.waitsFor ?? [])
    .find((wait) => !hasEnded(wait, self, others));
}

function hasEnded(wait: Wait, self: HostFacts, others: readonly HostFacts[]): boolean {
  const choice = self.lineage?.spans.findLast(({ writes }) => writes === 0);
  if (choice !== undefined && choice.index > wait.index) return true;
  const isOurs = (host: HostFacts): boolean =>
    isSameCluster(wait.cluster, self.cluster)
      ? host === self || areInStep(self, host)
      : host.hasData && isSameCluster(host.cluster, self.cluster);
  // An empty host has not left that side: its volume may only be unmounted.
  const left = [self, ...others].filter(
    (host) => isOurs(host) || isSameCluster(host.replacedBy, self.cluster),
  );
  const rest = wait.voterUrls.filter((url) => !left.some((host) => isAt(host, [url])));
  if (rest.length < quorumSize(wait.voterUrls.length)) return true;
  // Two sides that decided at the same moment can wait for each other. One of them goes on.
  return others.some(
    (host) =>
      hasLeader(host) &&
      !isOurs(host) &&
      isAt(host, rest) &&
      isSameCluster(host.waitsFor?.cluster, self.cluster) &&
      compareSides(sideOf(self, others), sideOf(host, others)).wins,
  );
}
