/**
 * Whether a host has moved or is a copy. Pure. unconfirmed.ts weighs the evidence.
 *
 *   settled     It may use every peer URL that it knows.
 *   moved       It has unconfirmed URLs, and knows of no original there. It serves.
 *   suspected   Its cluster was found at `url`. It is held until a search finds nothing.
 *   copy        Its own member was found at `url`. It is held even if that one stops.
 *   was-copy    agent.json has such proof, but a start or a recovery may have outdated it.
 *
 * Invariants:
 * - A held host starts no member (asserted in agent.ts).
 * - A copy's original is at an unconfirmed URL, so the copy's member cannot contact it.
 * - No search undoes proof. Only a change of the URLs, a recovery or another cluster does.
 */
import { assert } from "#base";
import type { Original } from "./unconfirmed.ts";

export type CopyState = { readonly unconfirmed: readonly string[] } & (
  | { readonly kind: "settled" | "moved" }
  | { readonly kind: "suspected" | "copy" | "was-copy"; readonly url: string }
);

export type CopyEvent =
  | { kind: "started"; unconfirmed: readonly string[]; copyOf: string | undefined }
  /** The hosts' reports have been read. This precedes each search. */
  | { kind: "polled"; unconfirmed: readonly string[]; runsMember: boolean }
  | { kind: "searched"; original: Original | undefined }
  /** `holdfast disaster` has run on this host, or the host has entered another cluster. */
  | { kind: "recovered" | "entered" };

export function nextCopyState(state: CopyState, event: CopyEvent): CopyState {
  const { unconfirmed } = "unconfirmed" in event ? event : state;
  const proof = proofOf(state);
  const free: CopyState = { kind: unconfirmed.length > 0 ? "moved" : "settled", unconfirmed };
  const freeOr = (kind: "suspected" | "was-copy", url: string | undefined): CopyState =>
    url === undefined ? free : { kind, url, unconfirmed };
  switch (event.kind) {
    case "started":
      return freeOr("was-copy", event.copyOf);
    case "polled": {
      const isProven = proof !== undefined && !event.runsMember && unconfirmed.includes(proof);
      return isProven ? { ...state, unconfirmed } : freeOr("suspected", heldBy(state));
    }
    case "searched": {
      const { original } = event;
      assert(proof === undefined || original?.isProof === true, "a search undoes proof of a copy");
      if (!original?.isProof) return freeOr("suspected", original?.url);
      assert(unconfirmed.includes(original.url), "a copy may contact its original", original.url);
      return { kind: "copy", url: original.url, unconfirmed };
    }
    case "recovered":
      return freeOr("was-copy", proof);
    case "entered":
      return free;
  }
}

/** The URL of the original that keeps the host out of service: `originalAt` in its report. */
export function heldBy(state: CopyState): string | undefined {
  return state.kind === "suspected" || state.kind === "copy" ? state.url : undefined;
}

/** `copyOf` in agent.json. */
export function proofOf(state: CopyState): string | undefined {
  return state.kind === "copy" || state.kind === "was-copy" ? state.url : undefined;
}
