/** Snapshot transfers between members: complete, resumed and rejected. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng, TransferChecksum } from "#base";
import { openHttpClient, systemDigests as digests } from "#host";
import type { HttpClient } from "#io";
import type { SnapshotArrival, SnapshotFormat, SnapshotSource } from "#peer-api";
import { emptyConfState, encodeRaftMessage, marshal, MessageType } from "#wire";
import {
  CLUSTER_ID,
  messageOf,
  startConnectedPair,
  startTestMember,
  type TestMember,
} from "../../../test/support/fixtures/peer.ts";

const CHUNK_BYTES = 64 * 1024;

class TestSnapshot implements SnapshotSource {
  readonly format: SnapshotFormat;
  readonly sizeBytes: number;
  readonly bytes: Buffer;
  readBytes = 0;
  /** The start offset of each read. */
  readonly reads: number[] = [];
  closed = 0;
  /** Current and peak number of reads in progress. */
  open = 0;
  openMax = 0;

  constructor(sizeBytes: number, format: SnapshotFormat = "bbolt") {
    this.format = format;
    this.sizeBytes = sizeBytes;
    this.bytes = Buffer.alloc(sizeBytes);
    const prng = new Prng(1);
    for (let at = 0; at + 4 <= sizeBytes; at += 4) {
      this.bytes.writeUInt32LE(prng.below(0xffff_ffff), at);
    }
  }

  async *read(offset: number): AsyncGenerator<Buffer> {
    this.reads.push(offset);
    this.open += 1;
    this.openMax = Math.max(this.openMax, this.open);
    try {
      for (let at = offset; at < this.sizeBytes; at += CHUNK_BYTES) {
        const end = Math.min(at + CHUNK_BYTES, this.sizeBytes);
        // Deliver each chunk asynchronously, as a worker thread would.
        await new Promise((resolve) => setImmediate(resolve));
        this.readBytes += end - at;
        yield Buffer.from(this.bytes.subarray(at, end));
      }
    } finally {
      this.open -= 1;
    }
  }

  close(): void {
    assert.equal(this.open, 0, "closed while it is read");
    this.closed += 1;
  }

  checksum(): string {
    return new TransferChecksum(digests).update(this.bytes).end().toString("hex");
  }
}

function snapshotMessage(from: TestMember, to: TestMember) {
  const confState = { ...emptyConfState(), voters: [from.id, to.id] };
  const metadata = { confState, index: 1234, term: 5 };
  const snapshot = { data: Buffer.from("v2"), metadata };
  return messageOf({ type: MessageType.SNAP, from: from.id, to: to.id, term: 5, snapshot });
}

async function collect(arrival: SnapshotArrival): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of arrival.chunks) chunks.push(Buffer.from(chunk));
  return Buffer.concat(chunks);
}

test("SnapshotSender: delivers the file and its checksum, and reports success (PE-04, PE-36)", async (t) => {
  const [a, b] = await startConnectedPair(t);
  const source = new TestSnapshot(5_000_001);
  const message = snapshotMessage(a, b);
  const arrived = Promise.withResolvers<{ arrival: SnapshotArrival; bytes: Buffer }>();
  b.handler.onSnapshot = async (arrival) =>
    arrived.resolve({ arrival, bytes: await collect(arrival) });
  a.peers.network.sendSnapshot(message, source);
  const { arrival, bytes } = await arrived.promise;
  assert.deepEqual(arrival.message, message);
  assert.equal(arrival.offset, 0);
  assert.equal(arrival.isCold, false);
  assert.ok(bytes.equals(source.bytes));
  assert.equal(arrival.checksum()?.toString("hex"), source.checksum());
  assert.deepEqual(await a.handler.sent.next(), { id: b.id, isFailure: false });
  assert.equal(source.closed, 1);
  const [row] = a.peers.metrics();
  assert.equal(row?.snapshotsSent.value, 1);
  assert.equal(row?.snapshotsBeingSent, 0);
  assert.equal(b.peers.metrics()[0]?.snapshotsReceived.value, 1);
});

