/** Tests `connect` on real sockets. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { GrpcServer, type Method } from "#grpc";
import { ConnectionGate, listen, systemClock, systemTimers } from "#host";
import type { Logger } from "#io";
import { rangeAnswer } from "../../../test/support/fixtures/client.ts";
import { ClientError, connect } from "./index.ts";

const SILENT: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  isEnabled: () => false,
  child: () => SILENT,
};

const METHODS = new Map<string, Method>([
  [
    "/etcdserverpb.KV/Range",
    { kind: "unary", handle: (call) => call.respond(rangeAnswer("over a socket")) },
  ],
  ["/etcdserverpb.Watch/Watch", { kind: "stream", handle: () => undefined }],
  ["/etcdserverpb.Lease/LeaseKeepAlive", { kind: "stream", handle: () => undefined }],
]);

/** What keeps this process alive, by kind. */
function handles(): string[] {
  const kinds = ["TCPSocketWrap", "TCPConnectWrap", "Timeout", "TLSWrap", "PipeWrap"];
  return process.getActiveResourcesInfo().filter((kind) => kinds.includes(kind));
}

test("connect: close releases all handles of calls, watches, leases and pending dials", async () => {
  const server = new GrpcServer({
    methods: METHODS,
    clock: systemClock,
    timers: systemTimers,
    logger: SILENT,
  });
  const [listener] = await listen({
    urls: ["http://127.0.0.1:0"],
    onConnection: (connection) => server.serve(connection),
    gate: new ConnectionGate(100),
    logger: SILENT,
  });
  assert.ok(listener !== undefined);
  // The second endpoint refuses connections, and the third never responds.
  await using silent = createServer((socket) =>
    socket.on("error", () => socket.destroy()).resume(),
  );
  await once(silent.listen(0, "127.0.0.1"), "listening");
  const { port } = silent.address() as AddressInfo;
  const endpoints = [listener.url, "http://127.0.0.1:1", `http://127.0.0.1:${port}`];
  const before = handles();
  for (let round = 0; round < 5; round += 1) {
    const client = connect({ endpoints });
    const { kvs } = await client.kv.get("k");
    assert.equal(kvs[0]?.value.toString(), "over a socket");
    const watch = client.watch("k");
    const keeper = client.lease.keepAlive(5n);
    const pinned = client.at("127.0.0.1:1").status();
    const ends = Promise.allSettled([watch.next(), pinned]);
    client.close();
    const [watched, asked] = await ends;
    assert.ok(watched.status === "rejected" && watched.reason instanceof ClientError);
    assert.ok(asked.status === "rejected" && asked.reason instanceof ClientError);
    assert.equal(keeper.lost.aborted, true);
  }
  while (server.connectionCount > 0) await new Promise((resolve) => setImmediate(resolve));
  await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(handles(), before);
  server.close();
  await listener.close();
});

test("connect: endpoints in one string → split at the commas", () => {
  const expected = ["http://a:1", "https://[::1]:2", "unix:///run/b"];
  const text = "a:1, https://[::1]:2/,unix:///run/b,";
  for (const endpoints of [text, [text], text.split(",")]) {
    using client = connect({ endpoints });
    assert.deepEqual(client.endpoints, expected);
  }
  using client = connect({ endpoints: ["unix:///run/a,b"] });
  assert.deepEqual(client.endpoints, ["unix:///run/a,b"]);
});

test("connect: a malformed endpoint → refused at once, by its name", async () => {
  for (const bad of [
    "ftp://x:1",
    "host",
    "http://a:1/v3",
    "a:65536",
    "a:1 b:2",
    "unix://",
    "::1:2",
  ]) {
    const message = new RegExp(`^the endpoint "${bad}" is malformed`);
    assert.throws(() => connect({ endpoints: ["a:1", bad] }), { name: "TypeError", message });
    using client = connect({ endpoints: "127.0.0.1:1" });
    await assert.rejects(client.kv.get("k", { endpoint: bad }), ClientError);
    await assert.rejects(client.watch("k", { endpoint: bad }).next(), { message });
  }
  assert.throws(() => connect({ endpoints: "http://u:secret@a:1" }), /"http:..\*\*\*@a:1"/);
  assert.throws(() => connect({ endpoints: undefined as never }), /string or an array/);
  for (const endpoints of [[], ""]) assert.throws(() => connect({ endpoints }), /at least one/);
});

test("connect: http:// to a port that closes the connection, as a TLS port does → suggests https://", async () => {
  await using server = createServer((socket) => socket.destroy());
  await once(server.listen(0, "127.0.0.1"), "listening");
  using client = connect({ endpoints: `127.0.0.1:${(server.address() as AddressInfo).port}` });
  await assert.rejects(client.kv.get("k", { failFast: true }), /uses TLS, use https:/);
});
