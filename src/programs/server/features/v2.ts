/**
 * Sets up the v2 API (--enable-v2). Without the flag, only the expiry of v2 keys runs. Other
 * members may serve v2, and whichever member is the leader must expire the keys.
 */
import type { Audit } from "#audit";
import { systemClock, systemTimers } from "#host";
import type { ClientLoad } from "#load";
import { counter, gauge, type MetricSource } from "#prometheus";
import type { V2Api } from "#v2http";
import { openV2Expiry } from "#v2http/expiry";
import type { Feature, Prepared } from "../parts/feature.ts";
import type { Running, Starting } from "../parts/needs.ts";

type Needs = Running & { readonly audit: Audit | undefined; readonly load: ClientLoad };

export async function prepareV2(
  starting: Pick<Starting, "config" | "logger">,
): Promise<Prepared<Needs, V2Api>> {
  const { config, logger } = starting;
  const open = config.flags["enable-v2"] ? (await import("#v2http")).openV2Api : openV2Expiry;
  const start = ({ member, ports, peers, audit, load }: Needs): Feature<V2Api> => {
    const options = {
      clientMemory: ports.memories.calls,
      audit,
      member,
      load,
      traffic: () => peers?.metrics() ?? [],
      trustsCertificates: config.flags["client-cert-auth"],
      clock: systemClock,
      timers: systemTimers,
      logger: logger.child("v2"),
    };
    const v2 = open(options);
    return {
      service: v2,
      close: { stage: "serving", run: () => v2.close() },
      findings: undefined,
      metrics: v2Metrics(v2),
    };
  };
  return { start, abandon: undefined };
}

/** The v2 metrics, under etcd's names. All are zero without --enable-v2. */
export function v2Metrics({ counts }: Pick<V2Api, "counts">): MetricSource[] {
  const counterByAction = (name: string, help: string, isRead: boolean): MetricSource => ({
    name,
    help,
    type: "counter",
    samples: () =>
      [...counts().succeeded]
        .filter(([action]) => (action === "get") === isRead)
        .map(([action, value]) => ({ labels: { action }, value })),
  });
  return [
    counterByAction("etcd_debugging_store_reads_total", "v2 reads that this member served.", true),
    counterByAction(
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