test("SnapshotSender: tells the receiver when the sender's store file is not in the OS page cache", async (t) => {
  const [a, b] = await startConnectedPair(t);
  const source = Object.assign(new TestSnapshot(100), { isCold: true });
  b.handler.onSnapshot = async (arrival) => {
    await collect(arrival);
    assert.equal(arrival.isCold, true);
  };
  a.peers.network.sendSnapshot(snapshotMessage(a, b), source);
  assert.deepEqual(await a.handler.sent.next(), { id: b.id, isFailure: false });
});

test("SnapshotSender: resumes after two interruptions; the checksum covers the whole file (PE-04)", async (t) => {
  const [a, b] = await startConnectedPair(t);
  const source = new TestSnapshot(6_000_000);
  let kept = Buffer.alloc(0);
  const offsets: number[] = [];
  const whole = Promise.withResolvers<SnapshotArrival>();
  b.handler.offset = (from, index, term) => {
    assert.deepEqual([from, index, term], [a.id, 1234, 5]);
    return Promise.resolve(kept.length);
  };
  b.handler.onSnapshot = async (arrival) => {
    offsets.push(arrival.offset);
    assert.equal(arrival.offset, kept.length);
    const until = offsets.length * 2_000_000;
    for await (const chunk of arrival.chunks) {
      kept = Buffer.concat([kept, chunk]);
      // Abandoning the iteration breaks the connection.
      if (offsets.length < 3 && kept.length > until) throw new Error("broken off");
    }
    whole.resolve(arrival);
  };
  a.peers.network.sendSnapshot(snapshotMessage(a, b), source);
  const arrival = await whole.promise;
  assert.equal(offsets.length, 3);
  assert.equal(offsets[0], 0);
  assert.ok((offsets[2] as number) > 4_000_000);
  assert.ok(kept.equals(source.bytes));
  assert.equal(arrival.checksum()?.toString("hex"), source.checksum());
  assert.deepEqual(await a.handler.sent.next(), { id: b.id, isFailure: false });
  assert.equal(source.openMax, 1);
  // A resumed transfer does not reread the file from the start to compute its checksum.
  assert.ok(source.readBytes < source.sizeBytes * 2.5, `${source.readBytes} bytes read`);
});

/**
 * Regression: after an interruption, the sender reread the file from the start to hash it,
 * rate-limited and while sending nothing. Free pages had changed by then, so the receiver rejected
 * the checksum.
 */
test("SnapshotSender: resumes a store file that changed; the checksum matches the received bytes (PE-04)", async (t) => {
  const [a, b] = await startConnectedPair(t);
  assert.equal(a.peers.network.takesStores?.(b.id), true);
  assert.equal(a.peers.network.takesStores?.(0xcn), false);
  const source = new TestSnapshot(3_000_000, "store");
  let kept = Buffer.alloc(0);
  b.handler.offset = () => Promise.resolve(kept.length);
  const whole = Promise.withResolvers<SnapshotArrival>();
  b.handler.onSnapshot = async (arrival) => {
    assert.equal(arrival.format, "store");
    const isFirst = kept.length === 0;
    kept = kept.subarray(0, arrival.offset);
    for await (const chunk of arrival.chunks) {
      kept = Buffer.concat([kept, chunk]);
      if (!isFirst || kept.length < 1_500_000) continue;
      // Free pages differ on the next read.
      source.bytes.fill(7, 4096, 8192).fill(7, 1_400_000, 1_410_000);
      throw new Error("broken off");
    }
    whole.resolve(arrival);
  };
  a.peers.network.sendSnapshot(snapshotMessage(a, b), source);
  const arrival = await whole.promise;
  assert.equal(kept.length, source.sizeBytes);
  assert.deepEqual(arrival.checksum(), new TransferChecksum(digests).update(kept).end());
  assert.deepEqual(source.reads, [0, 1024 * 1024]);
  assert.deepEqual(await a.handler.sent.next(), { id: b.id, isFailure: false });
});

