/** Integrity and repair metrics, which etcd does not have (docs/design/integrity.md). */
import { eventKindName } from "#base";
import { type Consistency, diskReserveOf } from "#integrity";
import { counter, gauge, type MetricSource } from "#prometheus";
import type { Core } from "../../core/core.ts";
import type { MemberRepair } from "./member-repair.ts";

export function repairMetrics(
  { state, recovered }: Pick<Core, "recovered" | "state">,
  repair: Pick<MemberRepair, "isQuarantined" | "scrubber" | "storeDiskSpace">,
  digests: Pick<Consistency, "mismatches">,
): MetricSource[] {
  const { chain } = state.current;
  const events = (name: string, help: string, label: (kind: string) => string): MetricSource => ({
    name,
    help,
    type: "counter",
    samples: () =>
      [...recovered.eventLog.counts].map(([kind, value]) => ({
        labels: { kind: label(kind) },
        value,
      })),
  });
  return [
    gauge("holdfast_quarantined", "1 while this member is quarantined.", () =>
      Number(repair.isQuarantined),
    ),
    counter(
      "holdfast_digest_mismatch_total",
      "State digest mismatches detected.",
      () => digests.mismatches,
    ),
    gauge("holdfast_digest_index", "Last index included in the state digest.", () =>
      chain.isKnown ? chain.current.index : 0,
    ),
    counter(
      "holdfast_verified_bytes_total",
      "Bytes of store and WAL checked by the scrubber.",
      () => repair.scrubber.bytes,
    ),
    counter(
      "holdfast_verify_passes_total",
      "Completed scrubber passes over store and WAL.",
      () => repair.scrubber.passes,
    ),
    events("holdfast_repair_events_total", "Integrity and repair events, by kind.", eventKindName),
    events(
      "holdfast_care_events_total",
      "Alias of holdfast_repair_events_total, with the kinds as they are stored.",
      (kind) => kind,
    ),
    ...diskMetrics(repair.storeDiskSpace),
  ];
}

function diskMetrics(space: MemberRepair["storeDiskSpace"]): MetricSource[] {
  if (space === undefined) return [];
  const { freeBytes, totalBytes } = space;
  return [
    gauge("holdfast_disk_free_bytes", "Free space on the store's disk.", () => freeBytes),
    gauge("holdfast_disk_size_bytes", "Size of the store's disk.", () => totalBytes),
    gauge("holdfast_disk_reserve_bytes", "Free space below which NOSPACE is raised.", () =>
      diskReserveOf(totalBytes),
    ),
  ];
}
