/**
 * Lets a host without an agent join the side of a fork that an operator chose. The leader of that
 * side works out from the host's report that the host must rejoin, and adds a learner at the host's
 * address. The host then starts as that learner. Pure.
 */
import type { HostFacts, Hosts, MemberRow } from "./facts.ts";
import { hasAgent, isAt } from "./hosts.ts";
import { verdictOn } from "./verdict.ts";

export type SeatStep =
  | { readonly kind: "add"; readonly peerUrls: readonly string[] }
  | { readonly kind: "remove"; readonly id: string };

/** The member that `leader` has added for `host`, and that has not started yet. */
export function seatOf(host: HostFacts, leader: HostFacts): MemberRow | undefined {
  return leader.member?.members.find(
    (row) => isAt(row, host.peerUrls) && row.clientUrls.length === 0 && row.id !== host.member?.id,
  );
}

/** If `self` is the leader: the next membership change needed to let a replaced host join. */
export function nextSeatStep([self, ...others]: Hosts): SeatStep | undefined {
  const host = others.find((other) => {
    if (hasAgent(other) || other.replacedBy === undefined) return false;
    const verdict = verdictOn([other, self]);
    return verdict.kind === "leave" && verdict.reason === "disaster" && !seatOf(other, self);
  });
  if (host === undefined) return undefined;
  const old = self.member?.members.find((row) => isAt(row, host.peerUrls));
  return old ? { kind: "remove", id: old.id } : { kind: "add", peerUrls: host.peerUrls };
}

/**
 * Whether this member must be stopped, because no peer will tell it to: the entry that added it was
 * rolled back, or only hosts that it does not dial know of its removal. Call only after a
 * "stop-removed" verdict.
 */
export function isUnlisted([self, ...others]: Hosts): boolean {
  const { id = "", leader, hasLostData, members = [] } = self.member ?? {};
  if (leader !== undefined || hasLostData === true) return false;
  const removers = others.filter(({ member }) => member?.removed.includes(id));
  if (removers.length === 0) return true;
  // A member without an incarnation may have started on an empty disk, and then rejoins by itself.
  if (self.cluster?.incarnation === undefined) return false;
  const isOnServingSide = [self, ...others].some(
    ({ member }) =>
      member?.members.some((row) => row.id === id) &&
      (member.isIncumbent || member.leader !== undefined),
  );
  const isTold = removers.some(({ peerUrls }) => members.some((row) => isAt(row, peerUrls)));
  return !isOnServingSide && !isTold;
}