test("SnapshotSender: skips bytes that the receiver already has, but hashes the whole file", async (t) => {
  const [a, b] = await startConnectedPair(t);
  const source = new TestSnapshot(1_000_000);
  b.handler.offset = () => Promise.resolve(700_000);
  const arrived = Promise.withResolvers<{ arrival: SnapshotArrival; bytes: Buffer }>();
  b.handler.onSnapshot = async (arrival) =>
    arrived.resolve({ arrival, bytes: await collect(arrival) });
  a.peers.network.sendSnapshot(snapshotMessage(a, b), source);
  const { arrival, bytes } = await arrived.promise;
  assert.equal(arrival.offset, 700_000);
  assert.ok(bytes.equals(source.bytes.subarray(700_000)));
  assert.equal(arrival.checksum()?.toString("hex"), source.checksum());
});

test("SnapshotSender: a slow receiver limits how far the file is read ahead", async (t) => {
  const [a, b] = await startConnectedPair(t);
  const source = new TestSnapshot(40 * 1024 * 1024);
  const begun = Promise.withResolvers<void>();
  const go = Promise.withResolvers<void>();
  b.handler.onSnapshot = async (arrival) => {
    begun.resolve();
    await go.promise;
    await collect(arrival);
  };
  a.peers.network.sendSnapshot(snapshotMessage(a, b), source);
  await begun.promise;
  // Other messages still get through. Exchange them until the file read has stalled.
  let before = -1;
  for (let still = 0; still < 100; still = before === source.readBytes ? still + 1 : 0) {
    before = source.readBytes;
    a.peers.network.send(messageOf({ type: MessageType.HEARTBEAT, from: a.id, to: b.id, term: 5 }));
    await b.handler.messages.next();
  }
  assert.ok(source.readBytes < 16 * 1024 * 1024, `${source.readBytes} bytes read ahead`);
  go.resolve();
  assert.equal((await a.handler.sent.next()).isFailure, false);
});

test("SnapshotSender: rejected or concurrent snapshots are reported as failed and closed", async (t) => {
  const [a, b] = await startConnectedPair(t);
  b.handler.removed.add(0xcn);
  const wrong = new TestSnapshot(20_000_000);
  a.peers.network.sendSnapshot({ ...snapshotMessage(a, b), from: 0xcn }, wrong);
  // The refusal comes while the file is still being sent.
  const second = new TestSnapshot(1000);
  a.peers.network.sendSnapshot(snapshotMessage(a, b), second);
  assert.deepEqual(await a.handler.sent.next(), { id: b.id, isFailure: true });
  assert.deepEqual(await a.handler.sent.next(), { id: b.id, isFailure: true });
  const unknown = new TestSnapshot(1000);
  a.peers.network.sendSnapshot({ ...snapshotMessage(a, b), to: 0xdn }, unknown);
  assert.deepEqual(await a.handler.sent.next(), { id: 0xdn, isFailure: true });
  assert.deepEqual([wrong.closed, second.closed, unknown.closed], [1, 1, 1]);
});

test("SnapshotSender: a non-Holdfast receiver gets one attempt and no offset request", async (t) => {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn);
  const paths: string[] = [];
  b.route = (request, response) => {
    paths.push(request.path);
    response.send(500, {}, "no\n");
  };
  a.peers.network.add(b.id, [b.url]);
  await a.log.line("status 500");
  a.peers.network.sendSnapshot(snapshotMessage(a, b), new TestSnapshot(10));
  assert.equal((await a.handler.sent.next()).isFailure, true);
  assert.equal(paths.filter((path) => path.startsWith("/raft/snapshot")).length, 1);
});

