/** Metrics about the memory limit. They are omitted if the member has no memory limit. */
import type { Member } from "#member";
import { counter, gauge, type MetricSource } from "#prometheus";

export function memoryMetrics(
  { memory }: Pick<Member, "memory">,
  closedConnections: () => number,
): MetricSource[] {
  if (memory === undefined) return [];
  const { limit, state } = memory.budgets;
  return [
    gauge("holdfast_memory_limit_bytes", "The memory limit, if there is one.", () => limit),
    gauge(
      "holdfast_memory_used_bytes",
      "Anonymous memory and page tables. Writes are refused from 75 % of the limit.",
      () => memory.usedBytes,
    ),
    gauge(
      "holdfast_memory_state_limit_bytes",
      "The value of holdfast_memory_state_bytes at which NOSPACE is raised.",
      () => state,
    ),
    counter(
      "holdfast_memory_reclaims_total",
      "Garbage collections forced by the memory limit.",
      () => memory.reclaims,
    ),
    counter(
      "holdfast_memory_refused_total",
      "Requests refused because memory was short.",
      () => memory.refused,
    ),
    counter(
      "holdfast_memory_closed_connections_total",
      "Client connections closed because memory was short.",
      closedConnections,
    ),
  ];
}
