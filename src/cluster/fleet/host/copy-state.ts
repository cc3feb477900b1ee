/**
 * The state machine for whether a host has moved or is a copy. Pure. unconfirmed.ts evaluates the
 * evidence. A "held" host stays out of service.
 *
 * - settled: the host may use every peer URL that it knows.
 * - moved: the host has unconfirmed URLs, but has found no original there. It serves.
 * - suspected: its cluster was found at `url`. The host is held until a search finds nothing.
 * - copy: its own member was found at `url`. The host is held even if the original stops.
 * - was-copy: agent.json records proof of a copy, which a start or recovery may have outdated.
 *
 * Invariants:
 * - A held host starts no member (asserted in agent.ts).
 * - A copy's original is at an unconfirmed URL, so the copy's member cannot contact it.
 * - A search never clears proof. Only new URLs, a recovery or joining another cluster clear it.
 */
import { assert } from "#base";
import type { Original } from "./unconfirmed.ts";

export type CopyState = { readonly unconfirmed: readonly string[] } & (
  | { readonly kind: "settled" | "moved" }
  | { readonly kind: "suspected" | "copy" | "was-copy"; readonly url: string }
);

export type CopyEvent =
  | { kind: "started"; unconfirmed: readonly string[]; copyOf: string | undefined }
  /** The other hosts' reports have been read. This event comes before each "searched" event. */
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

/**
 * If this host is kept out of service as a suspected or proven copy, returns the URL of the
 * original host. The host reports this URL as `originalAt`.
 */
export function heldBy(state: CopyState): string | undefined {
  return state.kind === "suspected" || state.kind === "copy" ? state.url : undefined;
}

/**
 * Returns the other URL at which this host's own member was found, which proves that this host is a
 * copy. It is stored as `copyOf` in agent.json.
 */
export function proofOf(state: CopyState): string | undefined {
  return state.kind === "copy" || state.kind === "was-copy" ? state.url : undefined;
}
