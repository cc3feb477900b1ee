/** The gateway in front of scripted handlers: metadata, flow control, deadlines, access control. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "#errors";
import type { Method, ServerStream } from "#grpc";
import type { HttpChannel, HttpRequest, HttpResponse, UnreadResponse } from "#io";
import { ManualTime } from "#fakes";
import { hasGone, Scheduler } from "#scheduler";
import {
  encodeMessage,
  encodePutResponse,
  marshal,
  marshalKeyValue,
  SnapshotResponseSchema,
} from "#wire";
import { withAccessControl } from "./access-control.ts";
import { JsonGateway } from "./gateway.ts";

function requestOf(path: string, more: Partial<HttpRequest> = {}): HttpRequest {
  return {
    method: "POST",
    target: path,
    path,
    query: new URLSearchParams(),
    headers: {},
    body: Buffer.alloc(0),
    peer: { address: "127.0.0.1:1", isTls: false },
    isWebSocket: false,
    onGone: () => undefined,
    ...more,
  };
}

const ROUTES: Readonly<Record<string, string>> = {
  "/etcdserverpb.KV/Put": "kv/put",
  "/etcdserverpb.Maintenance/Snapshot": "maintenance/snapshot",
  "/etcdserverpb.Lease/LeaseKeepAlive": "lease/keepalive",
};

function gatewayOf(path: string, method: Method, refusesNames = true) {
  const time = new ManualTime();
  const unread = new Set<UnreadResponse>();
  const gateway = new JsonGateway({
    unread,
    methods: new Map([
      [path, { ...method, policy: { gateway: [ROUTES[path]], duration: "short" } }],
    ]),
    stats: new Map(),
    clock: time,
    timers: time,
    scheduler: new Scheduler(time, time),
    messageBytesMax: 100,
    minorVersion: 7,
    hasCertificateUsers: () => refusesNames,
  });
  const ask = (route: string, more: Partial<HttpRequest> = {}) =>
    gateway.handle(requestOf(route, more)) as Promise<HttpResponse>;
  return { time, ask, unread };
}

/** A client that reads nothing until `hasCapacity` is set. */
function attach(response: HttpResponse) {
  const client = { text: "", hasCapacity: false, end: "" };
  const channel: HttpChannel = {
    onDrain: undefined,
    onClose: undefined,
    onMessage: undefined,
    write: (text) => {
      client.text += text;
      return client.hasCapacity;
    },
    pause: () => undefined,
    resume: () => undefined,
    end: () => void (client.end = "ended"),
    abort: () => void (client.end = "aborted"),
  };
  response.stream?.(channel);
  return { client, channel };
}

test("gateway: headers become metadata, and Grpc-Timeout ends the call (GW-14)", async () => {
  let call: ServerStream | undefined;
  const { time, ask } = gatewayOf("/etcdserverpb.KV/Put", {
    kind: "unary",
    handle: (served) => void (call = served),
  });
  const headers = { authorization: "t", "grpc-metadata-hasleader": "true", "grpc-timeout": "2S" };
  const response = ask("/v3alpha/kv/put", { headers });
  assert.deepEqual([call?.metadata("authorization"), call?.metadata("hasleader")], ["t", "true"]);
  assert.notEqual(call?.metadata("grpcgateway-accept"), undefined);
  time.advance(2_000);
  assert.equal((await response).status, 504);
  const body = Buffer.from(`{"value":"${"A".repeat(200)}"}`);
  assert.equal((await ask("/v3/kv/put", { body })).status, 429);
  const peer = { address: "127.0.0.1:1", isTls: true, certificateCommonName: "root" };
  assert.equal((await ask("/v3/kv/put", { peer })).status, 400, "a certificate is no login here");
});

test("gateway: a certificate with a common name is let in → the name is an identity and no user", () => {
  let call: ServerStream | undefined;
  const put: Method = { kind: "unary", handle: (served) => void (call = served) };
  const { ask } = gatewayOf("/etcdserverpb.KV/Put", put, false);
  const peer = { address: "127.0.0.1:1", isTls: true };
  void ask("/v3/kv/put", { peer: { ...peer, certificateCommonName: "root" } });
  assert.deepEqual([call?.peer, call?.identity], [peer, "root"]);
});

test("gateway: a large response waits for a slow client, and arrives whole", async () => {
  const blob = Buffer.alloc(600_000, 7);
  const { time, ask } = gatewayOf("/etcdserverpb.Maintenance/Snapshot", {
    kind: "server_stream",
    handle: (call) => {
      call.send(encodeMessage(SnapshotResponseSchema, { version: "first" }));
      call.onDrain = () => {
        call.onDrain = () => call.fail(Code.UNAVAILABLE, "stopped");
        call.send(encodeMessage(SnapshotResponseSchema, { blob }));
      };
    },
  });
  const { client, channel } = attach(await ask("/v3/maintenance/snapshot"));
  for (let turn = 0; turn < 20; turn += 1) time.turn();
  assert.equal(client.end, "", "the handler is held back");
  client.hasCapacity = true;
  channel.onDrain?.();
  for (let turn = 0; turn < 20; turn += 1) time.turn();
  assert.equal(client.end, "ended");
  assert.deepEqual(
    client.text
      .trimEnd()
      .split("\n")
      .map((line): unknown => JSON.parse(line)),
    [
      { result: { version: "first" } },
      { result: { blob: blob.toString("base64") } },
      { error: { code: 14, message: "stopped" } },
    ],
  );
});

