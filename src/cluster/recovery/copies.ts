/**
 * Decides which host runs a member when two hosts have its data, as after a machine was cloned. The
 * host at the address in the member list is preferred. Pure.
 */
import { sharesUrl } from "#base";
import { coverage, mayHaveWrittenAlone, standing } from "#lineage";
import type { HostFacts, MemberFacts } from "./facts.ts";
import { storedWritesIn } from "./forks.ts";
import { isLeader, isSameCluster, isTakenForCopy, preferredHost, voterRows } from "./hosts.ts";

export type CopyDecision =
  /** Stops the member and keeps its data. */
  | { readonly kind: "suspend"; readonly reason: string }
  /** Moves the data aside. */
  | { readonly kind: "discard-copy" }
  | { readonly kind: "wait"; readonly reason: string };

function memberIdOf({ member, stored }: HostFacts): string | undefined {
  return member?.id ?? stored?.memberId;
}

/**
 * Decides what `self` does if another host also has the data of its member. Returns undefined if
 * `self` may run the member.
 */
export function decideCopy(
  self: HostFacts,
  others: readonly HostFacts[],
): CopyDecision | undefined {
  const id = memberIdOf(self);
  if (id === undefined) return undefined;
  const storedUrls = self.stored?.peerUrls ?? [];
  const own = others.filter(({ cluster }) => isSameCluster(cluster, self.cluster));
  // The host that this data was copied from may be starting too, and not report its member yet.
  const starting = others.filter(
    (host) =>
      self.member === undefined &&
      host.hasData &&
      memberIdOf(host) === undefined &&
      sharesUrl(host.peerUrls, storedUrls),
  );
  const rivals = [...own.filter((host) => memberIdOf(host) === id), ...starting];
  const [rival] = rivals;
  if (rival === undefined) return undefined;

  const newest = newestMember([self, ...own]);
  const listedUrls = newest?.members.find((row) => row.id === id)?.peerUrls ?? storedUrls;
  const preferred = preferredHost([self, ...rivals], listedUrls) ?? self;
  const reasonFor = ({ name, peerUrls }: HostFacts): string =>
    `${name} at ${peerUrls.join(",")} also has the data of member ${id}, which can run on one ` +
    "host only; on the clone, stop the agent, empty the data directory and set --host-id";
  if (preferred === self) {
    const running = self.member === undefined ? rivals.find(({ member }) => member) : undefined;
    return running && { kind: "wait", reason: reasonFor(running) };
  }
  const reason = reasonFor(preferred);
  if (self.member !== undefined)
    return keepsServing(self, preferred) ? undefined : { kind: "suspend", reason };
  const { isServing, leader } = preferred.member ?? {};
  const mayHaveOwnWrites =
    sharesUrl(self.peerUrls, storedUrls) &&
    mayHaveWrittenAlone(preferred.lineage, self.lineage, voterRows(preferred.member).length);
  const isSettled = isServing && leader !== undefined && sharesUrl(preferred.peerUrls, listedUrls);
  return isSettled && !mayHaveOwnWrites ? { kind: "discard-copy" } : { kind: "wait", reason };
}

/**
 * Whether `self` keeps running its member although the clone `preferred` has priority. It does if
 * the clone cannot safely take over.
 */
function keepsServing(self: HostFacts, preferred: HostFacts): boolean {
  if (self.member?.leader === undefined) return false;
  // Two copies of a single voter may both be accepting writes. Only an operator can choose.
  if (isLeader(self) && isLeader(preferred)) return true;
  if (coverage(preferred.lineage, self.lineage) === "lacks") return true;
  return preferred.member?.leader === undefined && !isTakenForCopy(self);
}

/**
 * The running member with the newest data. Compares writes first, because the log indexes of clones
 * that ran separately are not comparable.
 */
function newestMember(hosts: readonly HostFacts[]): MemberFacts | undefined {
  const running = hosts.filter(({ member }) => member !== undefined);
  return running
    .filter((host) =>
      running.every((other) => standing(storedWritesIn(host), storedWritesIn(other)) !== "behind"),
    )
    .flatMap(({ member }) => member ?? [])
    .sort((a, b) => b.applied - a.applied)[0];
}

export function copyText({ cluster, hasData }: HostFacts, url: string): string {
  return (
    `this host's data directory comes from cluster ${cluster?.id}, which was found at ${url}, ` +
    "and --join does not lead there, so the host stays out of service. If it is a copy that " +
    'should become a separate cluster, run "holdfast disaster DATA-DIR" on one ' +
    `copy${hasData ? "" : " that has data"}. If the host has moved and belongs to that ` +
    `cluster, add ${url} to --join`
  );
}
