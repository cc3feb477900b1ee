/** Proxies on loopback that misbehave. The service's name is only ever sent to them. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { openStore } from "../../../test/support/fixtures/s3-store.ts";
import { s3Env } from "../../../test/support/harness/s3.ts";
import { proxyVariables } from "./proxy.ts";

/** `onConnect` gets a connection that has sent its CONNECT request. */
async function behindProxy(t: TestContext, onConnect: (socket: Socket) => void) {
  const closed: Promise<unknown>[] = [];
  const proxy = createServer((socket) => {
    closed.push(new Promise((resolve) => socket.on("close", resolve)));
    socket.on("error", () => socket.destroy()).once("data", () => onConnect(socket));
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close());
  const HTTPS_PROXY = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const env = { ...s3Env("https://s3.localhost"), HTTPS_PROXY };
  return { store: openStore(t, "s3://bucket", { env }), closed };
}

const REFUSAL = "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n";
const CONSENT = "HTTP/1.1 200 OK\r\n\r\n";

test("proxy: refuses a tunnel and keeps the connection → the call fails, and closes it", async (t) => {
  const { store, closed } = await behindProxy(t, (socket) => socket.write(REFUSAL));
  await assert.rejects(store.list(""), /503 Service Unavailable/);
  await Promise.all(closed);
});

test("proxy: resets at any step → the call fails, and nothing is uncaught", async (t) => {
  for (const response of ["", "HTTP/1.1 2", REFUSAL, CONSENT]) {
    const { store, closed } = await behindProxy(t, (socket) => {
      socket.write(response);
      setTimeout(() => socket.destroyed || socket.resetAndDestroy(), 5);
    });
    await assert.rejects(store.list(""), /connection to https:..s3.localhost failed/);
    await Promise.all(closed);
  }
});

test("proxy: the handshake in the tunnel hangs → closing the store closes the connection", async (t) => {
  const hello = Promise.withResolvers<unknown>();
  const { store, closed } = await behindProxy(t, (socket) => {
    socket.once("data", hello.resolve).write(CONSENT);
  });
  const failed = assert.rejects(store.list(""), { code: "ECANCELED" });
  await hello.promise;
  await Promise.all([store.close(), failed, ...closed]);
});

test("proxyVariables: NO_PROXY names a domain → no proxy for its hosts; lower case comes first", () => {
  const proxyOf = (env: object): string | undefined =>
    proxyVariables({ HTTP_PROXY: "upper:1", ...env }, new URL("http://a.corp.test"))?.[
      "HTTP_PROXY"
    ];
  assert.equal(proxyOf({ NO_PROXY: "localhost,corp.test" }), undefined);
  assert.equal(proxyOf({ NO_PROXY: "corp.test", no_proxy: "other.test" }), "http://upper:1/");
  assert.equal(proxyOf({ http_proxy: "lower:1" }), "http://lower:1/");
  assert.throws(() => proxyOf({ HTTP_PROXY: "user:100%@host" }), /HTTP_PROXY is not valid/);
});
