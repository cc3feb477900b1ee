/** Times gRPC and gateway calls for etcd's duration metrics. */
import { exponentialBounds, Histogram } from "#base";
import type { MethodStats } from "#grpc";
import type { MetricSource } from "#prometheus";
import type { Flags } from "../config/flag-table.ts";

/** Prometheus' default buckets, which alerts on grpc_server_handling_seconds assume. */
const HANDLING_BOUNDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];
const REQUEST_BOUNDS = exponentialBounds(0.001, 2, 14);

/** The `type` label of etcd_server_request_duration_seconds, by method. */
const REQUEST_TYPES: Readonly<Record<string, string>> = {
  Range: "Range",
  Put: "Put",
  DeleteRange: "DeleteRange",
  Txn: "Txn",
  Compact: "Compaction",
  LeaseGrant: "LeaseGrant",
  LeaseRevoke: "LeaseRevoke",
};

/** Metrics that time the successful calls of one method. */
const METHOD_METRICS = [
  {
    method: "Range",
    name: "etcd_server_range_duration_seconds",
    help: "Latency of range requests, including the wait for a linearizable read.",
    bounds: exponentialBounds(0.0001, 2, 20),
    labels: { success: "true" },
  },
  {
    method: "Defragment",
    name: "etcd_disk_backend_defrag_duration_seconds",
    help: "Duration of defragmentations.",
    bounds: exponentialBounds(0.1, 2, 13),
  },
  {
    method: "Snapshot",
    name: "etcd_disk_backend_snapshot_duration_seconds",
    help: "Duration of snapshots streamed to clients.",
    bounds: exponentialBounds(0.01, 2, 17),
  },
  {
    method: "Hash",
    name: "etcd_mvcc_hash_duration_seconds",
    help: "Duration of Hash requests.",
    bounds: exponentialBounds(0.01, 2, 15),
  },
  {
    method: "HashKV",
    name: "etcd_mvcc_hash_rev_duration_seconds",
    help: "Duration of HashKV requests.",
    bounds: exponentialBounds(0.01, 2, 15),
  },
];

interface Histograms {
  readonly handling: Histogram | undefined;
  readonly request: { readonly true: Histogram; readonly false: Histogram } | undefined;
  readonly own: Histogram | undefined;
}

export class CallObserver {
  readonly #byMethod = new Map<MethodStats, Histograms>();
  readonly #own = METHOD_METRICS.map((spec) => ({
    ...spec,
    histogram: new Histogram(spec.bounds),
  }));
  readonly #isExtensive: boolean;

  constructor(flags: Pick<Flags, "metrics">) {
    this.#isExtensive = flags.metrics === "extensive";
  }

  readonly observe = (method: MethodStats, code: number, tookMs: number): void => {
    const seconds = tookMs / 1000;
    const { handling, request, own } = this.#byMethod.get(method) ?? this.#add(method);
    handling?.observe(seconds);
    (code === 0 ? request?.true : request?.false)?.observe(seconds);
    if (code === 0) own?.observe(seconds);
  };

  #add(stats: MethodStats): Histograms {
    const request = { true: new Histogram(REQUEST_BOUNDS), false: new Histogram(REQUEST_BOUNDS) };
    const histograms = {
      handling: this.#isExtensive ? new Histogram(HANDLING_BOUNDS) : undefined,
      request: stats.method in REQUEST_TYPES ? request : undefined,
      own: this.#own.find(({ method }) => method === stats.method)?.histogram,
    };
    this.#byMethod.set(stats, histograms);
    return histograms;
  }

  metrics(): MetricSource[] {
    return [
      {
        name: "grpc_server_handling_seconds",
        help: "Latency of RPCs. Only with --metrics=extensive.",
        type: "histogram",
        histograms: () =>
          [...this.#byMethod].flatMap(([{ method, service, type }, { handling }]) => {
            const labels = { grpc_method: method, grpc_service: service, grpc_type: type };
            return handling === undefined ? [] : { labels, histogram: handling };
          }),
      },
      {
        name: "etcd_server_request_duration_seconds",
        help: "Latency of key-value and lease requests, by type and success.",
        type: "histogram",
        histograms: () =>
          [...this.#byMethod].flatMap(([{ method }, { request }]) =>
            Object.entries(request ?? {}).map(([success, histogram]) => ({
              labels: { success, type: REQUEST_TYPES[method] ?? method },
              histogram,
            })),
          ),
      },
      ...this.#own.map(
        ({ name, help, labels = {}, histogram }): MetricSource => ({
          name,
          help,
          type: "histogram",
          histograms: () => [
            Object.keys(labels).length === 0 ? { histogram } : { labels, histogram },
          ],
        }),
      ),
    ];
  }
}
