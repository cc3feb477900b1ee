/** The member's metrics under etcd's names. */
import type { Member } from "#member";
import { alarmName } from "#wire";
import type { CheckCounts } from "./checks.ts";
import { counter, gauge, type MetricSource, type MetricSample } from "#prometheus";

export interface MemberMetricsOptions {
  readonly member: Member;
  readonly serverVersion: string;
}

/** Collects the member's metric sources. Call it again for each scrape. */
export function memberMetrics(options: MemberMetricsOptions, checks: CheckCounts): MetricSource[] {
  return [...serverMetrics(options), ...options.member.metrics(), ...checkMetrics(checks)];
}

function serverMetrics({ member, serverVersion }: MemberMetricsOptions): MetricSource[] {
  const infoGauge = (
    name: string,
    help: string,
    labels: () => MetricSample["labels"],
  ): MetricSource => ({
    name,
    help,
    type: "gauge",
    samples: () => {
      const found = labels();
      return found === undefined ? [] : [{ labels: found, value: 1 }];
    },
  });
  return [
    gauge("etcd_server_has_leader", "1 when this member knows a leader.", () =>
      member.status().leader === 0n ? 0 : 1,
    ),
    gauge("etcd_server_is_leader", "1 when this member is the leader.", () =>
      member.status().leader === member.id ? 1 : 0,
    ),
    gauge("etcd_server_is_learner", "1 when this member is a learner.", () =>
      member.status().isLearner ? 1 : 0,
    ),
    infoGauge("etcd_server_id", "This member's id.", () => ({ server_id: member.id.toString(16) })),
    infoGauge("etcd_server_version", "The etcd version that this member reports.", () => ({
      server_version: serverVersion,
    })),
    infoGauge("etcd_cluster_version", "The cluster version.", () =>
      member.clusterVersion === undefined
        ? undefined
        : { cluster_version: member.clusterVersion.split(".").slice(0, 2).join(".") },
    ),
    gauge(
      "etcd_server_quota_backend_bytes",
      "The backend quota in bytes.",
      () => member.status().quotaBytes,
    ),
    gauge(
      "holdfast_server_quota_backend_used_bytes",
      "What counts toward the storage quota: the records, without the unused parts of their pages.",
      () => member.status().quotaUsedBytes,
    ),
    {
      name: "etcd_debugging_server_alarms",
      help: "1 for each active alarm.",
      type: "gauge",
      samples: () =>
        member.alarms().map(({ memberId, alarm }) => ({
          labels: {
            server_id: memberId.toString(16),
            alarm_type: alarmName(alarm),
          },
          value: 1,
        })),
    },
  ];
}

function checkMetrics(counts: CheckCounts): MetricSource[] {
  return [
    {
      name: "etcd_server_healthcheck",
      help: "1 if the last run of the check succeeded.",
      type: "gauge",
      samples: () =>
        [...counts.last].map(([key, isOk]) => {
          const [type = "", name = ""] = key.split(" ");
          return { labels: { type, name }, value: isOk ? 1 : 0 };
        }),
    },
    {
      name: "etcd_server_healthchecks_total",
      help: "Health checks by result.",
      type: "counter",
      samples: () =>
        [...counts.totals].map(([key, value]) => {
          const [type = "", name = "", status = ""] = key.split(" ");
          return { labels: { type, name, status }, value };
        }),
    },
  ];
}

export function healthMetrics(page: { successes: number; failures: number }): MetricSource[] {
  return [
    counter("etcd_server_health_success", "Successful /health checks.", () => page.successes),
    counter("etcd_server_health_failures", "Failed /health checks.", () => page.failures),
  ];
}
