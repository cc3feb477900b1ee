import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { writeSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { connect as connectTls, TLSSocket } from "node:tls";
import { DirectWriter, readDirectly } from "./direct-socket.ts";

/** Two connected sockets. `near` is the accepted end, and does not read until it is resumed. */
async function pair(t: TestContext): Promise<{ near: Socket; far: Socket }> {
  const server = createServer({ pauseOnConnect: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const far = connect((server.address() as AddressInfo).port, "127.0.0.1").setNoDelay();
  const [accepted] = await Promise.all([once(server, "connection"), once(far, "connect")]);
  const near = accepted[0] as Socket;
  server.close();
  t.after(() => {
    far.destroy();
    near.destroy();
  });
  return { near, far };
}

async function tlsPair(t: TestContext): Promise<{ near: Socket; far: Socket }> {
  const plain = await pair(t);
  const psk = randomBytes(32);
  const near = new TLSSocket(plain.near, { isServer: true, pskCallback: () => psk } as object);
  const far = connectTls({
    socket: plain.far,
    pskCallback: () => ({ psk, identity: "test" }),
    checkServerIdentity: () => undefined,
  });
  await Promise.all([once(near, "secure"), once(far, "secureConnect")]);
  return { near, far };
}

function chunksOf(socket: Socket): Buffer[] {
  const chunks: Buffer[] = [];
  readDirectly(socket, (chunk) => chunks.push(chunk));
  socket.resume();
  return chunks;
}

test("direct socket: on this Node version, a small message is sent and received without Node's streams", async (t) => {
  const { near, far } = await pair(t);
  const streamed = [t.mock.method(far, "write"), t.mock.method(near, "push")];
  const chunks = chunksOf(near);
  assert.equal(new DirectWriter(far).write(Buffer.from("put")), true);
  while (chunks.length === 0) await turn();
  assert.equal(chunks.join(), "put");
  for (const { mock } of streamed) assert.equal(mock.callCount(), 0);
});

test("direct socket: TLS → writes are encrypted, reads bypass the stream, and a pause loses nothing", async (t) => {
  const { near, far } = await tlsPair(t);
  const pushed = t.mock.method(near, "push");
  const chunks = chunksOf(near);
  new DirectWriter(far).write(Buffer.from("put"));
  while (chunks.length === 0) await turn();
  assert.deepEqual([chunks.splice(0).join(), pushed.mock.callCount()], ["put", 0]);
  near.pause();
  const sent = randomBytes(4_000_000);
  far.end(sent);
  while (near.readableLength < near.readableHighWaterMark && chunks.length === 0) await turn();
  assert.equal(chunks.length, 0);
  await once(near.resume(), "end");
  assert.ok(Buffer.concat(chunks).equals(sent));
});

test("direct socket: retained chunks are never overwritten and pin little extra memory", async (t) => {
  const { near, far } = await pair(t);
  const chunks = chunksOf(near);
  const sent = [1, 4_096, 4_095, 2, 4_097, 3_000, 3_000, 3_000, 200_000].map((n) => randomBytes(n));
  for (const bytes of sent) {
    far.write(bytes);
    while (near.bytesRead < far.bytesWritten) await turn();
  }
  assert.ok(Buffer.concat(chunks).equals(Buffer.concat(sent)));
  for (const chunk of chunks) assert.ok(chunk.buffer.byteLength <= Math.max(8_192, chunk.length));
});

test("direct socket: a paused reader gets nothing and buffers little, then gets everything on resume", async (t) => {
  const { near, far } = await pair(t);
  const chunks = chunksOf(near);
  near.pause();
  const sent = randomBytes(4_000_000);
  far.end(sent);
  while (near.readableLength < near.readableHighWaterMark && chunks.length === 0) await turn();
  const heldBytes = near.readableLength;
  for (let round = 0; round < 20; round += 1) {
    near.resume().pause();
    await turn();
  }
  assert.deepEqual([chunks.length, near.readableLength], [0, heldBytes]);
  await once(near.resume(), "end");
  assert.ok(Buffer.concat(chunks).equals(sent));
});

test("direct socket: more is written than the kernel takes → back-pressure, and all arrives in order", async (t) => {
  const { near, far } = await pair(t);
  const writer = new DirectWriter(near);
  const received = buffer(far);
  const sent: Buffer[] = [];
  for (let round = 0; round < 3; round += 1) {
    do sent.push(randomBytes(9_973));
    while (writer.write(sent.at(-1) as Buffer));
    await once(near, "drain");
  }
  near.end();
  assert.ok((await received).equals(Buffer.concat(sent)));
});

test("direct socket: a write to a full kernel buffer is queued", async (t) => {
  const { near, far } = await pair(t);
  const { fd } = (near as unknown as { _handle: { fd: number } })._handle;
  const fill = (): void => {
    for (;;) writeSync(fd, Buffer.alloc(65_536));
  };
  assert.throws(fill, { code: "EAGAIN" });
  new DirectWriter(near).write(Buffer.from("last"));
  near.end();
  assert.equal((await buffer(far)).subarray(-4).toString(), "last");
});

test("direct socket: a write does not overtake bytes buffered in the stream", async (t) => {
  const { near, far } = await pair(t);
  near.cork();
  near.write("head ");
  new DirectWriter(near).write(Buffer.from("body"));
  near.end();
  assert.equal((await buffer(far)).toString(), "head body");
});

test("direct socket: the other side has reset → the socket fails, and the writer does not throw", async (t) => {
  const { near, far } = await pair(t);
  const writer = new DirectWriter(near);
  const failed = once(near, "error");
  await once(far.resetAndDestroy(), "close");
  while (writer.write(Buffer.from("put"))) await turn();
  assert.equal(((await failed)[0] as NodeJS.ErrnoException).code, "ECONNRESET");
});

test("direct socket: a write after close does not reach a socket that reuses the descriptor", async (t) => {
  const old = await pair(t);
  const writer = new DirectWriter(old.near);
  await Promise.all([once(old.near.destroy(), "close"), once(old.far.destroy(), "close")]);
  const { near, far } = await pair(t);
  assert.equal(writer.write(Buffer.from("late")), false);
  near.end();
  assert.equal((await buffer(far)).length, 0);
});
