/** Two members on real sockets: how messages are routed, and how failures are handled. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openHttpClient, systemClock } from "#host";
import type { HttpBody } from "#io";
import { type Message, MessageType } from "#wire";
import {
  Arrivals,
  CLUSTER_ID,
  connected,
  entryOf,
  messageOf,
  startConnectedPair,
  startPair,
  startTestMember,
  streamsOf,
  type TestMember,
} from "../../../test/support/fixtures/peer.ts";

function appendOf(from: TestMember, to: TestMember, parts: Partial<Message>): Message {
  return messageOf({ type: MessageType.APP, from: from.id, to: to.id, ...parts });
}

test("Peers: two members open four streams and exchange messages in both directions (PE-01, PE-02, PE-30)", async (t) => {
  const [a, b] = await startConnectedPair(t);
  assert.equal(streamsOf(a, b.id), 4);
  assert.ok(a.peers.network.connectedSinceMs(b.id) !== undefined);
  a.peers.network.send(
    messageOf({ type: MessageType.HEARTBEAT, from: a.id, to: b.id, term: 3, commit: 9 }),
  );
  const heartbeat = await b.handler.messages.next();
  assert.deepEqual(
    heartbeat,
    messageOf({ type: MessageType.HEARTBEAT, from: a.id, to: b.id, term: 3, commit: 9 }),
  );
  b.peers.network.send(messageOf({ type: MessageType.VOTE, from: b.id, to: a.id, term: 4 }));
  assert.equal((await a.handler.messages.next()).type, MessageType.VOTE);
});

test("Peers: consecutive appends arrive intact on the msgapp stream, in compact form (PE-32, PE-33)", async (t) => {
  const [a, b] = await startConnectedPair(t);
  const sentBefore = a.peers.metrics()[0]?.sentBytes.value ?? 0;
  const first = appendOf(a, b, {
    term: 2,
    logTerm: 1,
    index: 10,
    entries: [entryOf(11, 2, "x"), entryOf(12, 2, "y")],
    commit: 10,
  });
  const second = appendOf(a, b, {
    term: 2,
    logTerm: 2,
    index: 12,
    entries: [entryOf(13, 2, "z".repeat(100_000))],
    commit: 12,
  });
  const third = appendOf(a, b, { term: 2, logTerm: 2, index: 13, entries: [], commit: 13 });
  for (const message of [first, second, third]) a.peers.network.send(message);
  assert.deepEqual(await b.handler.messages.next(), first);
  assert.deepEqual(await b.handler.messages.next(), second);
  assert.deepEqual(await b.handler.messages.next(), third);
  // The third frame holds only its kind, entry count and commit index.
  const sent = (a.peers.metrics()[0]?.sentBytes.value ?? 0) - sentBefore;
  assert.ok(sent < 100_000 + 250, `${sent} bytes`);
});

test("Peers: without a stream, messages are sent by POST, and the receiver can reply (PE-03, PE-36)", async (t) => {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn);
  // b does not know a, so a's dials get 404 and b never dials.
  a.peers.network.add(b.id, [b.url]);
  a.peers.network.send(messageOf({ type: MessageType.VOTE, from: a.id, to: b.id, term: 4 }));
  const vote = await b.handler.messages.next();
  assert.equal(vote.type, MessageType.VOTE);
  assert.equal(vote.from, a.id);
  // a advertised its URLs, so b can reply although a is not in its membership.
  b.peers.network.send(messageOf({ type: MessageType.VOTE_RESP, from: b.id, to: a.id, term: 4 }));
  assert.equal((await a.handler.messages.next()).type, MessageType.VOTE_RESP);
});

test("Peers: the end of a peer's process is reported promptly and only once (PE-35)", async (t) => {
  let aheadMs = 0;
  const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + aheadMs };
  // No timeout can reveal the exit within this test.
  const timeouts = { readTimeoutMs: 3_600_000, writeTimeoutMs: 3_600_000 };
  const [a, b] = await startConnectedPair(t, { clock, ...timeouts });
  // Pretend that the streams have been up for longer than the redial interval.
  aheadMs = 1000;
  await b.kill();
  assert.equal(await a.handler.gone.next(), b.id);
  assert.equal(await a.handler.unreachables.next(), b.id);
  const again = await startTestMember(t, b.id, { listenUrl: b.url });
  again.peers.network.add(a.id, [a.url]);
  await connected(a, again);
  assert.equal(a.handler.gone.all.length, 1);
  a.peers.network.send(messageOf({ type: MessageType.VOTE, from: a.id, to: b.id, term: 4 }));
  assert.equal((await again.handler.messages.next()).type, MessageType.VOTE);
});

/** A raw dial of a stream, as a peer does it. */
async function dial(
  t: { after(run: () => void): void },
  to: TestMember,
  options: { target: string; headers?: Record<string, string>; method?: string },
) {
  const http = openHttpClient();
  t.after(() => http.close());
  const answer = await http.request({
    method: options.method ?? "GET",
    url: to.url,
    target: options.target,
    headers: {
      "x-server-from": "c",
      "x-server-version": "3.7.1",
      "x-min-cluster-version": "3.0.0",
      "x-etcd-cluster-id": CLUSTER_ID.toString(16),
      "x-raft-to": to.id.toString(16),
      ...options.headers,
    },
    connectTimeoutMs: 1000,
    answerTimeoutMs: 1000,
    isAlone: true,
  });
  return answer;
}

