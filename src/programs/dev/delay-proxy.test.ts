import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { buffer, text } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { NetworkPath, startDelayProxy } from "./delay-proxy.ts";

/** An echo server. `dial` connects to it through a new proxy on `path`. */
async function echoServer(t: TestContext) {
  const received: string[] = [];
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("data", (chunk: Buffer) => received.push(chunk.toString("latin1", 0, 16)));
    socket.on("error", () => socket.destroy()).pipe(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const targetPort = (server.address() as AddressInfo).port;
  const dial = async (path: NetworkPath): Promise<Socket> => {
    const proxy = await startDelayProxy({ targetPort, path });
    t.after(() => proxy.close());
    return connect(proxy.port, "127.0.0.1");
  };
  return { server, received, dial };
}

test("delay proxy: with jitter → all data arrives in order, no sooner than a round trip", async (t) => {
  const { dial } = await echoServer(t);
  const socket = await dial(new NetworkPath(30, 30));
  const sent = randomBytes(4 * 1024 * 1024);
  const startMs = performance.now();
  socket.end(sent);
  await once(socket, "readable");
  assert.ok(performance.now() - startMs >= 30);
  assert.ok((await buffer(socket)).equals(sent));
});

test("delay proxy: a cut path holds data until it heals, and drops abandoned connections", async (t) => {
  const { dial, received } = await echoServer(t);
  const path = new NetworkPath(0);
  const held = await dial(path);
  held.write("before");
  await once(held, "readable");
  path.cut();
  held.end("during");
  await once((await dial(path)).end("abandoned").resume(), "close");
  assert.equal(await text((await dial(new NetworkPath(10))).end("other")), "other");
  assert.deepEqual(received, ["before", "other"]);
  path.heal();
  assert.equal(await text(held), "beforeduring");
  assert.deepEqual(received, ["before", "other", "during"]);
});

test("delay proxy: nothing listens at the target → the client's connection is closed", async (t) => {
  const { server, dial } = await echoServer(t);
  const socket = await dial(new NetworkPath(2));
  server.close();
  assert.equal(await text(socket), "");
});
