/** A slow or dead peer fills only its own bounded queue and does not affect other peers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Counter } from "#base";
import type { HttpStreamResponse } from "#io";
import { type Message, MessageType } from "#wire";
import {
  connected,
  entryOf,
  messageOf,
  startConnectedPair,
  startTestMember,
} from "../../../test/support/fixtures/peer.ts";
import { FrameDecoder } from "./frame-decoder.ts";
import { STREAM_QUEUE_BYTES_MAX, STREAM_QUEUE_MESSAGES_MAX } from "./limits.ts";
import { StreamWriter } from "./stream-writer.ts";

/** A fake connection that the test can block and unblock. */
class Valve implements HttpStreamResponse {
  events: HttpStreamResponse["events"];
  readonly written: Buffer[] = [];
  isOpen = true;
  isDestroyed = false;
  bufferedBytes = 0;

  send(): void {}
  writeHead(): void {}
  end(): void {}

  write(bytes: Buffer): boolean {
    this.written.push(bytes);
    if (!this.isOpen) this.bufferedBytes += bytes.length;
    return this.isOpen;
  }

  destroy(): void {
    this.isDestroyed = true;
    this.events?.onClose();
  }

  reopen(): void {
    this.isOpen = true;
    this.bufferedBytes = 0;
    this.events?.onDrain();
  }
}

function writerOn(valve: Valve) {
  const scheduled: StreamWriter[] = [];
  const gone: string[] = [];
  const later: (() => void)[] = [];
  const writer = new StreamWriter({
    kind: "msgapp",
    response: valve,
    sentBytes: new Counter(),
    writeTimeoutMs: 100,
    schedule: (asked) => void scheduled.push(asked),
    soon: (run) => void later.push(run),
    onGone: (_writer, reason) => void gone.push(reason),
  });
  return { writer, scheduled, gone, later };
}

const small = messageOf({ type: MessageType.APP, term: 1, logTerm: 1, index: 1 });

test("StreamWriter: messages sent before a flush go out in one write", () => {
  const valve = new Valve();
  const { scheduled, writer } = writerOn(valve);
  for (let at = 0; at < 5; at += 1) writer.send(small);
  assert.equal(valve.written.length, 0);
  assert.ok(scheduled.length >= 1);
  writer.flush();
  writer.flush();
  assert.equal(valve.written.length, 1);
});

test("StreamWriter: refuses messages while 4096 are queued, until the connection drains (PE-36)", () => {
  const valve = new Valve();
  valve.isOpen = false;
  const { writer } = writerOn(valve);
  writer.send(small);
  writer.flush();
  let taken = 0;
  while (writer.send(small)) {
    writer.flush();
    taken += 1;
  }
  assert.equal(taken, STREAM_QUEUE_MESSAGES_MAX);
  assert.equal(valve.written.length, 1);
  valve.reopen();
  assert.equal(writer.send(small), true);
  assert.equal(valve.written.length, 1 + STREAM_QUEUE_MESSAGES_MAX);
});

test("StreamWriter: the queue is bounded in bytes, and draining stops when writes block again", () => {
  const valve = new Valve();
  valve.isOpen = false;
  const { writer } = writerOn(valve);
  const big = messageOf({
    ...{ type: MessageType.APP, term: 1, logTerm: 1, index: 1 },
    entries: [entryOf(2, 1, "x".repeat(1024 * 1024))],
  });
  let taken = 0;
  while (writer.send(big)) taken += 1;
  assert.ok(taken >= STREAM_QUEUE_BYTES_MAX / 1024 / 1024, `${taken} taken`);
  assert.ok(taken <= STREAM_QUEUE_BYTES_MAX / 1024 / 1024 + 2, `${taken} taken`);
  const before = valve.written.length;
  valve.events?.onDrain();
  assert.equal(valve.written.length, before + 1);
});

test("StreamWriter: yields to the event loop while draining a long queue", () => {
  const valve = new Valve();
  valve.isOpen = false;
  const { later, writer } = writerOn(valve);
  const big = messageOf({
    ...{ type: MessageType.APP, term: 1, logTerm: 1, index: 1 },
    entries: [entryOf(2, 1, "x".repeat(200 * 1024))],
  });
  for (let at = 0; at < 51; at += 1) assert.equal(writer.send(big), true);
  let turns = 0;
  while (valve.written.length < 51) {
    const before = valve.written.length;
    while (later.length === 0 && valve.written.length < 51) valve.events?.onDrain();
    assert.ok(valve.written.length - before <= 6, "a turn sends little more than 1 MiB");
    turns += 1;
    later.shift()?.();
  }
  assert.ok(turns >= 9, `${turns} turns`);
});

test("StreamWriter: closes a stalled stream after the write timeout, but keeps a slow one (PE-34)", () => {
  const valve = new Valve();
  valve.isOpen = false;
  const { gone, writer } = writerOn(valve);
  writer.send(small);
  writer.flush();
  writer.tick(1000);
  writer.tick(1090);
  valve.bufferedBytes -= 1;
  writer.tick(1110);
  assert.deepEqual(gone, []);
  writer.tick(1220);
  assert.deepEqual(gone, ["write blocked for 100 ms"]);
  assert.equal(valve.isDestroyed, true);
  assert.equal(writer.send(small), false);
});

