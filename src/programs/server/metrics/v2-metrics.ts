/** The v2 API's counters under etcd's names. All are zero without --enable-v2. */
import { counter, gauge, type MetricSource } from "#metrics-and-probes";
import type { V2Api } from "#v2http";

export function v2Metrics({ counts }: Pick<V2Api, "counts">): MetricSource[] {
  const byAction = (name: string, help: string, isRead: boolean): MetricSource => ({
    name,
    help,
    type: "counter",
    samples: () =>
      [...counts().succeeded]
        .filter(([action]) => (action === "get") === isRead)
        .map(([action, value]) => ({ labels: { action }, value })),
  });
  return [
    byAction("etcd_debugging_store_reads_total", "v2 reads that this member served.", true),
    byAction(
      "etcd_debugging_store_writes_total",
      "v2 writes that this member served, by action.",
      false,
    ),
    counter("etcd_debugging_store_expires_total", "v2 keys that expired.", () => counts().expired),
    counter(
      "etcd_debugging_store_watch_requests_total",
      "v2 watch requests.",
      () => counts().watchRequests,
    ),
    gauge("etcd_debugging_store_watchers", "Active v2 watchers.", () => counts().watchers),
  ];
}
