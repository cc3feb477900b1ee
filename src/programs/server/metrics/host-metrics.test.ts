import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Audit } from "#audit";
import { LineWriter, openLog } from "#host";
import type { MetricSource } from "#prometheus";
import { openMonitoring, peerMetrics } from "#metrics-and-probes";
import { MethodStats, ServerStats } from "#grpc";
import type { Member } from "#member";
import { Counter, Histogram } from "#base";
import { ManualTime } from "#fakes";
import type { BackupMetrics } from "#backup";
import { Service } from "../../../../test/simulated/service/harness.ts";
import { ApplyObserver } from "./apply-observer.ts";
import { backupMetrics } from "./backup-metrics.ts";
import { CallObserver } from "./call-observer.ts";
import { healthMetrics } from "./health-metrics.ts";
import {
  clientCertificateMetrics,
  connectionMetrics,
  debugVariables,
  hostMetrics,
  requestMetrics,
  timingMetrics,
  tlsMetrics,
  transportMetrics,
} from "./host-metrics.ts";
import { memoryMetrics } from "./memory-metrics.ts";
import { tracingMetrics } from "../features/diagnostics.ts";
import { v2Metrics } from "../features/v2.ts";

const stats = new ServerStats(
  new Map([
    ["/etcdserverpb.KV/Put", new MethodStats("/etcdserverpb.KV/Put", "unary")],
    ["/etcdserverpb.Watch/Watch", new MethodStats("/etcdserverpb.Watch/Watch", "bidi_stream")],
  ]),
);

/** A member that has a value for every metric. */
async function memberAtRest(): Promise<Member> {
  const service = await Service.open();
  const { member } = service;
  const { recovered, cluster, alarms } = member.core;
  recovered.eventLog.counts.set("damage", 1).set("space recovered", 2);
  cluster.changes.promotionFailures.set("MemberLearnerNotReady", 2);
  cluster.leadership.changes = 3;
  // The alarm stays, because this write will never fit.
  alarms.noSpace(Infinity);
  // Free disk space is checked every few seconds.
  await service.pass(10_000);
  return member;
}

const member = await memberAtRest();

function peerAtRest() {
  const counter = new Counter();
  const histogram = new Histogram([0.1, 0.2]);
  return {
    id: 0xabcn,
    streams: 4,
    isActive: true,
    sentBytes: Object.assign(new Counter(), { value: 17 }),
    receivedBytes: counter,
    sentFailures: counter,
    receivedFailures: counter,
    disconnects: counter,
    roundTripSeconds: histogram,
    baseRoundTripMs: 40,
    clockDifferenceSeconds: 0.5,
    snapshotsSent: counter,
    snapshotSendFailures: counter,
    snapshotSendSeconds: histogram,
    snapshotsBeingSent: 0,
    snapshotsReceived: counter,
    snapshotReceiveFailures: counter,
    snapshotReceiveSeconds: histogram,
    snapshotsBeingReceived: 0,
  };
}

function backupsAtRest(): BackupMetrics {
  return {
    snapshots: 3,
    snapshotFailures: 2,
    snapshotMismatches: 1,
    segments: 4,
    segmentFailures: 0,
    gaps: 0,
    bytesWritten: 0,
    lastSnapshot: { timeMs: 1_800_000_000_000, revision: 7 },
    lastSnapshotSeconds: 5,
    lastSnapshotBytes: 6,
    archivedIndex: 0,
    archivedTimeMs: 0,
    isUploading: true,
    restorable: undefined,
    problem: undefined,
  };
}

async function metricsPage(): Promise<string> {
  const rpc = {
    methods: new Map(),
    forwardedOrRedirected: () => 0,
    clientRequests: new Map([["unary 3.7", { value: 1 }]]),
    drain: () => undefined,
  };
  const metrics: MetricSource[] = [
    ...hostMetrics(),
    ...transportMetrics(stats),
    ...requestMetrics(rpc),
    ...connectionMetrics({ refused: 3 }),
    ...peerMetrics(1n, () => [peerAtRest()]),
    ...timingMetrics(1_000),
    ...healthMetrics(() => []),
    ...tracingMetrics({ droppedSpans: 0 }),
    ...memoryMetrics(
      { memory: { budgets: { limit: 2, state: 1 }, usedBytes: 1, refused: 0, reclaims: 0 } },
      () => 0,
    ),
    ...clientCertificateMetrics({ firstExpiryMs: 0 }),
    ...tlsMetrics({ expiresAtMs: 1_800_000_000_000 }),
    ...backupMetrics(backupsAtRest()),
    ...v2Metrics({
      counts: () => ({
        succeeded: new Map([
          ["get", 0],
          ["set", 0],
        ]),
        expired: 0,
        watchRequests: 0,
        watchers: 0,
      }),
    }),
  ];
  const time = new ManualTime();
  const sink = new LineWriter(-1, 0);
  const logger = openLog({ level: "fatal", format: "json", outputs: [] });
  const audit = new Audit(member, { sink, clock: time, timers: time, logger });
  const monitoring = openMonitoring({
    member,
    timers: new ManualTime(),
    serverVersion: "3.7.1",
    minorVersion: 7,
    holdfastVersion: "0",
    metrics: [...metrics, ...audit.log.metrics()],
    variables: debugVariables,
  });
  const request = {
    method: "GET",
    query: new URLSearchParams(),
    headers: {},
    body: Buffer.alloc(0),
    peer: { address: "", isTls: false },
  };
  await monitoring.handler({ ...request, path: "/livez" });
  return String((await monitoring.handler({ ...request, path: "/metrics" })).body);
}

