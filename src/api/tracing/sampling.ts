/** Decides which calls are traced, before anything is allocated for them. */
import type { ServerCall } from "#grpc";
import { type Context, ROOT_CONTEXT, trace, TraceFlags } from "@opentelemetry/api";
import { parseTraceParent, TraceState } from "@opentelemetry/core";

/**
 * The context to continue, or undefined if the call is not sampled. As in etcd, a caller that sends
 * a valid W3C `traceparent` decides, and of all other calls `perMillion` start a new trace.
 */
export function sampledParentOf(
  call: Pick<ServerCall, "metadata">,
  perMillion: number,
  random: () => number = Math.random,
): Context | undefined {
  const header = call.metadata("traceparent");
  const parent = header === undefined ? null : parseTraceParent(header);
  if (parent === null) return random() * 1_000_000 < perMillion ? ROOT_CONTEXT : undefined;
  if ((parent.traceFlags & TraceFlags.SAMPLED) === 0) return undefined;
  const state = call.metadata("tracestate");
  return trace.setSpanContext(ROOT_CONTEXT, {
    ...parent,
    isRemote: true,
    ...(state !== undefined && { traceState: new TraceState(state) }),
  });
}
