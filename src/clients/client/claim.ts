/**
 * A session takes part in a lock or election by writing a key. All of the session's calls for the
 * same lock or election share that key, and a claim tracks their use of it.
 *
 *   free     No call wants the key. If it exists all the same, it may be deleted.
 *   waiting  At least one call is writing the key or waiting for its turn.
 *   held     A call was granted the key and has not released it. Further calls may be waiting.
 *
 * Invariants:
 * 1. A free claim has no waiters, and a waiting claim has at least one.
 * 2. Only a waiting call writes the key, and each call ends its wait exactly once.
 * 3. A hold ends only when a response shows that its key is gone, never because a call gives up.
 */
import { assert } from "#base";

export interface Claim {
  readonly state: "free" | "waiting" | "held";
  readonly waiters: number;
  /**
   * The revision at which the session last wrote the key: 0 if it has not, "unknown" if the write
   * got no response.
   */
  readonly modRevision: number | "unknown";
  readonly createRevision: number;
  /** Whether this session, rather than another user of its lease, may have created the key. */
  readonly isCreator: boolean;
}

/**
 * An event that changes a claim. `replaces` is the mod revision that a write expected the key to
 * have, or 0 if the write was to create the key.
 */
export type ClaimEvent =
  | { kind: "entered" | "granted" | "gaveUp" }
  | { kind: "wrote"; sentIn: Claim; replaces: number; modRevision: number; createRevision: number }
  | { kind: "mayHaveWritten"; replaces: number }
  | { kind: "released"; createRevision: number };

export const FREE: Claim = {
  state: "free",
  waiters: 0,
  modRevision: 0,
  createRevision: 0,
  isCreator: false,
};

/**
 * Returns the claim after `event`. A claim that has just become free keeps the key's revisions,
 * which the caller needs to delete the key.
 */
export function nextClaim(claim: Claim, event: ClaimEvent): Claim {
  const needsWaiter = event.kind !== "entered" && event.kind !== "released";
  assert(!needsWaiter || claim.waiters > 0, "a call acted on a lock that it does not wait for");
  const next = { ...claim, ...changeOf(claim, event) };
  if (next.state === "held") return next;
  assert((next.state === "free") === (next.waiters === 0), "a claim miscounts its waiters");
  const mayEndHold = event.kind === "released" || event.kind === "wrote";
  assert(claim.state !== "held" || mayEndHold, "a lock was given up while its key may exist");
  return next;
}

function changeOf(claim: Claim, event: ClaimEvent): Partial<Claim> {
  const { state, waiters, isCreator } = claim;
  switch (event.kind) {
    case "entered":
      return { state: state === "free" ? "waiting" : state, waiters: waiters + 1 };
    case "granted":
      return { state: "held", waiters: waiters - 1 };
    case "gaveUp":
      return { state: state === "waiting" && waiters === 1 ? "free" : state, waiters: waiters - 1 };
    case "mayHaveWritten":
      return { modRevision: "unknown", isCreator: isCreator || event.replaces === 0 };
    case "wrote": {
      const { replaces, modRevision, createRevision } = event;
      // Ignore a late response if a newer key has been granted since the write was sent. Comparing
      // revisions is not enough, because a restore can lower them.
      const isOvertaken = event.sentIn.createRevision !== claim.createRevision;
      if (state === "held" && isOvertaken && modRevision <= claim.createRevision) return {};
      if (replaces === 0) return { state: "waiting", modRevision, createRevision, isCreator: true };
      const isForeign = claim.modRevision !== "unknown" && claim.modRevision !== replaces;
      return { modRevision, createRevision, isCreator: isCreator && !isForeign };
    }
    case "released":
      // Ignore the release if a later call created the key again before this response arrived.
      if (event.createRevision !== claim.createRevision) return {};
      return { state: waiters > 0 ? "waiting" : "free" };
  }
}
