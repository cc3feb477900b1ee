/** Derives the next step of a member replacement from the cluster's state. No I/O. */
import { sharesUrl } from "#base";
import type { ClusterMember } from "#client";
import { CliError } from "#cli";
import { othersNeeded } from "#quorum";
import { array, boolean, type Infer, object, string } from "#schema";
import { type ClusterView, isServing, type PolledMember, votersOf } from "./view.ts";

/**
 * What `member replace` saves in its state file in order to resume. The cluster no longer reports
 * these facts once the old member is removed.
 */
export type ReplaceNotes = Infer<typeof REPLACE_NOTES>;
export const REPLACE_NOTES = object({
  name: string,
  peerUrls: array(string).assert((urls) => urls.length > 0),
  /** Whether the old member was a learner. If so, its replacement is not promoted. */
  isLearner: boolean,
  isReplica: boolean.optional(),
});

export type ReplaceStep =
  | { readonly is: "remove"; readonly old: PolledMember }
  | { readonly is: "add" }
  /** The new member has never started. */
  | { readonly is: "start"; readonly fresh: PolledMember }
  /** The new member has started, and must catch up with the leader. */
  | { readonly is: "catch up"; readonly fresh: PolledMember }
  | { readonly is: "promote"; readonly fresh: PolledMember }
  | { readonly is: "done"; readonly fresh: PolledMember };

export interface ReplaceGoal {
  readonly oldId: bigint;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
  /** Whether this run has seen the new member catch up. */
  readonly isCaughtUp: boolean;
}

/**
 * Returns the replacement's next step. Throws CliError if an unrelated member already has the peer
 * URLs that the new member should get.
 */
export function nextStep(view: ClusterView, goal: ReplaceGoal): ReplaceStep {
  const old = view.members.find(({ member }) => member.id === goal.oldId);
  const fresh = view.members.find(
    (one) => one !== old && sharesUrl(one.member.peerUrls, goal.peerUrls),
  );
  if (old !== undefined) {
    if (fresh === undefined) return { is: "remove", old };
    const urls = fresh.member.peerUrls.join(",");
    throw new CliError(`${urls} belong to member ${fresh.id}; choose other --peer-urls`);
  }
  if (fresh === undefined) return { is: "add" };
  if (fresh.member.name === "") return { is: "start", fresh };
  if (!goal.isCaughtUp) return { is: "catch up", fresh };
  return { is: fresh.member.isLearner && !goal.isLearner ? "promote" : "done", fresh };
}

/** Explains why the other voters lack the quorum to remove `old`; undefined if they have it. */
export function quorumProblem(view: ClusterView, old: PolledMember): string | undefined {
  const voters = votersOf(view);
  const others = voters.filter((one) => one !== old);
  const serving = others.filter((one) => isServing(view, one));
  // Committing the removal needs a quorum. Do not count the old member, which may stop at any time
  // or be lost already.
  const needed = othersNeeded(voters.length, "stop");
  if (serving.length >= needed) return undefined;
  const silent = others.filter((one) => !serving.includes(one)).map(({ name }) => name);
  const missing = silent.length === 0 ? "" : `; missing: ${silent.join(", ")}`;
  return (
    `${serving.length} of the other ${others.length} voters are healthy, ${needed} are needed to ` +
    `change the membership${missing}`
  );
}

/** The variables that the new member's process is started with. */
export function startVariables(
  members: readonly ClusterMember[],
  fresh: ClusterMember,
  name: string,
): Readonly<Record<string, string>> {
  const cluster = members.flatMap((one) =>
    one.peerUrls.map((url) => `${one.id === fresh.id ? name : one.name}=${url}`),
  );
  return {
    ETCD_NAME: name,
    ETCD_INITIAL_CLUSTER: cluster.join(","),
    ETCD_INITIAL_ADVERTISE_PEER_URLS: fresh.peerUrls.join(","),
    ETCD_INITIAL_CLUSTER_STATE: "existing",
  };
}
