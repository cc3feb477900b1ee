/** Members send their traces to a collector that is built from OTLP's Go definitions. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { prove } from "../../support/fixtures/proof.ts";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { type Span, startCollector, whyNoCollector } from "../../support/harness/collector.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Operator } from "../../support/harness/operator.ts";
import { Pki } from "../../support/harness/pki.ts";
import { freePort } from "../../support/harness/ports.ts";
import { http, poll, start, temporaryDirectory } from "../../support/harness/process.ts";

const SECRET = "classified";
const PAIR = { key: Buffer.from(SECRET), value: Buffer.from(SECRET) };
const CALLER = "00f067aa0ba902b7";
const skip = whyNoCollector();

function flagsFor(port: number): string[] {
  return ["--enable-distributed-tracing", `--distributed-tracing-address=127.0.0.1:${port}`];
}

function newTrace(flags = "01") {
  const id = randomBytes(16).toString("hex");
  return { id, metadata: { traceparent: `00-${id}-${CALLER}-${flags}`, tracestate: "a=b" } };
}

/** The spans below `parent` in order of time, as in "put(queue raft(disk))". */
function treeOf(spans: readonly Span[], parent = CALLER): string {
  return spans
    .filter(({ parentId }) => parentId === parent)
    .toSorted((a, b) => a.startUs - b.startUs)
    .map(({ name, spanId }) => `${name}(${treeOf(spans, spanId)})`.replace("()", ""))
    .join(" ");
}

test("tracing: the caller's trace continues on a leader and a follower", { skip }, async (t) => {
  const port = await freePort();
  const received = await startCollector(t, port);
  const cluster = await ProcessCluster.start("holdfast", { members: 2, flags: flagsFor(port) });
  t.after(() => cluster.dispose());
  for (const { server } of cluster.members) await server.says(/distributed tracing is enabled/);
  const write = "(queue raft(disk) apply_wait apply)";
  const expected = new Map<string, string>();
  const beforeUs = (Date.now() - 10) * 1_000;
  for (const { address } of cluster.members) {
    const client = new TestClient(address);
    t.after(() => client.close());
    const expect = (tree: string, flags?: string) => {
      const { id, metadata } = newTrace(flags);
      expected.set(id, tree && `etcdserverpb.${tree}`);
      return { metadata };
    };
    const { key } = PAIR;
    await client.call(METHODS.put, PAIR, expect(`KV/Put${write}`));
    await client.call(METHODS.leaseGrant, {}, expect(`Lease/LeaseGrant${write}`));
    await client.call(METHODS.range, { key }, expect("KV/Range(queue read_index queue read)"));
    await client.call(METHODS.range, { key, serializable: true }, expect("KV/Range(queue read)"));
    await client.call(METHODS.txn, {}, expect("KV/Txn(queue read_index queue read)"));
    await client.call(METHODS.put, {}, expect("KV/Put(queue)"));
    await client.call(METHODS.put, PAIR, expect("", "00"));
    await client.must(METHODS.put, PAIR);
    const watch = client.watch(expect("Watch/Watch").metadata);
    watch.send({ create: { key } });
    await watch.until((responses) => responses.length > 0);
  }
  // The watches end with the members, which then send what is queued.
  for (const member of cluster.members) assert.equal((await member.stop()).code, 0);
  const afterUs = (Date.now() + 10) * 1_000;
  const watches = (): Span[] => received().filter(({ name }) => name.endsWith("/Watch"));
  await poll("the spans of both watches", () => watches().length === 2);

  const spans = received();
  const ofTrace = (id: string): Span[] => spans.filter(({ traceId }) => traceId === id);
  assert.deepEqual(new Map([...expected.keys()].map((id) => [id, treeOf(ofTrace(id))])), expected);
  for (const span of spans) {
    assert.ok(expected.has(span.traceId), `not sampled, but sent: ${span.text}`);
    assert.ok(!span.text.includes(SECRET), span.text);
    assert.deepEqual(span.resource, { "service.name": "etcd" });
    assert.equal(span.traceState, "a=b");
    const parent = spans.find(({ spanId }) => spanId === span.parentId);
    const { startUs, endUs } = parent ?? { startUs: beforeUs, endUs: afterUs };
    assert.ok(startUs <= span.startUs && span.startUs <= span.endUs, span.text);
    assert.ok(span.name === "disk" || span.endUs <= endUs, span.text);
  }
  const puts = spans.filter(({ name }) => name.endsWith("/Put")).slice(0, 2);
  assert.deepEqual(
    puts.map(({ kind, status, attributes }) => [kind, status, attributes]),
    ["OK", "INVALID_ARGUMENT"].map((code) => [
      "SPAN_KIND_SERVER",
      "STATUS_CODE_UNSET",
      {
        "rpc.system.name": "grpc",
        "rpc.method": "etcdserverpb.KV/Put",
        "rpc.response.status_code": code,
      },
    ]),
  );
  assert.deepEqual(new Set(watches().map(({ status }) => status)), new Set(["STATUS_CODE_ERROR"]));
});

