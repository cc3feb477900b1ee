/** Tells whether a request's client is still waiting. A gRPC call implements this interface. */
export interface Presence {
  /** Whether the call has ended. */
  readonly isOver?: boolean;
  /** Monotonic time at which the client gives up. The call may end somewhat later. */
  readonly deadlineMs?: number;
  /**
   * Whether the client has disconnected. Set by transports where a disconnect does not end a call.
   */
  readonly hasLeft?: (() => boolean) | undefined;
}

/** Whether the client has stopped waiting. Always false for work that has no client. */
export function hasGone(call: Presence | undefined, nowMs: number): boolean {
  if (call === undefined) return false;
  const isLate = call.deadlineMs !== undefined && call.deadlineMs <= nowMs;
  return call.isOver === true || isLate || call.hasLeft?.() === true;
}
