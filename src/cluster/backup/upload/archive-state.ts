/** When the service polls the log to archive it, and how the last poll ended. Pure. */
import { RETRY_MS, STALLED_MS } from "../limits.ts";

/** Times are monotonic. `error` is why the last poll failed, until one succeeds. */
export type ArchiveState = { readonly error: string | undefined } & (
  | { readonly kind: "waiting"; readonly untilMs: number }
  | { readonly kind: "collecting"; readonly sinceMs: number }
  /** Shutdown waits for the open file. */
  | { readonly kind: "closing" }
  /** Shutdown has stopped waiting, so a file in progress must not be completed. */
  | { readonly kind: "closed" }
);

export type ArchiveEvent =
  /** `skipped`: it was too early to archive, or the poll was canceled. */
  | { readonly kind: "tick" | "succeeded" | "skipped" | "closing" | "closed" }
  | { readonly kind: "failed"; readonly error: string };

export const ARCHIVE_START: ArchiveState = { kind: "waiting", untilMs: 0, error: undefined };

export function nextArchiveState(
  state: ArchiveState,
  event: ArchiveEvent,
  nowMs: number,
): ArchiveState {
  const { error } = state;
  if (event.kind === "closing" || event.kind === "closed") return { kind: event.kind, error };
  switch (state.kind) {
    case "waiting":
      if (event.kind !== "tick" || nowMs < state.untilMs) return state;
      return { kind: "collecting", sinceMs: nowMs, error };
    case "collecting":
      if (event.kind === "tick") return state;
      if (event.kind === "failed") {
        return { kind: "waiting", untilMs: nowMs + RETRY_MS, error: event.error };
      }
      return event.kind === "succeeded" ? ARCHIVE_START : { ...ARCHIVE_START, error };
    case "closing":
    case "closed":
      return event.kind === "succeeded" ? { ...state, error: undefined } : state;
  }
}

/** Describes a poll that hangs. */
export function stallOf(state: ArchiveState, nowMs: number): string | undefined {
  if (state.kind !== "collecting" || nowMs - state.sinceMs <= STALLED_MS) return undefined;
  return `archiving the WAL takes over ${STALLED_MS / 1000} s`;
}
