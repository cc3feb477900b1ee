/** The tables of docs/limits.md state the limits that the code has, and no others. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  GRPC_OVERHEAD_BYTES,
  LEASE_TTL_SECONDS_MAX,
  QUOTA_BYTES_DEFAULT,
  REQUEST_BYTES_MAX,
  TXN_OPS_MAX,
} from "#base";
import { REPLICAS_MAX } from "#quorum";
import { BUDGET_LOW_SHARE, GRPC_LIMITS_DEFAULT as GRPC } from "../../src/protocol/grpc/limits.ts";
import { connectionsMaxOf } from "#host";
import { HANDSHAKE_TIMEOUT_MS, HEADERS_TIMEOUT_MS } from "../../src/foundation/host/http/listen.ts";
import {
  REQUEST_OVERHEAD_BYTES,
  WAITING_BYTES_MAX,
} from "../../src/foundation/scheduler/scheduler.ts";
import { LEASE_TTL_ELECTIONS_MIN } from "../../src/cluster/member/features/leases/lease-service.ts";
import {
  FORWARDED_BYTES_MAX,
  PROPOSALS_MAX,
  QUEUED_BYTES_MAX,
  READS_SHED,
  READS_WAITING_MAX,
} from "../../src/cluster/member/core/common/limits.ts";
import { requestTimeoutMsOf } from "../../src/cluster/member/core/common/settings.ts";
import { HEAP_BYTES_PER_OBJECT } from "../../src/cluster/member/core/store/local-store.ts";
import { readCommandLine } from "../../src/programs/server/config/command-line.ts";
import { resolveConfig } from "../../src/programs/server/config/server-config.ts";
import { NAME_BYTES_MAX, QUOTAS_MAX } from "../../src/state/quotas/definition.ts";
import { MEMBER_SETTINGS } from "../support/fixtures/member-settings.ts";
import { readPages } from "../support/harness/pages.ts";

const PAGE = readPages().find(({ path }) => path === "docs/limits.md")?.text ?? "";
const UNITS: Readonly<Record<string, number>> = {
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  s: 1_000,
  min: 60_000,
  h: 3_600_000,
};

/** The quantities in a text, in bytes and milliseconds. */
function numbersIn(text: string): number[] {
  const found = text.matchAll(/(?<![\w/])(\d+(?: \d{3})*(?:\.\d+)?)(?: (KiB|MiB|GiB|s|min|h)\b)?/g);
  return [...found].map(([, digits = "", unit = ""]) => {
    return Number(digits.replaceAll(" ", "")) * (UNITS[unit] ?? 1);
  });
}

function section(heading: string): string {
  return PAGE.split(`\n## ${heading}\n`)[1]?.split("\n## ")[0] ?? assert.fail(heading);
}

/** The quantities of each row of a section's table, by the row's name. */
function tableOf(heading: string): Record<string, number[]> {
  const rows = section(heading)
    .split("\n")
    .filter((line) => line.startsWith("| "))
    .map((line) => line.split("|").map((cell) => cell.trim()));
  return Object.fromEntries(
    rows.slice(1).map(([, name = "", ...cells]) => [name, numbersIn(cells.join("|"))]),
  );
}

test("limits page: requests → the values in the code", () => {
  const timeoutMs = (electionTimeoutMs: number) =>
    requestTimeoutMsOf({ ...MEMBER_SETTINGS, electionTimeoutMs });
  assert.deepEqual(tableOf("Requests"), {
    "Request size": [REQUEST_BYTES_MAX],
    "gRPC message received": [GRPC_OVERHEAD_BYTES],
    "Response size": [GRPC.sendMessageBytesMax + 1],
    "Operations in a transaction": [TXN_OPS_MAX],
    "Longest lease TTL": [LEASE_TTL_SECONDS_MAX * 1_000],
    "Shortest lease TTL": [LEASE_TTL_ELECTIONS_MIN],
    "Requests waiting for the main thread": [WAITING_BYTES_MAX, REQUEST_OVERHEAD_BYTES],
    "Pending writes per member": [PROPOSALS_MAX, QUEUED_BYTES_MAX],
    "Forwarded writes waiting on the leader": [FORWARDED_BYTES_MAX],
    "Pending linearizable reads": [READS_WAITING_MAX, READS_SHED],
    "Request time": [timeoutMs(0), timeoutMs(1) - timeoutMs(0)],
    "HTTP request body ([more](http-api.md#limits))": [GRPC.httpBodyBytesMax, 413],
    "[Quotas](operating/access.md#quotas)": [QUOTAS_MAX, NAME_BYTES_MAX],
    "[Replicas](operating/sites.md#scale-reads-and-watches)": [REPLICAS_MAX],
    "Store size": [QUOTA_BYTES_DEFAULT],
  });
});

test("limits page: connections → the values in the code", () => {
  const { keepalive } = resolveConfig(readCommandLine([]).settings).config;
  const { http2, bufferedBytesMax } = GRPC;
  const [least, usual, most] = [0, 1_024, 2 ** 20].map(connectionsMaxOf);
  assert.ok(least !== undefined && usual !== undefined && most !== undefined);
  const clientsReserve = 2 ** 20 - most.clients.open;
  assert.deepEqual(tableOf("Connections"), {
    "Client connections": [usual.clients.open, 1_024, clientsReserve, most.clients.waiting],
    "Peer connections": [least.peers.open, most.peers.open],
    "Metrics connections": [least.metrics.open, most.metrics.open],
    "Concurrent calls per connection": [http2.concurrentStreamsMax],
    "Client pings": [keepalive.minTimeMs],
    "Idle client": [keepalive.timeMs, keepalive.timeoutMs],
    "TLS handshake": [HANDSHAKE_TIMEOUT_MS],
    "First bytes and request headers": [HEADERS_TIMEOUT_MS],
    "Unread responses per connection": [http2.queuedBytesRefuse, http2.queuedBytesMax],
    "Partly received requests per connection": [
      bufferedBytesMax * BUDGET_LOW_SHARE,
      bufferedBytesMax,
    ],
    "Request headers": [http2.headerListBytesMax],
  });
});

test("limits page: heap → the value in the code", () => {
  const [bytes, millions, heapBytes = 0] = numbersIn(section("Heap"));
  assert.equal(bytes, HEAP_BYTES_PER_OBJECT);
  assert.equal(millions?.toFixed(1), (heapBytes / HEAP_BYTES_PER_OBJECT / 1e6).toFixed(1));
});
