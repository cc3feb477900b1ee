/** Decides how a member starts, from what its data directory holds and its flags ask for (pure). */
import type { Rejoin } from "#datadir";

export interface StartFacts {
  readonly hasWal: boolean;
  readonly appliedIndex: number;
  /** The incarnation of the data, which peers.json remembers when the store is lost. */
  readonly own: string | undefined;
  /** The incarnation that --join-incarnation names. */
  readonly wanted: string | undefined;
  readonly hasPeersFile: boolean;
  /** A rejoin that an earlier start began. */
  readonly rejoin: Pick<Rejoin, "recovery"> | undefined;
}

export type StartDecision =
  /** Moves the data aside, and starts again as a member of the wanted incarnation. */
  | { readonly kind: "change-incarnation"; readonly wanted: string; readonly hasData: boolean }
  | { readonly kind: "resume" }
  /** There is a store without a WAL. */
  | { readonly kind: "log-lost" }
  /** Creates a WAL, to bootstrap a cluster or to join one. */
  | { readonly kind: "create" };

export function decideStart(facts: StartFacts): StartDecision {
  const { hasWal, appliedIndex, own, wanted, hasPeersFile, rejoin } = facts;
  // A member that awaits replacement polls its peers again: they may have lost their quorum.
  const isWaiting = rejoin?.recovery === "replace" && hasPeersFile;
  const isUnderway = rejoin !== undefined && own === undefined && !isWaiting;
  if (wanted !== undefined && wanted !== own && !isUnderway) {
    return { kind: "change-incarnation", wanted, hasData: appliedIndex > 0 || own !== undefined };
  }
  if (hasWal) return { kind: "resume" };
  return { kind: appliedIndex > 0 ? "log-lost" : "create" };
}
