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
 * Returns the parent for the call's span, or undefined if the call is not sampled. As in etcd, a
 * valid W3C `traceparent` from the caller decides whether to sample. Other calls start a new trace
 * at a rate of `perMillion` in a million.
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
