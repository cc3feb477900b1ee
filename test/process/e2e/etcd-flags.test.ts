/** One member started with the tuning and monitoring flags that etcd deployments commonly pass. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { ctl } from "../../support/harness/ctl.ts";
import { http, type Server, start } from "../../support/harness/process.ts";

let server: Server;

before(async () => {
  server = await start("holdfast", {
    env: { ETCD_METRICS: "extensive", ETCD_EXPERIMENTAL_COMPACTION_BATCH_LIMIT: "0" },
    flags: [
      ...["--grpc-keepalive-interval=0", "--max-concurrent-streams=0", "--memory-mlock"],
      ...["--experimental-watch-progress-notify-interval=0", "--snapshot-count=5"],
      ...["--warning-unary-request-duration=1ns", "--warning-apply-duration=0"],
    ],
  });
});
after(() => server.dispose());

async function must(...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await ctl(["--endpoints", server.address, ...words]);
  assert.equal(code, 0, stderr);
  return stdout;
}

/** Sends `payload` as the compressed message of a Put. Resolves to the status and its text. */
async function compressedPut(payload: Buffer, encoding = "gzip"): Promise<string> {
  const session = connect(server.url);
  const stream = session.request({
    ":method": "POST",
    ":path": "/etcdserverpb.KV/Put",
    "content-type": "application/grpc",
    "grpc-encoding": encoding,
    te: "trailers",
  });
  const prefix = Buffer.from([1, 0, 0, 0, 0]);
  prefix.writeUInt32BE(payload.length, 1);
  const fields: Record<string, unknown> = {};
  for (const event of ["response", "trailers"]) {
    stream.on(event, (headers: object) => Object.assign(fields, headers));
  }
  await once(stream.end(Buffer.concat([prefix, payload])).resume(), "close");
  session.close();
  const { "grpc-status": status, "grpc-message": message = "" } = fields as Record<string, string>;
  return `${status} ${decodeURIComponent(message)}`;
}

test("gzip: a compressed request is served, unless it inflates past the limit, is damaged, or uses another encoding", async () => {
  const put = gzipSync(Buffer.from("\x0a\x04gzip\x12\x01v", "latin1"));
  assert.equal(await compressedPut(put), "0 ");
  assert.equal(await must("get", "gzip"), "gzip\nv\n");
  assert.match(await compressedPut(gzipSync(Buffer.alloc(3 << 20))), /^8 .*after decompression/);
  assert.match(await compressedPut(put.subarray(0, 15)), /^13 grpc: failed to decompress/);
  assert.match(await compressedPut(put, "snappy"), /^12 grpc: Decompressor is not installed/);
});

test("metrics and log: requests and maintenance → etcd's histograms and log lines", async () => {
  for (let count = 0; count < 6; count += 1) await must("put", "k", "secret-value");
  await must("compaction", "5", "--physical");
  await must("defrag");
  const { body } = await http(`${server.url}/metrics`);
  for (const series of [
    'grpc_server_handling_seconds_count{grpc_method="Put"',
    'etcd_server_request_duration_seconds_count{success="true",type="Put"}',
    'etcd_server_apply_duration_seconds_count{op="Put",success="true",version="v3"}',
    "etcd_server_slow_apply_total",
    "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count",
    "etcd_disk_backend_defrag_duration_seconds_count",
  ]) {
    const line = body.split("\n").find((candidate) => candidate.startsWith(series));
    assert.match(line ?? "", / [1-9]\d*$/, series);
  }
  await server.says(/"msg":"request stats"/);
  await server.says(/"msg":"apply request took too long"/);
  await server.says(/"msg":"finished scheduled compaction"/);
  await server.says(/"msg":"saved snapshot"/);
  assert.equal(server.log.match(/--memory-mlock has no effect/g)?.length, 1);
  assert.ok(!server.log.includes("secret-value"));
  for (const line of server.log.split("\n").slice(0, -1))
    assert.doesNotThrow(() => JSON.parse(line));
});

test("ctl: accepts a command's flag before the command, --dial-timeout=0s, and get --stream with --sort-by, as etcdctl does", async () => {
  for (const key of ["s/b", "s/a"]) await must("put", key, "1");
  const sorted = ["get", "s/", "--prefix", "--stream", "--sort-by=CREATE"];
  assert.equal(await must(...sorted), "s/b\n1\ns/a\n1\n");
  // Large enough to be streamed in several chunks.
  await must("put", "s/0", "x".repeat(1_000_000));
  assert.equal(await must(...sorted), `s/b\n1\ns/a\n1\ns/0\n${"x".repeat(1_000_000)}\n`);
  assert.equal(await must("--consistency", "s", "get", "s/a"), "s/a\n1\n");
  assert.equal(await must("--dial-timeout=0s", "--keepalive-timeout=0s", "get", "s/a"), "s/a\n1\n");
});