test("metrics: a member exports the names, types and help texts of the reference (HT-06)", async () => {
  const logger = openLog({ level: "fatal", format: "json", outputs: [] });
  const observers = [
    new ApplyObserver(1, new ManualTime(), logger),
    new CallObserver({ metrics: "basic" }),
  ];
  const scraped = (await metricsPage()).matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\S+)$/gm);
  const exported = [
    ...Array.from(scraped, ([, name, help, type]) => ({ name, help, type })),
    ...observers.flatMap((observer) => observer.metrics()),
  ].map(({ name, type, help }) => `${name} ${type} ${help}`);
  const reference = readFileSync(
    new URL("../../../../docs/reference/metrics.md", import.meta.url),
    "utf8",
  );
  const listed = [...reference.replaceAll("`", "").matchAll(/^### (\w+)\n\n(\w+)\. (.*?)\n\n/gms)]
    .map(([, name, type, help]) => `${name} ${type.toLowerCase()} ${help.replaceAll("\n", " ")}`)
    // A healthy voter without an agent does not export these.
    .filter(
      (line) => !/^(flannel_|holdfast_(fleet_|guard_|subnet_|replica_|health_symptoms))/.test(line),
    );
  assert.deepEqual(listed.toSorted(), exported.toSorted());
});

test("metrics: calls are counted by method and code, with grpc-go's code names (HT-06)", async () => {
  stats.methods.get("/etcdserverpb.KV/Put")?.handled.set([3, 2, 1]);
  const page = await metricsPage();
  const labels = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"';
  assert.ok(page.includes(`grpc_server_handled_total{grpc_code="OK",${labels}} 3\n`));
  assert.ok(page.includes(`grpc_server_handled_total{grpc_code="Canceled",${labels}} 2\n`));
  // The series exists from the start, so that rate() sees the first DataLoss error.
  assert.ok(page.includes(`grpc_server_handled_total{grpc_code="DataLoss",${labels}} 0\n`));
});

test("metrics: the process's memory and file descriptors are reported (HT-06)", async () => {
  const page = await metricsPage();
  for (const name of ["process_resident_memory_bytes", "process_open_fds", "os_fd_limit"]) {
    const value = Number(new RegExp(`^${name} (.*)$`, "m").exec(page)?.[1]);
    assert.ok(value > 0, `${name} is ${value}`);
  }
});

test("metrics: connections that were refused are counted (FR-07)", async () => {
  assert.ok((await metricsPage()).includes("\nholdfast_connections_refused_total 3\n"));
});

test("metrics: repair events are counted by kind", async () => {
  const page = await metricsPage();
  assert.ok(page.includes('\nholdfast_repair_events_total{kind="damage"} 1\n'));
  assert.ok(page.includes('\nholdfast_repair_events_total{kind="space recovered"} 2\n'));
});

test("metrics: backups are counted, and the latest is described", async () => {
  const page = await metricsPage();
  const valueOf = (name: string) =>
    new RegExp(`^holdfast_backup_${name} (.*)$`, "m").exec(page)?.[1];
  for (const [name, value] of [
    ["snapshots_total", "3"],
    ["snapshot_failures_total", "2"],
    ["snapshot_mismatches_total", "1"],
    ["log_segments_total", "4"],
    ["last_snapshot_timestamp_seconds", "1800000000"],
    ["last_snapshot_revision", "7"],
    ["last_snapshot_duration_seconds", "5"],
    ["last_snapshot_bytes", "6"],
  ] as const) {
    assert.equal(valueOf(name), value, name);
  }
});

test("metrics: the certificate expiry is in Unix seconds, and absent without TLS (TL-01)", async () => {
  assert.ok(
    (await metricsPage()).includes("\nholdfast_tls_certificate_expiry_seconds 1800000000\n"),
  );
  assert.deepEqual(tlsMetrics(undefined), []);
});

test("metrics: peer counters and histograms are labelled with the peer's ID (HT-06)", async () => {
  const page = await metricsPage();
  for (const line of [
    'etcd_network_peer_sent_bytes_total{To="abc"} 17',
    'etcd_network_active_peers{Local="1",Remote="abc"} 1',
    'etcd_network_peer_round_trip_time_seconds_bucket{To="abc",le="0.1"} 0',
    'etcd_network_peer_round_trip_time_seconds_bucket{To="abc",le="+Inf"} 0',
    'etcd_network_peer_round_trip_time_seconds_sum{To="abc"} 0',
    'etcd_network_peer_round_trip_time_seconds_count{To="abc"} 0',
    'holdfast_peer_clock_difference_seconds{To="abc"} 0.5',
    'holdfast_peer_round_trip_seconds{To="abc"} 0.04',
  ]) {
    assert.ok(page.includes(`\n${line}\n`), line);
  }
});

test("metrics: leader changes are reported, and failed promotions by reason (HT-06, CL-08)", async () => {
  const page = await metricsPage();
  const reason = "etcdserver: can only promote a learner member which is in sync with leader";
  assert.ok(page.includes(`\netcd_server_learner_promote_failures{Reason="${reason}"} 2\n`));
  assert.ok(page.includes("\netcd_server_leader_changes_seen_total 3\n"));
});
