/** Metrics of distributed tracing. A member without it has none of them. */
import { counter, type MetricSource } from "#metrics-and-probes";
import type { Tracing } from "#tracing";

export function tracingMetrics(tracing: Pick<Tracing, "droppedSpans">): MetricSource[] {
  return [
    counter(
      "holdfast_trace_spans_dropped_total",
      "Trace spans that did not reach the collector, if tracing is on.",
      () => tracing.droppedSpans,
    ),
  ];
}
