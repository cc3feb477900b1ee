/**
 * The states of a member's recovery from lost Raft state, and the transitions between them (pure).
 *
 *   healthy -> recording -> requesting -> replaced
 *                 ^  |          |            ^
 *                 |  v          v            |
 *          awaiting-operator  unknown-to-leader
 *
 * Every state but `healthy` is a quarantine. `duplicate` can follow any state that is not final.
 */
import { assert } from "#base";
import type { Loss } from "#datadir";

/**
 * Why this member's requests to be replaced fail. "uncovered" means that it has writes that the
 * leader lacks.
 */
export type Blockage = "no-quorum" | "duplicate" | "uncovered";

export interface Refused {
  readonly blockage: Blockage;
  /** Monotonic time of the first in a series of refusals. */
  readonly sinceMs: number;
  /** The peers' errors, for the log only. */
  readonly messages: readonly string[];
}

export type RecoveryState =
  | { readonly name: "healthy" }
  /** A record of the data loss is being written to disk, so that it survives a restart. */
  | { readonly name: "recording"; readonly loss: Loss }
  /** The member may hold the only copy of acknowledged writes, so it requests no replacement. */
  | { readonly name: "awaiting-operator"; readonly loss: Loss }
  | { readonly name: "requesting"; readonly loss: Loss; readonly refused?: Refused }
  /**
   * This member is not in the leader's member list. It keeps requesting replacement until it is
   * told that it was removed.
   */
  | { readonly name: "unknown-to-leader"; readonly loss: Loss }
  /**
   * The member has received a new ID, and its owner reopens it under that ID. This state is final.
   */
  | { readonly name: "replaced"; readonly loss: Loss }
  /**
   * Another process runs under this member's ID. This state is final. It has no `loss`, because no
   * data was lost.
   */
  | { readonly name: "duplicate" };

type Name = RecoveryState["name"];

const SUCCESSORS: Readonly<Record<Name, readonly Name[]>> = {
  healthy: ["recording", "duplicate"],
  recording: ["awaiting-operator", "requesting", "duplicate"],
  "awaiting-operator": ["recording", "duplicate"],
  requesting: ["requesting", "recording", "unknown-to-leader", "replaced", "duplicate"],
  "unknown-to-leader": ["recording", "replaced", "duplicate"],
  replaced: [],
  duplicate: [],
};

export function isFinal({ name }: RecoveryState): boolean {
  return SUCCESSORS[name].length === 0;
}

/** Returns `to`, after asserting that it may follow `from`. */
export function transition(from: RecoveryState, to: RecoveryState): RecoveryState {
  const names = { from: from.name, to: to.name };
  assert(SUCCESSORS[from.name].includes(to.name), "the recovery transition is legal", names);
  const isAsking = to.name === "requesting" || to.name === "replaced";
  assert(!isAsking || to.loss.reason !== "diverged", "only an operator discards a timeline", names);
  return to;
}

/** Returns the state to enter once the record of the data loss has been written to disk. */
export function afterRecording(loss: Loss): RecoveryState {
  return { name: loss.reason === "diverged" ? "awaiting-operator" : "requesting", loss };
}