test("tracing: an absent collector → a warning; it gets later spans", { skip }, async (t) => {
  const port = await freePort();
  const flags = [
    "enable-distributed-tracing=true",
    `distributed-tracing-address=127.0.0.1:${port}`,
    "distributed-tracing-service-name=store",
    "distributed-tracing-instance-id=m1",
    "distributed-tracing-sampling-rate=1000000",
  ].map((flag) => `--experimental-${flag}`);
  const server = await start("holdfast", { flags });
  t.after(() => server.dispose());
  const client = new TestClient(server.address);
  t.after(() => client.close());
  const fillBatch = () =>
    Promise.all(Array.from({ length: 50 }, () => client.must(METHODS.put, PAIR)));
  await fillBatch();
  await server.says(/dropped trace spans.*ECONNREFUSED/);
  const metrics = await http(`${server.url}/metrics`);
  assert.match(metrics.body, /^holdfast_trace_spans_dropped_total [1-9]/m);
  let received = (): Span[] => [];
  await prove(new Operator([server]), "tracing-failing", {
    says: /ECONNREFUSED/,
    remedy: async () => (received = await startCollector(t, port)),
  });
  const body = JSON.stringify({ key: "YQ==" });
  await poll("a span of the gateway's call", async () => {
    assert.equal((await http(`${server.url}/v3/kv/range`, "POST", body)).status, 200);
    return received().some(({ name }) => name === "etcdserverpb.KV/Range");
  });
  const span = received().find(({ name }) => name === "etcdserverpb.KV/Range");
  assert.equal(span?.parentId, "");
  assert.deepEqual(span.resource, { "service.name": "store", "service.instance.id": "m1" });
  assert.equal(server.log.match(/dropped trace spans/g)?.length, 1);
});

test("tracing: OTEL_* variables → mutual TLS and resource attributes", {
  skip: SKIP_UNLESS_LONG || skip,
}, async (t) => {
  const port = await freePort();
  const received = await startCollector(t, port);
  const pki = new Pki();
  const { certFile, keyFile } = pki.issue("otel");
  const [ca, cert, key] = [pki.caFile, certFile, keyFile].map((path) => readFileSync(path));
  const front = createTlsServer({ ca, cert, key, requestCert: true, ALPNProtocols: ["h2"] });
  // The member may reset the connection as it exits.
  front.on("secureConnection", (socket) =>
    pipeline(socket, connect(port, "127.0.0.1"), socket, () => {}),
  );
  t.after(() => front.close());
  await once(front.listen(0, "127.0.0.1"), "listening");
  const server = await start("holdfast", {
    flags: flagsFor((front.address() as AddressInfo).port),
    env: {
      OTEL_EXPORTER_OTLP_CERTIFICATE: "overridden",
      OTEL_EXPORTER_OTLP_TRACES_CERTIFICATE: pki.caFile,
      OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE: certFile,
      OTEL_EXPORTER_OTLP_CLIENT_KEY: keyFile,
      // As in etcd, a collector on this host is reached without the proxy.
      https_proxy: `http://127.0.0.1:${await freePort()}`,
      OTEL_RESOURCE_ATTRIBUTES: "k8s.pod.name=a%20b,service.name=overridden",
    },
  });
  t.after(() => server.dispose());
  const client = new TestClient(server.address);
  t.after(() => client.close());
  await server.says(/distributed tracing is enabled/);
  await client.call(METHODS.put, PAIR, newTrace());
  await poll("a span", () => received().length > 0);
  assert.deepEqual(received()[0].resource, { "service.name": "etcd", "k8s.pod.name": "a b" });
});