test("gateway: a large response counts as unread until it is sent, or dropped with an abort", async () => {
  const value = Buffer.alloc(1_000_000, 7);
  const prevKv = marshalKeyValue({
    key: "k",
    createRevision: 1,
    modRevision: 1,
    version: 1,
    value,
    lease: 0n,
  });
  const header = { clusterId: 1n, memberId: 1n, revision: 1, raftTerm: 1 };
  const response = marshal(
    (writer) => encodePutResponse(writer, header, { revision: 1, prevKv }),
    0,
  );
  const { time, ask, unread } = gatewayOf("/etcdserverpb.KV/Put", {
    kind: "unary",
    handle: (call) => call.respond(response),
  });
  const turns = (): void => {
    for (let turn = 0; turn < 20; turn += 1) time.turn();
  };
  const asked = [ask("/v3/kv/put"), ask("/v3/kv/put")];
  turns();
  const [read, dropped] = (await Promise.all(asked)).map(attach);
  assert.ok(read !== undefined && dropped !== undefined);
  turns();
  assert.deepEqual(
    [...unread].map(({ heldBytes }) => heldBytes >= value.length),
    [true, true],
  );
  read.client.hasCapacity = true;
  read.channel.onDrain?.();
  turns();
  assert.equal(JSON.parse(read.client.text).prev_kv.value, value.toString("base64"));
  assert.equal(unread.size, 1);
  for (const held of unread) held.destroy();
  assert.deepEqual([dropped.client.end, unread.size], ["aborted", 0]);
});

test("gateway: requests of a stream go to the handler only as fast as it takes them", () => {
  let call: ServerStream | undefined;
  let count = 0;
  let isHalfClosed = false;
  const { time, ask } = gatewayOf("/etcdserverpb.Lease/LeaseKeepAlive", {
    kind: "stream",
    handle: (served) => {
      call = served;
      served.onHalfClose = () => void (isHalfClosed = true);
      served.onMessage = () => {
        if (++count === 100) served.pauseMessages();
      };
    },
  });
  void ask("/v3/lease/keepalive", { body: Buffer.from('{"ID":1}\n'.repeat(128)) });
  assert.equal(count, 64, "the event loop runs in between");
  for (let turn = 0; turn < 5; turn += 1) time.turn();
  assert.deepEqual([count, isHalfClosed], [100, false]);
  call?.resumeMessages();
  time.turn();
  assert.deepEqual([count, isHalfClosed], [128, true]);
});

test("access control: only listed hosts are let in, and only listed origins may read (GW-15, GW-16)", async () => {
  const handler = withAccessControl(
    { corsOrigins: ["https://ui.example"], hostWhitelist: ["etcd.example", "::1"] },
    () => Promise.resolve({ status: 204, headers: {}, body: "" }),
  );
  const ask = async (headers: Record<string, string>, more: Partial<HttpRequest> = {}) => {
    const response = await handler(requestOf("/version", { headers, ...more }));
    return [response.status, response.headers["Access-Control-Allow-Origin"]];
  };
  const host = "etcd.example:2379";
  const origin = "https://ui.example";
  assert.deepEqual(await ask({ host, origin }), [204, origin]);
  assert.deepEqual(await ask({ host, origin }, { method: "OPTIONS" }), [200, origin]);
  assert.deepEqual(await ask({ host: "[::1]:2379" }), [204, undefined]);
  assert.deepEqual(await ask({ host, origin: "https://x.example" }), [204, undefined]);
  assert.deepEqual(await ask({ host: "x.example" }), [421, undefined]);
  const peer = { address: "127.0.0.1:1", isTls: true };
  assert.deepEqual(await ask({ host: "x.example" }, { peer }), [204, undefined]);
});

test("gateway: a short call counts as gone when its client leaves, and not by a timeout of 0", () => {
  let call: ServerStream | undefined;
  let hasLeft = false;
  const { time, ask } = gatewayOf("/etcdserverpb.KV/Put", {
    kind: "unary",
    handle: (served) => void (call = served),
  });
  void ask("/v3/kv/put", { headers: { "grpc-timeout": "0S" }, hasLeft: () => hasLeft });
  assert.equal(hasGone(call, time.monotonicMs()), false);
  hasLeft = true;
  assert.equal(hasGone(call, time.monotonicMs()), true);
});
