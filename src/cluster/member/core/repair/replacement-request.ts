/** Sends a quarantined member's request to be replaced. replacements.ts handles it. */
import { errorText } from "#base";
import { errors } from "#errors";
import { type TimelineReport, parseTimelineReport } from "#integrity";
import { coverage, EMPTY_LINEAGE, type Lineage, type Permit } from "#lineage";
import { type LostMember, type PeerMember, type PeerNetwork, RUNS_ELSEWHERE } from "#peer-api";
import type { Blockage } from "./recovery-state.ts";

export type ReplacementOutcome =
  /** The request succeeded. The first of `members` is the learner that replaces the requester. */
  | { readonly kind: "granted"; readonly members: readonly PeerMember[]; readonly permit: Permit }
  | { readonly kind: "unknown-member" }
  /** The requester's disk says that it is a learner, but the cluster had since promoted it. */
  | { readonly kind: "was-voter" }
  /** The leader is replacing another member. */
  | { readonly kind: "busy" }
  | { readonly kind: "refused"; readonly blockage: Blockage; readonly messages: readonly string[] };

/**
 * Asks the cluster to replace this member. Tries `peers` in turn, because a quarantined member does
 * not know the leader. A peer is asked only if `permitFor` allows discarding this member's data in
 * favor of that peer's data. Never rejects.
 */
export async function requestReplacement(
  network: Pick<PeerNetwork, "timeline" | "replace">,
  peers: Iterable<bigint>,
  lost: LostMember,
  permitFor: (successor: Lineage | undefined) => Permit | undefined,
): Promise<ReplacementOutcome> {
  const refusals: unknown[] = [];
  const hasNothingToLose = permitFor(EMPTY_LINEAGE)?.losesWrites === false;
  const timelines = await timelinesOf(hasNothingToLose ? {} : network, peers, refusals);
  const isUncovered = [...timelines.values()].some(
    (theirs) => theirs?.hasLeader === true && permitFor(theirs.lineage) === undefined,
  );
  let blockage: Blockage = isUncovered ? "uncovered" : "no-quorum";
  for (const [peer, theirs] of timelines) {
    // The peer forwards the request to its leader, so it is the leader that must have our writes.
    // Skip a peer without a leader. Also skip a peer that sent no report, if another report
    // suggests that the leader lacks our writes.
    if (theirs === undefined ? isUncovered : !theirs.hasLeader) continue;
    const permit = permitFor(theirs?.lineage);
    if (permit === undefined) continue;
    // This peer has our writes, so do not report a failure as "uncovered". Peers that lack the
    // writes may merely be lagging.
    blockage = "no-quorum";
    try {
      const members = await network.replace?.(peer, lost);
      if (members !== undefined) return { kind: "granted", members, permit };
    } catch (error) {
      if (error === errors.MemberNotFound) return { kind: "unknown-member" };
      if (error === errors.MemberNotLearner) return { kind: "was-voter" };
      if (error !== errors.NotLeader) refusals.push(error);
    }
  }
  if (refusals.includes(errors.TooManyRequests)) return { kind: "busy" };
  const messages = refusals.map((error) => errorText(error));
  if (refusals.includes(RUNS_ELSEWHERE))
    return { kind: "refused", blockage: "duplicate", messages };
  return { kind: "refused", blockage, messages };
}

/**
 * Whether some peer that has a leader either has this member's writes (`own`), or has recorded that
 * they were discarded.
 */
export async function isCoveredByLeader(
  network: Pick<PeerNetwork, "timeline">,
  peers: Iterable<bigint>,
  own: Lineage,
): Promise<boolean> {
  return [...(await timelinesOf(network, peers, [])).values()].some(
    (theirs) =>
      theirs?.hasLeader === true && ["holds", "discarded"].includes(coverage(theirs.lineage, own)),
  );
}

/** Fetches the peers' timeline reports, in the order given. Errors are added to `failures`. */
async function timelinesOf(
  network: Pick<PeerNetwork, "timeline">,
  peers: Iterable<bigint>,
  failures: unknown[],
): Promise<Map<bigint, TimelineReport | undefined>> {
  const ask = async (id: bigint) =>
    [id, parseTimelineReport(await network.timeline?.(id))] as const;
  const found = new Map<bigint, TimelineReport | undefined>();
  for (const outcome of await Promise.allSettled([...peers].map(ask))) {
    if (outcome.status === "fulfilled") found.set(...outcome.value);
    else failures.push(outcome.reason);
  }
  return found;
}