function ended(body: HttpBody): Promise<void> {
  return new Promise((resolve) => {
    body.start({ onData() {}, onEnd: () => resolve(), onError: () => resolve() });
  });
}

test("Router: a new stream replaces the older one of the same kind and member (PE-37)", async (t) => {
  const b = await startTestMember(t, 0xbn);
  b.peers.network.add(0xcn, ["http://127.0.0.1:1"]);
  const older = await dial(t, b, { target: "/raft/stream/message/c" });
  assert.equal(older.status, 200);
  const isOlderOver = ended(older.body);
  const newer = await dial(t, b, { target: "/raft/stream/message/c" });
  assert.equal(newer.status, 200);
  assert.equal(newer.headers["x-server-version"], "3.7.1");
  assert.equal(newer.headers["x-etcd-cluster-id"], CLUSTER_ID.toString(16));
  await isOlderOver;
  const chunk = new Promise<Buffer>((resolve, reject) => {
    newer.body.start({ onData: resolve, onEnd: reject, onError: reject });
  });
  b.peers.network.send(messageOf({ type: MessageType.VOTE, from: b.id, to: 0xcn, term: 4 }));
  assert.ok((await chunk).length > 8);
});

test("Router: an unknown member's dial gets 404, but its advertised URLs become usable (PE-21)", async (t) => {
  const b = await startTestMember(t, 0xbn);
  const c = await startTestMember(t, 0xcn);
  const headers = { "x-peerurls": c.url };
  const answer = await dial(t, b, { target: "/raft/stream/message/c", headers });
  assert.equal(answer.status, 404);
  answer.body.destroy();
  b.peers.network.send(messageOf({ type: MessageType.VOTE, from: b.id, to: c.id, term: 4 }));
  assert.equal((await c.handler.messages.next()).from, b.id);
});

test("Router: an unknown member advertises malformed URLs → a message to it fails, and nothing else does", async (t) => {
  const [a, b] = await startConnectedPair(t);
  const headers = { "x-peerurls": "no url,http://[" };
  const answer = await dial(t, b, { target: "/raft/stream/message/c", headers });
  assert.equal(answer.status, 404);
  answer.body.destroy();
  b.peers.network.send(messageOf({ type: MessageType.VOTE, from: b.id, to: 0xcn, term: 4 }));
  await b.log.line("cannot send a message");
  b.peers.network.send(messageOf({ type: MessageType.VOTE, from: b.id, to: a.id, term: 5 }));
  assert.equal((await a.handler.messages.next()).term, 5);
});

const REFUSALS: readonly {
  what: string;
  target?: string;
  headers?: Record<string, string>;
  method?: string;
  status: number;
}[] = [
  { what: "another cluster", headers: { "x-etcd-cluster-id": "1" }, status: 412 },
  { what: "a version too old", headers: { "x-server-version": "2.3.8" }, status: 412 },
  { what: "one that asks for more", headers: { "x-min-cluster-version": "3.8.0" }, status: 412 },
  { what: "another member's name", headers: { "x-raft-to": "d" }, status: 412 },
  { what: "an unknown kind", target: "/raft/stream/other/c", status: 404 },
  { what: "no id", target: "/raft/stream/message/xyz", status: 404 },
  { what: "a stranger", target: "/raft/stream/message/dead", status: 404 },
  { what: "a removed member", target: "/raft/stream/message/e", status: 410 },
  { what: "the wrong method", method: "POST", status: 405 },
];