/** Like a Node.js socket, counts a whole write as buffered until its last byte is sent. */
class SlowLink extends Valve {
  readonly #left: number[] = [];

  override write(bytes: Buffer): boolean {
    this.#left.push(bytes.length);
    this.bufferedBytes += bytes.length;
    return false;
  }

  take(count: number): void {
    for (let left = count; left > 0 && this.#left.length > 0;) {
      const taken = Math.min(left, this.#left[0] as number);
      left -= taken;
      this.#left[0] = (this.#left[0] as number) - taken;
      if (this.#left[0] > 0) return;
      this.#left.shift();
      if (this.#left.length > 0) continue;
      this.bufferedBytes = 0;
      this.events?.onDrain();
    }
  }
}

/** Regression: on a 1 Mbit/s link, the stream was closed in the middle of each large append. */
test("StreamWriter: an append that outlasts the write timeout survives if it makes progress (PE-34)", () => {
  const link = new SlowLink();
  const { gone, later, writer } = writerOn(link);
  const entries = [entryOf(2, 1, "x".repeat(10 * 1024 * 1024))];
  writer.send(messageOf({ type: MessageType.APP, term: 1, logTerm: 1, index: 1, entries }));
  // 100 KiB every 20 ms, which is 500 KiB per write timeout.
  for (let nowMs = 0; nowMs < 2_000; nowMs += 20) {
    link.take(100 * 1024);
    later.shift()?.();
    writer.tick(nowMs);
    assert.deepEqual(gone, [], `after ${nowMs} ms`);
  }
});

test("Peer: a full stream queue is reported as unreachable and does not delay other peers (PE-36)", async (t) => {
  const [a, b] = await startConnectedPair(t, { writeTimeoutMs: 60_000 });
  // The stalled peer has all streams open, but gets no chance to read during the burst below.
  const stalled = await startTestMember(t, 0xcn);
  a.peers.network.add(stalled.id, [stalled.url]);
  stalled.peers.network.add(a.id, [a.url]);
  await connected(a, stalled);
  let drained = 0;
  stalled.handler.receive = () => {
    drained += 1;
    return "taken";
  };
  const entries = [entryOf(2, 1, "x".repeat(1024 * 1024))];
  const append = { type: MessageType.APP, from: a.id, term: 1, logTerm: 1, index: 1, entries };
  // Send more than the queue holds without yielding, so that it cannot drain.
  for (let at = 0; at < 100; at += 1)
    a.peers.network.send(messageOf({ ...append, to: stalled.id }));
  a.peers.network.send(messageOf({ type: MessageType.HEARTBEAT, from: a.id, to: b.id, term: 1 }));
  assert.equal((await b.handler.messages.next()).type, MessageType.HEARTBEAT);
  const queued = STREAM_QUEUE_BYTES_MAX / (1024 * 1024);
  assert.ok(drained < queued / 2, `the heartbeat waited for ${drained} appends to the other peer`);
  assert.equal(await a.handler.unreachables.next(), stalled.id);
  assert.deepEqual(new Set(a.handler.unreachables.all), new Set([stalled.id]));
});

test("Peer: a full POST queue drops messages and reports the peer unreachable once per event-loop iteration (PE-36)", async (t) => {
  const a = await startTestMember(t, 0xan);
  const mute = await startTestMember(t, 0xcn);
  mute.route = () => undefined;
  a.peers.network.add(mute.id, [mute.url]);
  for (let at = 0; at < 200; at += 1) {
    a.peers.network.send(messageOf({ type: MessageType.VOTE, from: a.id, to: mute.id, term: 1 }));
  }
  assert.equal(await a.handler.unreachables.next(), mute.id);
  assert.equal(a.handler.unreachables.all.length, 1);
  assert.equal(a.peers.metrics()[0]?.sentFailures.value, 200 - 64 - 1);
});

test("StreamWriter: large entries between small ones → sent from their own buffers, and decoded whole", () => {
  const valve = new Valve();
  const { writer } = writerOn(valve);
  const sizes = [10, 65_536, 65_535, 700_000, 700_000, 3];
  const entries = sizes.map((size, at) => ({
    ...{ type: 0, term: 1, index: at + 2 },
    data: Buffer.allocUnsafeSlow(size).fill(at + 1),
  }));
  writer.send(small);
  writer.send({ ...small, entries });
  writer.flush();
  const isShared = entries.map(({ data }) =>
    valve.written.some((one) => one.buffer === data.buffer),
  );
  assert.deepEqual(isShared, [false, true, false, true, true, false]);
  const received: Message[] = [];
  const onMessage = (message: Message): void => void received.push(message);
  const decoder = new FrameDecoder({ kind: "msgapp", from: 1n, to: 2n, onMessage });
  for (const bytes of valve.written) decoder.push(bytes);
  assert.deepEqual(received[1].entries, entries);
  assert.equal(writer.bufferedBytes, 0);
});
