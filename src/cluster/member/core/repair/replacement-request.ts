/** Sends a quarantined member's request to be replaced. replacements.ts handles it. */
import { errorText } from "#base";
import { errors } from "#errors";
import { type LostMember, type PeerMember, type PeerNetwork, RUNS_ELSEWHERE } from "#io";
import type { Blockage } from "./recovery-state.ts";

export type ReplacementOutcome =
  /** `members` lists first the new learner that replaces the requester. */
  | { readonly kind: "granted"; readonly members: readonly PeerMember[] }
  | { readonly kind: "unknown-member" }
  /** The requester's disk says that it is a learner, but the cluster had since promoted it. */
  | { readonly kind: "was-voter" }
  /** The leader is replacing another member. */
  | { readonly kind: "busy" }
  | { readonly kind: "refused"; readonly blockage: Blockage; readonly messages: readonly string[] };

/** Asks `peers` in turn, because a quarantined member does not know the leader. Never rejects. */
export async function requestReplacement(
  network: Pick<PeerNetwork, "replace">,
  peers: Iterable<bigint>,
  lost: LostMember,
): Promise<ReplacementOutcome> {
  const refusals: unknown[] = [];
  for (const peer of peers) {
    try {
      const members = await network.replace?.(peer, lost);
      if (members !== undefined) return { kind: "granted", members };
    } catch (error) {
      if (error === errors.MemberNotFound) return { kind: "unknown-member" };
      if (error === errors.MemberNotLearner) return { kind: "was-voter" };
      if (error !== errors.NotLeader) refusals.push(error);
    }
  }
  if (refusals.includes(errors.TooManyRequests)) return { kind: "busy" };
  const blockage = refusals.includes(RUNS_ELSEWHERE) ? "duplicate" : "no-quorum";
  return { kind: "refused", blockage, messages: refusals.map((error) => errorText(error)) };
}
