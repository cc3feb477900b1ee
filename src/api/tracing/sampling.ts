/** Decides which calls are traced, before anything is allocated for them. */
import type { ServerCall } from "#grpc";
import { type SpanContext, TraceFlags } from "@opentelemetry/api";
import { parseTraceParent } from "@opentelemetry/core";

/** The caller's span and its `tracestate`. Without a span, the call starts a new trace. */
export interface SampledParent {
  readonly span?: SpanContext;
  readonly state?: string | undefined;
}

/**
 * What to continue, or undefined if the call is not sampled. As in etcd, a caller that sends a
 * valid W3C `traceparent` decides, and of all other calls `perMillion` start a new trace.
 */
export function sampledParentOf(
  call: Pick<ServerCall, "metadata">,
  perMillion: number,
  random: () => number = Math.random,
): SampledParent | undefined {
  const header = call.metadata("traceparent");
  const span = header === undefined ? null : parseTraceParent(header);
  if (span === null) return random() * 1_000_000 < perMillion ? {} : undefined;
  if ((span.traceFlags & TraceFlags.SAMPLED) === 0) return undefined;
  return { span, state: call.metadata("tracestate") };
}
