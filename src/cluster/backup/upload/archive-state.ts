/**
 * The state machine that decides when BackupService polls the Raft log for entries to archive. It
 * also keeps the last poll's error. Does no I/O.
 */
import { RETRY_MS, STALLED_MS } from "../limits.ts";

/**
 * The state of WAL archiving. Times are monotonic. `error` says why the last poll failed, and is
 * cleared when a poll succeeds.
 */
export type ArchiveState = { readonly error: string | undefined } & (
  | { readonly kind: "waiting"; readonly untilMs: number }
  | { readonly kind: "collecting"; readonly sinceMs: number }
  /** The member is shutting down, and waits for the open WAL file to be completed. */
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

/** Returns a message if the current poll has run for longer than STALLED_MS. */
export function stallOf(state: ArchiveState, nowMs: number): string | undefined {
  if (state.kind !== "collecting" || nowMs - state.sinceMs <= STALLED_MS) return undefined;
  return `archiving the WAL takes over ${STALLED_MS / 1000} s`;
}
