/**
 * The state machine that decides when to take the next backup snapshot. A snapshot is due when the
 * period ends, when a failed one is retried, or when the archived WAL has a gap. Does no I/O.
 */
import { assert } from "#base";
import { GAP_SNAPSHOT_MS, RETRIES_MAX, RETRY_MS } from "../limits.ts";
import { snapshotDelayMs } from "./snapshot-period.ts";
import type { BackupSettings } from "../types.ts";

/**
 * `hasGap` means that the WAL archive has a gap, and that a new snapshot must start to close it. A
 * snapshot that was already running does not close the gap.
 */
type Phase =
  | { readonly kind: "standingBy" | "closed" }
  /**
   * The next snapshot is not scheduled yet, because the period depends on the store's size. It is
   * reconsidered at `atMs`, when the last snapshot will be `ageMs` old.
   */
  | { readonly kind: "undecided"; readonly atMs: number; readonly ageMs: number }
  | { readonly kind: "scheduled"; readonly atMs: number; readonly hasGap: boolean }
  | { readonly kind: "running"; readonly hasGap: boolean };

/** The state of snapshot scheduling. Times are on the monotonic clock. */
export interface SnapshotState {
  readonly phase: Phase;
  /** When the last upload started. */
  readonly uploadMs: number;
  /**
   * Why the last attempt failed, and the number of the next retry. `retry` is 0 if the next attempt
   * waits for the regular period.
   */
  readonly failure?: { readonly error: string; readonly retry: number } | undefined;
}

export type SnapshotEvent =
  /** The member starts to upload. `ageMs` is the age of the newest snapshot, or Infinity. */
  | { readonly kind: "begin"; readonly ageMs: number }
  /** `timer`: the phase's `atMs` has come. */
  | { readonly kind: "timer" | "gap" | "standBy" | "close" }
  /** The steps of an attempt. Pruning comes before `uploading` and after `stored`. */
  | { readonly kind: "uploading" | "stored" | "ended" }
  | { readonly kind: "failed"; readonly error: string };

export interface SnapshotInputs {
  readonly settings: Pick<BackupSettings, "periodMs" | "isPeriodBySize">;
  readonly nowMs: number;
  /**
   * Returns the store's size, and the bytes of WAL archived since the last snapshot. This is a
   * function so that the size is read only when needed: events also arrive during shutdown, when
   * the store may already be closed.
   */
  readonly sizes: () => { readonly storeBytes: number; readonly logBytes: number };
}

export const SNAPSHOT_START: SnapshotState = { phase: { kind: "standingBy" }, uploadMs: -Infinity };

/** Returns the state after `event`. The `phase` object is reused unless the phase changes. */
export function nextSnapshotState(
  state: SnapshotState,
  event: SnapshotEvent,
  inputs: SnapshotInputs,
): SnapshotState {
  const { phase, uploadMs, failure } = state;
  const { nowMs, settings } = inputs;
  const to = (next: Phase): SnapshotState => ({ ...state, phase: next });
  if (phase.kind === "closed") return state;
  switch (event.kind) {
    case "close":
      return to({ kind: "closed" });
    case "standBy":
      assert(phase.kind !== "running", "a member must not stand by while it takes a snapshot");
      return { ...SNAPSHOT_START, uploadMs };
    case "begin":
      // A running snapshot schedules the next one when it ends.
      return phase.kind === "running" ? state : to(regular(event.ageMs, inputs));
    case "timer":
      if (phase.kind !== "undecided") return to({ kind: "running", hasGap: false });
      return to(regular(phase.ageMs + Math.max(0, nowMs - phase.atMs), inputs));
    case "gap": {
      if (phase.kind === "running") return to({ kind: "running", hasGap: true });
      if (phase.kind === "standingBy" || (phase.kind === "scheduled" && phase.hasGap)) return state;
      const dueMs = phase.kind === "scheduled" ? phase.atMs : Infinity;
      const atMs = Math.min(dueMs, Math.max(nowMs, uploadMs + GAP_SNAPSHOT_MS));
      return to({ kind: "scheduled", atMs, hasGap: true });
    }
    case "uploading":
      return { ...state, uploadMs: nowMs };
    case "stored":
      return { phase, uploadMs };
    case "failed": {
      const retry = ((failure?.retry ?? 0) + 1) % (RETRIES_MAX + 1);
      return { ...state, failure: { error: event.error, retry } };
    }
    case "ended": {
      if (phase.kind !== "running") return state;
      const { hasGap } = phase;
      if (!hasGap && failure === undefined) return to(regular(0, inputs));
      const delayMs = Math.min(retryDelayMs(state, settings), hasGap ? GAP_SNAPSHOT_MS : Infinity);
      return to({ kind: "scheduled", atMs: nowMs + delayMs, hasGap });
    }
  }
}

export function retryDelayMs(
  { failure }: SnapshotState,
  { periodMs }: { periodMs: number },
): number {
  return failure?.retry ? Math.min(periodMs, RETRY_MS) : periodMs;
}

/** Schedules the next regular snapshot, given that the last one is `ageMs` old. */
function regular(ageMs: number, { settings, nowMs, sizes }: SnapshotInputs): Phase {
  const delayMs = snapshotDelayMs(settings, { ageMs, ...sizes() });
  const atMs = nowMs + delayMs;
  return delayMs === 0 || settings.isPeriodBySize !== true
    ? { kind: "scheduled", atMs, hasGap: false }
    : { kind: "undecided", atMs, ageMs: ageMs + delayMs };
}
