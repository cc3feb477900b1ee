import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "#errors";
import { MethodStats } from "#grpc";
import { CallObserver } from "./call-observer.ts";

function observe(metrics: string): string[] {
  const observer = new CallObserver({ metrics });
  const put = new MethodStats("/etcdserverpb.KV/Put", "unary");
  const snapshot = new MethodStats("/etcdserverpb.Maintenance/Snapshot", "server_stream");
  for (const [method, code, ms] of [
    [put, Code.OK, 1],
    [put, Code.OK, 301],
    [put, Code.UNAVAILABLE, 1],
    [snapshot, Code.OK, 5000],
  ] as const) {
    observer.observe(method, code, ms);
  }
  return observer
    .metrics()
    .flatMap((metric) =>
      (metric.type === "histogram" ? metric.histograms() : [])
        .filter(({ histogram }) => histogram.count > 0)
        .map(
          ({ labels = {}, histogram }) =>
            `${metric.name} ${Object.values(labels)[0]} ${histogram.count}`,
        ),
    );
}

test("call observer: counts gRPC calls by type and success", () => {
  assert.deepEqual(observe("basic"), [
    "etcd_server_request_duration_seconds true 2",
    "etcd_server_request_duration_seconds false 1",
    "etcd_disk_backend_snapshot_duration_seconds undefined 1",
  ]);
});

test("call observer: --metrics=extensive adds a latency histogram for each gRPC method", () => {
  assert.deepEqual(observe("extensive").slice(0, 2), [
    "grpc_server_handling_seconds Put 3",
    "grpc_server_handling_seconds Snapshot 1",
  ]);
});
