/** The JSON gateway of a real process: WebSocket, HTTP/2, large responses, clients that leave. */
import assert from "node:assert/strict";
import { on, once } from "node:events";
import { connect } from "node:http2";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { base64, gateway, type Json, openLines } from "../../support/harness/http-api.ts";
import { http, poll, type Server, start } from "../../support/harness/process.ts";

let server: Server;
before(async () => {
  server = await start("holdfast");
});
after(() => server.dispose());

const watchOf = (key: string) => JSON.stringify({ create_request: { key: base64(key) } });

async function noWatchStreamsLeft(): Promise<void> {
  await poll("watch streams end", async () =>
    /^etcd_debugging_mvcc_watch_stream_total 0$/m.test((await http(`${server.url}/metrics`)).body),
  );
}

async function openSocket(path: string, protocols: string[] = []) {
  const socket = new WebSocket(`ws://${server.address}/v3/${path}`, protocols);
  const messages = on(socket, "message");
  await once(socket, "open");
  const next = async (): Promise<Json> => JSON.parse((await messages.next()).value[0].data);
  return { socket, next };
}

test("gateway: a WebSocket carries a stream both ways, and a unary call (GW-13)", async () => {
  const { socket, next } = await openSocket("watch", ["Bearer", "some.token"]);
  assert.equal(socket.protocol, "Bearer");
  socket.send(watchOf("ws"));
  assert.equal((await next()).result.created, true);
  const unary = await openSocket("kv/put");
  const closed = once(unary.socket, "close");
  unary.socket.send(JSON.stringify({ key: base64("ws"), value: base64("1") }));
  const { revision } = (await unary.next()).header;
  await closed;
  assert.equal((await next()).result.events[0].kv.mod_revision, revision);
  socket.send('{"cancel_request":{}}');
  assert.equal((await next()).result.canceled, true);
  socket.send("not JSON");
  assert.equal((await next()).error.code, 3);
  const leaving = await openSocket("watch");
  leaving.socket.close();
  await noWatchStreamsLeft();
  await once(new WebSocket(`ws://${server.address}/version`), "error");
});

test("gateway: a watch over HTTP/2 gets events, and ends with its stream (WA-17)", async (t) => {
  const session = connect(server.url);
  t.after(() => session.destroy());
  const stream = session.request({ ":method": "POST", ":path": "/v3/watch" }).end(watchOf("h2"));
  const lines = createInterface({ input: stream })[Symbol.asyncIterator]();
  assert.equal(JSON.parse((await lines.next()).value).result.created, true);
  await gateway(server.url, "kv/put", { key: base64("h2") });
  assert.equal(JSON.parse((await lines.next()).value).result.events.length, 1);
  stream.destroy();
  await noWatchStreamsLeft();
});

test("gateway: a client that leaves ends its watch, and its place in a lock's queue", async () => {
  const watch = await openLines(`${server.url}/v3/watch`, watchOf("k"));
  watch.close();
  const name = base64("lock");
  const waiters = async (): Promise<string> =>
    (await gateway(server.url, "kv/range", { key: base64("lock/"), range_end: base64("lock0") }))
      .body.count;
  await gateway(server.url, "lock/lock", { name });
  const abort = new AbortController();
  const init = { method: "POST", body: JSON.stringify({ name }), signal: abort.signal };
  const waiting = fetch(`${server.url}/v3/lock/lock`, init);
  await poll("the second waits", async () => (await waiters()) === "2");
  abort.abort();
  await assert.rejects(waiting);
  await poll("the second has left", async () => (await waiters()) === "1");
  await noWatchStreamsLeft();
});

test("gateway: large ranges, transactions and snapshots arrive whole (GW-05)", async () => {
  const value = Buffer.alloc(1_000_000, 200).toString("base64");
  for (const key of ["big1", "big2", "big3"])
    await gateway(server.url, "kv/put", { key: base64(key), value });
  const range = { key: base64("big"), range_end: base64("bih") };
  const { kvs } = (await gateway(server.url, "kv/range", range)).body;
  assert.ok(kvs.length === 3 && kvs.every((kv: Json) => kv.value === value));
  const txn = await gateway(server.url, "kv/txn", { success: [{ request_range: range }] });
  assert.deepEqual(txn.body.responses[0].response_range.kvs, kvs);
  const snapshot = await openLines(`${server.url}/v3/maintenance/snapshot`, "");
  const sizes: number[] = [];
  for (let line = await snapshot.next(); line !== undefined; line = await snapshot.next()) {
    sizes.push(Buffer.from(line.result.blob, "base64").length);
  }
  assert.equal(sizes.pop(), 32, "the SHA-256 comes last");
  assert.ok(sizes.reduce((sum, size) => sum + size) > 3_000_000);
});

test("gateway: a stopping member ends streams with Unavailable; --enable-grpc-gateway=false disables the gateway (GW-18)", async () => {
  const watch = await openLines(`${server.url}/v3/watch`, watchOf("k"));
  await watch.next();
  await server.stop();
  assert.equal((await watch.next()).error.code, 14);
  await server.dispose();
  const flags = [
    "--enable-grpc-gateway=false",
    "--host-whitelist=127.0.0.1",
    "--cors=http://a.example",
  ];
  server = await start("holdfast", { flags });
  const answer = await gateway(server.url, "kv/range", {}, { origin: "http://a.example" });
  assert.equal(answer.status, 404);
  assert.equal(answer.headers.get("access-control-allow-origin"), "http://a.example");
  assert.equal((await http(`http://localhost:${server.ports.client}/version`)).status, 421);
});
