/**
 * Decides which members are right when digests differ: a strict majority of the voters (pure).
 *
 * Digests that differ once differ forever, so one comparison tells whether a member agrees with the
 * leader. Members that disagree with it are compared with each other at an index they all reported.
 */
import { quorumSize } from "#quorum";
import type { StateDigest } from "#wire";
import { sameDigest } from "./state-chain.ts";

/** What is known of one other member. */
export interface PeerAgreement {
  readonly id: bigint;
  readonly isVoter: boolean;
  /** Whether the peer's state digest matches the local one; undefined if not compared yet. */
  readonly agrees: boolean | undefined;
  /** The peer's latest digests, oldest first. Used to compare disagreeing peers with each other. */
  readonly reports: readonly StateDigest[];
}

export type DigestVerdict =
  /** No member's digest is known to differ. */
  | { readonly kind: "alike" }
  /** Some digests differ, and more reports are needed to find the majority. */
  | { readonly kind: "undecided" }
  /** A strict majority of the voters agrees with this member; those in `wrong` do not. */
  | { readonly kind: "others"; readonly wrong: readonly bigint[] }
  /** A strict majority of the voters agrees with each other, and not with this member. */
  | { readonly kind: "self"; readonly right: readonly bigint[] }
  /** All voters have been compared, and no digest has a strict majority. */
  | { readonly kind: "split" };

/**
 * Decides by majority which members have diverged. `isVoter` is whether the local member is a
 * voter.
 */
export function verdictOf(others: readonly PeerAgreement[], isVoter: boolean): DigestVerdict {
  const wrong = others.filter(({ agrees }) => agrees === false);
  if (wrong.length === 0) return { kind: "alike" };
  const voters = others.filter((other) => other.isVoter);
  const quorum = quorumSize(voters.length + (isVoter ? 1 : 0));
  const withUs = voters.filter(({ agrees }) => agrees === true).length + (isVoter ? 1 : 0);
  if (withUs >= quorum) return { kind: "others", wrong: wrong.map(({ id }) => id) };
  const against = largestGroup(voters.filter(({ agrees }) => agrees === false));
  if (against.length >= quorum) return { kind: "self", right: against };
  const isOpen = voters.some(({ agrees }) => agrees === undefined);
  // Members whose digests differ from ours may still turn out to agree with each other.
  const possible = voters.filter(({ agrees }) => agrees === false).length;
  if (isOpen || (possible >= quorum && !areComparable(voters))) return { kind: "undecided" };
  return { kind: "split" };
}

/** Whether any two of `others` (and the local member, if `isIncluded`) have different digests. */
export function areKnownToDiffer(others: readonly PeerAgreement[], isIncluded: boolean): boolean {
  const differing = others.filter(({ agrees }) => agrees === false);
  if (differing.length === 0) return false;
  if (isIncluded || others.some(({ agrees }) => agrees === true)) return true;
  return areComparable(differing) && largestGroup(differing).length < differing.length;
}

/** IDs of the largest group of members that reported the same digest at the same index. */
function largestGroup(members: readonly PeerAgreement[]): bigint[] {
  let largest: bigint[] = [];
  for (const { reports } of members) {
    for (const report of reports) {
      const group = members.filter((other) =>
        other.reports.some((theirs) => sameDigest(theirs, report)),
      );
      if (group.length > largest.length) largest = group.map(({ id }) => id);
    }
  }
  return largest;
}

/** Whether there is an index at which all disagreeing members reported a digest. */
function areComparable(voters: readonly PeerAgreement[]): boolean {
  const differing = voters.filter(({ agrees }) => agrees === false);
  return (differing[0]?.reports ?? []).some(({ index }) =>
    differing.every(({ reports }) => reports.some((report) => report.index === index)),
  );
}