test("tracing: a certificate that lacks the collector's IP address → no traces", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const pki = new Pki();
  const { certFile, keyFile } = pki.issue("otel");
  const front = createTlsServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) });
  front.on("secureConnection", (socket) => socket.on("error", () => socket.destroy()));
  t.after(() => front.close());
  await once(front.listen(0, "127.0.0.2"), "listening");
  const address = `127.0.0.2:${(front.address() as AddressInfo).port}`;
  const server = await start("holdfast", {
    flags: ["--enable-distributed-tracing", `--distributed-tracing-address=${address}`],
    env: { OTEL_EXPORTER_OTLP_CERTIFICATE: pki.caFile },
  });
  t.after(() => server.dispose());
  const client = new TestClient(server.address);
  t.after(() => client.close());
  await server.says(/distributed tracing is enabled/);
  await client.call(METHODS.put, PAIR, newTrace());
  await server.says(/IP: 127\.0\.0\.2 is not in the cert's list/);
});

test("tracing: a variable that cannot be used → a warning, and the member serves", async (t) => {
  const env = { OTEL_EXPORTER_OTLP_HEADERS: `authorization=${SECRET}%0A` };
  const server = await start("holdfast", { flags: flagsFor(await freePort()), env });
  t.after(() => server.dispose());
  await server.says(/no traces are sent.*OTEL_EXPORTER_OTLP_HEADERS/);
  assert.ok(!server.log.includes(SECRET));
});

test("tracing: a collector that never responds → calls succeed, and the member stops", async (t) => {
  const silent = createServer((socket) => t.after(() => socket.destroy())).listen(0, "127.0.0.1");
  t.after(() => silent.close());
  await once(silent, "listening");
  const server = await start("holdfast", {
    flags: flagsFor((silent.address() as AddressInfo).port),
  });
  t.after(() => server.dispose());
  const client = new TestClient(server.address);
  t.after(() => client.close());
  const puts = Array.from({ length: 800 }, () => client.call(METHODS.put, PAIR, newTrace()));
  assert.ok((await Promise.all(puts)).every(({ ok }) => ok));
  await server.says(/dropped trace spans/);
  assert.equal((await server.stop()).code, 0);
  assert.match(server.log, /did not take the last trace spans/);
});

test("tracing and pprof: off → none of their modules is loaded, and 404", async (t) => {
  const list = join(temporaryDirectory("modules"), "list");
  const hook = `import { registerHooks } from "node:module"; import fs from "node:fs";
    registerHooks({ resolve: (name, context, next) =>
      (fs.appendFileSync(${JSON.stringify(list)}, name + "\\n"), next(name, context)) });`;
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(hook)}` };
  const server = await start("holdfast", { env });
  t.after(() => server.dispose());
  const client = new TestClient(server.address);
  t.after(() => client.close());
  assert.ok((await client.call(METHODS.put, PAIR, newTrace())).ok);
  assert.equal((await http(`${server.url}/debug/pprof/heap`)).status, 404);
  const modules = readFileSync(list, "utf8");
  assert.match(modules, /^lmdb$/m);
  assert.doesNotMatch(modules, /opentelemetry|grpc-js|pprof|inspector|#tracing|#profiling/);
});
