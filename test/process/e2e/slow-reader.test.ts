/** Response buffers are reused across connections. A slow reader must still get its own bytes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, createServer } from "node:net";
import { buffer } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { freePort } from "../../support/harness/ports.ts";
import { start } from "../../support/harness/process.ts";
import { decode, encode } from "../../support/harness/proto.ts";

const KEYS = 300;
const VALUE_BYTES = 10_000;
/** Together, the responses exceed the kernel's socket buffers. */
const SLOW_LISTS = 8;
const WINDOW_BYTES = 2 ** 30;

const ports = { client: await freePort(), peer: await freePort() };
const listeners = { http: ports.client, https: await freePort() };
let server;

before(async () => {
  const urls = Object.entries(listeners).map(([scheme, port]) => `${scheme}://127.0.0.1:${port}`);
  const flags = ["--listen-client-urls", urls.join(","), "--auto-tls"];
  server = await start("holdfast", { ports, flags });
  const client = new TestClient(server.address);
  const puts = ["a", "b"].flatMap((prefix) =>
    Array.from({ length: KEYS }, (_, at) => {
      const key = Buffer.from(`${prefix}/${at}`);
      return client.must(METHODS.put, { key, value: Buffer.alloc(VALUE_BYTES, key) });
    }),
  );
  await Promise.all(puts);
  client.close();
});
after(() => server.dispose());

/** Flow control never holds the server back, so only the socket does. */
async function open(t, scheme: string, port: number) {
  const settings = { initialWindowSize: WINDOW_BYTES };
  const options = { settings, rejectUnauthorized: false, maxSessionMemory: 200 };
  const session = connectHttp2(`${scheme}://127.0.0.1:${port}`, options);
  t.after(() => session.destroy());
  await once(session, "localSettings");
  session.setLocalWindowSize(WINDOW_BYTES);
  return session;
}

async function checkList(session, prefix: string): Promise<void> {
  const { path, request, response } = METHODS.range;
  const range = { key: Buffer.from(`${prefix}/`), rangeEnd: Buffer.from(`${prefix}0`) };
  const message = encode(request, range);
  const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
  const stream = session.request({ ...headers, te: "trailers" });
  stream.end(Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), message]));
  const { kvs } = decode(response, (await buffer(stream)).subarray(5));
  assert.equal(kvs.length, KEYS);
  for (const { key, value } of kvs) {
    assert.equal(String(key)[0], prefix);
    assert.ok(value.equals(Buffer.alloc(VALUE_BYTES, key)), `the value of ${key} differs`);
  }
}

for (const [scheme, port] of Object.entries(listeners)) {
  test(`range over ${scheme}: a client stops reading while another lists → both get their own data`, async (t) => {
    const upstream = connect(port, "127.0.0.1");
    const proxy = createServer((socket) => {
      socket.on("error", () => upstream.destroy());
      upstream.on("error", () => socket.destroy());
      socket.pipe(upstream);
      upstream.on("data", (chunk) => socket.write(chunk));
    });
    t.after(() => {
      upstream.destroy();
      proxy.close();
    });
    const proxyPort = await freePort();
    await once(proxy.listen(proxyPort, "127.0.0.1"), "listening");
    const slow = await open(t, scheme, proxyPort);
    const fast = await open(t, scheme, port);
    upstream.pause();
    const slowLists = Array.from({ length: SLOW_LISTS }, () => checkList(slow, "a"));
    for (let round = 0; round < SLOW_LISTS; round += 1) await checkList(fast, "b");
    upstream.resume();
    await Promise.all(slowLists);
  });
}