test("SnapshotReceiver: a bad length, wrong message type or truncated body gets 400, and a wrong recipient 412 (PE-04)", async (t) => {
  const b = await startTestMember(t, 0xbn);
  b.handler.onSnapshot = () => assert.fail("reached the member");
  const http = openHttpClient();
  t.after(() => http.close());
  const post = async (body: Buffer, more: Record<string, string> = {}): Promise<number> => {
    const answer = await http.request({
      method: "POST",
      url: b.url,
      target: "/raft/snapshot",
      headers: {
        "x-server-from": "c",
        "x-server-version": "3.7.1",
        "x-min-cluster-version": "3.0.0",
        "x-etcd-cluster-id": CLUSTER_ID.toString(16),
        ...more,
      },
      body,
      connectTimeoutMs: 1000,
      answerTimeoutMs: 5000,
      isAlone: true,
    });
    answer.body.destroy();
    return answer.status;
  };
  const framed = (bytes: Buffer, length = bytes.length): Buffer => {
    const head = Buffer.alloc(8);
    head.writeBigUInt64BE(BigInt(length));
    return Buffer.concat([head, bytes]);
  };
  const vote = marshal(encodeRaftMessage, messageOf({ type: MessageType.VOTE, to: b.id }));
  assert.equal(await post(Buffer.from([1, 2])), 400);
  assert.equal(await post(framed(vote)), 400);
  assert.equal(await post(framed(vote, vote.length + 1)), 400);
  assert.equal(await post(framed(vote, 2 ** 40)), 400);
  assert.equal(await post(framed(Buffer.alloc(20, 0xff))), 400);
  const snapshot = { ...snapshotMessage(b, b), from: 0xcn };
  const empty = marshal(encodeRaftMessage, { ...snapshot, snapshot: undefined });
  assert.equal(await post(framed(empty)), 400);
  const taken = framed(marshal(encodeRaftMessage, snapshot));
  assert.equal(await post(taken, { "x-holdfast-format": "store-0" }), 400);
  assert.equal(await post(taken, { "x-holdfast-encoding": "gzip" }), 400);
  // Not 403, which etcd takes for its own removal.
  assert.equal(await post(framed(marshal(encodeRaftMessage, { ...snapshot, to: 0xdn }))), 412);
});

test("SnapshotSender: compresses the file only if both members can", async (t) => {
  const without = { compressor: undefined };
  for (const [sender, receiver, isCompressed] of [
    [{}, {}, true],
    [without, {}, false],
    [{}, without, false],
  ] as const) {
    const a = await startTestMember(t, 0xan, sender);
    const b = await startTestMember(t, 0xbn, receiver);
    a.peers.network.add(b.id, [b.url]);
    b.peers.network.add(a.id, [a.url]);
    await a.log.line("peer became active");
    const source = new TestSnapshot(200_000, "store");
    source.bytes.fill("a pod");
    b.handler.onSnapshot = async (arrival) => {
      assert.ok((await collect(arrival)).equals(source.bytes));
      assert.equal(arrival.checksum()?.toString("hex"), source.checksum());
    };
    a.peers.network.sendSnapshot(snapshotMessage(a, b), source);
    assert.equal((await a.handler.sent.next()).isFailure, false);
    const sentBytes = a.peers.metrics()[0]?.sentBytes.value ?? 0;
    assert.equal(sentBytes < source.sizeBytes, isCompressed, `${sentBytes} bytes were sent`);
  }
});

test("SnapshotSender: any number of interruptions is survived while the transfer gets further", async (t) => {
  const [a, b] = await startConnectedPair(t);
  const source = new TestSnapshot(700_000);
  let keptBytes = 0;
  b.handler.offset = () => Promise.resolve(keptBytes);
  b.handler.onSnapshot = async (arrival) => {
    await collect(arrival);
    keptBytes += 100_000;
    if (keptBytes < source.sizeBytes) throw new Error("broken off");
  };
  a.peers.network.sendSnapshot(snapshotMessage(a, b), source);
  assert.equal((await a.handler.sent.next()).isFailure, false);
  assert.equal(source.reads.length, 7);
});

test("SnapshotSender: waits longer for the installation of a larger snapshot", async (t) => {
  const client = openHttpClient();
  const waits = Promise.withResolvers<number>();
  const http: HttpClient = {
    request: (request) => {
      if (request.target === "/raft/snapshot") waits.resolve(request.answerTimeoutMs);
      return client.request(request);
    },
    close: () => client.close(),
  };
  const a = await startTestMember(t, 0xan, { http });
  const b = await startTestMember(t, 0xbn);
  a.peers.network.add(b.id, [b.url]);
  const source = { sizeBytes: 30e9, read: () => new TestSnapshot(8).read(0), close: () => {} };
  a.peers.network.sendSnapshot(snapshotMessage(a, b), source);
  assert.equal(await waits.promise, 55 * 60_000);
});
