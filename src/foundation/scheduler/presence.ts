/** Whether the client of a request still waits for it. A gRPC call is its own `Presence`. */
export interface Presence {
  /** The call has ended. */
  readonly isOver?: boolean;
  /** Monotonic time at which the client gives up. The call may end somewhat later. */
  readonly deadlineMs?: number;
  /** For a call that its transport does not end when the client leaves. */
  readonly hasLeft?: (() => boolean) | undefined;
}

/** False for work that has no client. */
export function hasGone(call: Presence | undefined, nowMs: number): boolean {
  if (call === undefined) return false;
  const isLate = call.deadlineMs !== undefined && call.deadlineMs <= nowMs;
  return call.isOver === true || isLate || call.hasLeft?.() === true;
}
