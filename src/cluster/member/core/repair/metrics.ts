/** Integrity and repair metrics, which etcd does not have (docs/internals/integrity.md). */
import { type Consistency, diskReserveOf, type EventLog } from "#integrity";
import { counter, gauge, type MetricSource } from "#prometheus";
import type { CurrentState } from "../store/state-ref.ts";
import type { Repair } from "./repair.ts";

export function repairMetrics(core: {
  readonly state: CurrentState<"chain">;
  readonly eventLog: Pick<EventLog, "counts">;
  readonly repair: Pick<Repair, "files" | "isQuarantined">;
  readonly consistency: Pick<Consistency, "mismatches">;
}): MetricSource[] {
  const { state, eventLog, repair, consistency } = core;
  const { chain } = state.current;
  return [
    gauge("holdfast_quarantined", "1 while this member is quarantined.", () =>
      Number(repair.isQuarantined),
    ),
    counter(
      "holdfast_digest_mismatch_total",
      "State digest mismatches detected.",
      () => consistency.mismatches,
    ),
    gauge("holdfast_digest_index", "Last index included in the state digest.", () =>
      chain.isKnown ? chain.current.index : 0,
    ),
    counter(
      "holdfast_verified_bytes_total",
      "Bytes of store and WAL checked by the scrubber.",
      () => repair.files.scrubber.bytes,
    ),
    counter(
      "holdfast_verify_passes_total",
      "Completed scrubber passes over store and WAL.",
      () => repair.files.scrubber.passes,
    ),
    {
      name: "holdfast_repair_events_total",
      help: "Integrity and repair events, by kind.",
      type: "counter",
      samples: () => [...eventLog.counts].map(([kind, value]) => ({ labels: { kind }, value })),
    },
    ...diskMetrics(repair.files.storeDiskSpace),
  ];
}

function diskMetrics(space: Repair["files"]["storeDiskSpace"]): MetricSource[] {
  if (space === undefined || space.totalBytes === Infinity) return [];
  const { freeBytes, totalBytes } = space;
  return [
    gauge("holdfast_disk_free_bytes", "Free space on the store's disk.", () => freeBytes),
    gauge("holdfast_disk_size_bytes", "Size of the store's disk.", () => totalBytes),
    gauge("holdfast_disk_reserve_bytes", "Free space below which NOSPACE is raised.", () =>
      diskReserveOf(totalBytes),
    ),
  ];
}