test("Router: invalid stream dials get the status codes that etcd expects (PE-20, PE-21, PE-22, PE-38, PE-39)", async (t) => {
  const b = await startTestMember(t, 0xbn);
  b.peers.network.add(0xcn, ["http://127.0.0.1:1"]);
  b.handler.removed.add(0xen);
  for (const { what, target = "/raft/stream/message/c", status, ...rest } of REFUSALS) {
    const answer = await dial(t, b, { target, ...rest });
    assert.equal(answer.status, status, what);
    answer.body.destroy();
  }
});

test("StreamReader: a 410 response reports this member's removal exactly once (PE-20)", async (t) => {
  const [a, b] = await startPair(t);
  b.handler.removed.add(a.id);
  b.peers.network.remove(a.id);
  await a.handler.removals.next();
  await a.log.line("status 410");
  assert.equal(a.handler.removals.all.length, 1);
});

test("StreamReader: a rejected dial is retried at most ten times a second (PE-35)", async (t) => {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn);
  const dialledMs = new Arrivals<number>();
  b.route = (request, response) => {
    if (request.path.includes("msgapp")) dialledMs.add(performance.now());
    response.send(404, {}, "error sender not found\n");
  };
  // Measured from before the first dial, so that a busy machine can only lengthen the time.
  const firstMs = performance.now();
  a.peers.network.add(b.id, [b.url]);
  for (let dial = 0; dial < 3; dial += 1) await dialledMs.next();
  const tookMs = (await dialledMs.next()) - firstMs;
  // Timers may fire a millisecond early.
  assert.ok(tookMs >= 3 * 99, `four dials in ${tookMs} ms`);
});

test("Pipeline: a peer that does not answer gets one POST at a time, and four once it has", async (t) => {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn);
  const posts = new Arrivals<() => void>();
  const dials = new Arrivals<string>();
  let count = 0;
  b.route = (request, response) => {
    if (request.path === "/raft") {
      count += 1;
      return posts.add(() => response.send(204, {}, ""));
    }
    dials.add(request.path);
    response.send(404, {}, "error sender not found\n");
  };
  a.peers.network.add(b.id, [b.url]);
  for (let index = 0; index < 5; index += 1) a.peers.network.send(appendOf(a, b, { index }));
  const answer = await posts.next();
  // Later dials would arrive after any further POST.
  for (let dial = 0; dial < 5; dial += 1) await dials.next();
  assert.equal(count, 1);
  answer();
  for (let post = 0; post < 4; post += 1) await posts.next();
});

test("Pipeline: a slow POST to a peer whose stream is up does not hold back the next", async (t) => {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn);
  const posts = new Arrivals<string>();
  a.route = (_, response) => response.send(404, {}, "error sender not found\n");
  b.route = (request, response) =>
    request.path === "/raft" ? posts.add(request.path) : b.peers.handle(request, response);
  b.peers.network.add(a.id, [a.url]);
  a.peers.network.add(b.id, [b.url]);
  await connected(a, b, 2);
  for (let index = 0; index < 2; index += 1) a.peers.network.send(appendOf(a, b, { index }));
  for (let post = 0; post < 2; post += 1) await posts.next();
  const failures = a.log.lines.filter((line) => line.startsWith("cannot send a message"));
  assert.deepEqual(failures, []);
});

test("StreamReader: members whose dials arrive but fail do not hurry each other without end (PE-35)", async (t) => {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn);
  const dials = new Arrivals<number>();
  // As behind a proxy that forwards each request, and then fails it.
  for (const member of [a, b]) {
    member.route = (request, response) => {
      if (member === b && request.path.includes("msgapp")) dials.add(performance.now());
      const writeHead = response.writeHead.bind(response);
      response.writeHead = (_, headers) => writeHead(502, { ...headers, "content-length": "0" });
      return member.peers.handle(request, response);
    };
  }
  const firstMs = performance.now();
  a.peers.network.add(b.id, [b.url]);
  b.peers.network.add(a.id, [a.url]);
  for (let dial = 0; dial < 21; dial += 1) await dials.next();
  const tookMs = (await dials.next()) - firstMs;
  // Only one of the pauses may end early.
  assert.ok(tookMs >= 20 * 99, `22 dials in ${tookMs} ms`);
});

test("StreamReader: rejects a peer whose version does not support streams (PE-39)", async (t) => {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn, { serverVersion: "2.0.0" });
  b.peers.network.add(a.id, [a.url]);
  b.route = (_request, response) => response.writeHead(200, { "x-server-version": "2.0.9" });
  a.peers.network.add(b.id, [b.url]);
  await a.log.line("does not support Raft streams");
  assert.equal(streamsOf(a, b.id), 0);
});

test("StreamReader: a peer responds with a malformed version → only its stream fails (PE-39)", async (t) => {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn);
  b.route = (_request, response) => response.writeHead(200, { "x-server-version": "v3.x" });
  a.peers.network.add(b.id, [b.url]);
  await a.log.line("does not support Raft streams");
  assert.equal(streamsOf(a, b.id), 0);
});

test("StreamReader: an excessive frame length closes the stream, which is redialed (PE-31)", async (t) => {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn);
  b.route = (_request, response) => {
    response.writeHead(200, { "x-server-version": "3.7.1" });
    response.write(Buffer.from([0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1, 2, 3]));
  };
  a.peers.network.add(b.id, [b.url]);
  await a.log.line("lost a stream from a peer");
  b.route = b.peers.handle;
  b.peers.network.add(a.id, [a.url]);
  await connected(a, b);
});

test("StreamReader: an idle stream times out, and link heartbeats keep a healthy one open (PE-34)", async (t) => {
  const [a, b] = await startConnectedPair(t, { readTimeoutMs: 600 });
  const mute = await startTestMember(t, 0xcn);
  mute.route = (_request, response) => response.writeHead(200, { "x-server-version": "3.7.1" });
  a.peers.network.add(mute.id, [mute.url]);
  await a.log.line("lost a stream from a peer");
  await a.log.until(() => (rowOf(a, mute)?.receivedFailures.value ?? 0) >= 2);
  assert.equal(streamsOf(a, b.id), 4);
  assert.equal(rowOf(a, b)?.receivedFailures.value, 0);
});

/**
 * Regression: a frozen follower counted as connected because the kernel accepted writes to it. A
 * fourth member was admitted, and the two live members of four had no quorum.
 */
test("Peer: outbound streams alone do not count as connected (PE-34, CL-04)", async (t) => {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn);
  b.route = (_request, response) => response.writeHead(503, {});
  a.peers.network.add(b.id, [b.url]);
  b.peers.network.add(a.id, [a.url]);
  await a.log.until(() => streamsOf(a, b.id) === 2);
  assert.equal(a.peers.network.connectedSinceMs(b.id), undefined);
  assert.equal(rowOf(a, b)?.isActive, false);
});

test("Peer: a dial fails → its error is kept until a stream is up", async (t) => {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn);
  b.route = (_request, response) => response.send(503, {}, "starting");
  a.peers.network.add(b.id, [b.url]);
  b.peers.network.add(a.id, [a.url]);
  await a.log.line("cannot open a stream");
  assert.match(rowOf(a, b)?.dialError ?? "", /503.*starting/);
  b.route = b.peers.handle;
  await a.log.until(() => streamsOf(a, b.id) === 4);
  assert.equal(rowOf(a, b)?.dialError, undefined);
});

function rowOf(member: TestMember, other: TestMember) {
  return member.peers.metrics().find((row) => row.id === other.id);
}

test("Peers: close delivers queued messages, then rejects new streams", async (t) => {
  const [a, b] = await startConnectedPair(t);
  for (let at = 1; at <= 50; at += 1) {
    const parts = { type: MessageType.TIMEOUT_NOW, from: a.id, to: b.id, term: at };
    a.peers.network.send(messageOf(parts));
  }
  await a.peers.network.close();
  for (let at = 1; at <= 50; at += 1) assert.equal((await b.handler.messages.next()).term, at);
  const answer = await dial(t, a, { target: "/raft/stream/message/b" });
  assert.equal(answer.status, 404);
  answer.body.destroy();
  assert.equal(a.peers.network.connectedSinceMs(b.id), undefined);
  a.peers.network.send(messageOf({ type: MessageType.VOTE, from: a.id, to: b.id, term: 99 }));
});

test("Router: a POST gets 403 only from a removed member, and 412 if it is for another (PE-23)", async (t) => {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn);
  b.handler.receipt = "notForMe";
  a.peers.network.add(b.id, [b.url]);
  a.peers.network.send(messageOf({ type: MessageType.VOTE, from: a.id, to: b.id, term: 4 }));
  await a.log.line("for another member");
  assert.match(a.log.lines.find((line) => line.includes("for another member")) ?? "", /\b412\b/);
  assert.equal(a.handler.removals.all.length, 0);
  b.handler.receipt = "senderRemoved";
  a.peers.network.send(messageOf({ type: MessageType.VOTE, from: a.id, to: b.id, term: 4 }));
  await a.handler.removals.next();
});
