/** A client that leaks what it opens is refused, and a member's other clients are not. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { prove } from "../../support/fixtures/proof.ts";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Operator } from "../../support/harness/operator.ts";
import { http, LAUNCHER_ENV, poll, start } from "../../support/harness/process.ts";
import { skipMinute, TIME_JUMP_ENV } from "../../support/harness/time-jump.ts";

const TOO_MANY = /this client has too many open watches and streams/;
/** A connection's share of a limit of 256 MiB has space for 51 of these, and not for 52. */
const LARGE_KEY = Buffer.alloc(2 ** 20, "k");
const key = Buffer.from("k");

async function started(t: TestContext) {
  const flags = ["--memory-limit=256MiB", "--enable-v2"];
  const NODE_OPTIONS = `${LAUNCHER_ENV.NODE_OPTIONS} ${TIME_JUMP_ENV.NODE_OPTIONS}`;
  const env = { ...LAUNCHER_ENV, NODE_OPTIONS };
  const server = await start("holdfast", { env, flags });
  const [leaker, other] = [new TestClient(server.address), new TestClient(server.address)];
  t.after(() => {
    leaker.close();
    other.close();
    return server.dispose();
  });
  return { server, leaker, other };
}

/** Returns a function that creates a watch on a new stream, and resolves to the response. */
function watchesOf(client: TestClient) {
  const stream = client.watch();
  const ask = async (request: Parameters<typeof stream.send>[0]) => {
    const count = stream.received.length;
    stream.send(request);
    await stream.until((all) => all.length > count);
    return stream.received[count];
  };
  return { stream, ask };
}

test("client memory: a connection leaks watches → only its watches are refused, until it cancels one", async (t) => {
  const { server, leaker, other } = await started(t);
  const { stream, ask } = watchesOf(leaker);
  const create = { key: LARGE_KEY };
  // A watch that is invalid must not use up the share.
  for (let at = 0; at < 3; at += 1) await ask({ create: { ...create, startRevision: -1n } });
  for (let at = 0; at < 51; at += 1) assert.equal((await ask({ create })).canceled, false);
  assert.match((await ask({ create })).cancelReason, TOO_MANY);

  assert.equal((await watchesOf(other).ask({ create })).canceled, false);
  await other.must(METHODS.put, { key });
  for (const watchId of [0n, 1n]) await ask({ cancel: { watchId } });
  assert.equal((await ask({ create })).canceled, false);
  stream.cancel();
  const again = watchesOf(leaker);
  for (let at = 0; at < 10; at += 1) assert.equal((await again.ask({ create })).canceled, false);
  await prove(new Operator([server]), "client-memory-used-up", {
    says: /127\.0\.0\.1.* memory for watches and streams/,
    remedy: () => {
      leaker.close();
      skipMinute(server);
    },
  });
});

test("client memory: a host has used up its share → its streams and waits are refused, and its puts are served", async (t) => {
  const { server, other } = await started(t);
  // The share of the host is larger than that of one connection.
  const leakers = [0, 1].map(() => new TestClient(server.address));
  t.after(() => leakers.forEach((leaker) => leaker.close()));
  for (const leaker of leakers) {
    const { ask } = watchesOf(leaker);
    for (let bytes = LARGE_KEY.length; bytes >= 1;) {
      if ((await ask({ create: { key: LARGE_KEY.subarray(0, bytes) } })).canceled) bytes >>= 3;
    }
  }
  const post = async (path: string, body: object) =>
    await (await fetch(server.url + path, { method: "POST", body: JSON.stringify(body) })).text();
  const name = key.toString("base64");
  assert.match(await post("/v3/watch", { create_request: { key: name } }), TOO_MANY);
  assert.match(await post("/v3/lease/keepalive", { ID: 1 }), TOO_MANY);
  assert.match(await post("/v3/lock/lock", { name }), TOO_MANY);
  assert.match(await post("/v3/election/observe", { name }), TOO_MANY);
  const wait = await http(`${server.url}/v2/keys/k?wait=true`);
  assert.equal(wait.status, 429);
  assert.match(wait.body, TOO_MANY);
  await other.must(METHODS.put, { key });
});

test("client memory: v2 waits that end or are abandoned → their memory is free again", async (t) => {
  const { server } = await started(t);
  // A session that is abandoned may report a reset. A failed request still rejects `send`.
  const open = () => connectHttp2(server.url).on("error", () => undefined);
  let session = open();
  t.after(() => session.destroy());
  const path = `/v2/keys/${"k".repeat(30_000)}`;
  const send = async (method: string, query: string) => {
    const request = session.request({ ":method": method, ":path": `${path}?${query}` }).end();
    const [headers] = (await once(request.resume(), "response")) as [{ ":status": number }];
    request.on("error", () => undefined);
    return headers[":status"];
  };
  await send("PUT", "value=1");
  // Together, either kind would be more than the share.
  for (const query of ["wait=true&waitIndex=1", "wait=true"]) {
    for (let round = 0; round < 7; round += 1) {
      for (let at = 0; at < 100; at += 1) assert.equal(await send("GET", query), 200);
      session.destroy();
      session = open();
    }
  }
});

test("client memory: a host leaks connections → they are closed, and another host connects", async (t) => {
  const { server, other } = await started(t);
  const sockets: Socket[] = [];
  t.after(() => sockets.forEach((socket) => socket.destroy()));
  const port = Number(new URL(server.url).port);
  for (let at = 0; at < 3_200; at += 1) {
    const socket = connect({ host: "127.0.0.1", port, localAddress: "127.0.0.2" });
    // The member resets those that it refuses.
    sockets.push(socket.on("error", () => socket.destroy()).resume());
    await once(socket, "connect");
  }
  await server.says(/refusing further connections.*"client":"127\.0\.0\.2"/);
  await poll("a connection is closed", async () => sockets.at(-1)?.destroyed === true);
  assert.equal(sockets[0]?.destroyed, false);
  await other.must(METHODS.put, { key });
});

test("client memory: a client leaks leases → grants are refused, and puts are served", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const { leaker, other } = await started(t);
  for (let count = 0; ; count += 500) {
    assert.ok(count < 50_000, "the grants were never refused");
    const grants = Array.from({ length: 500 }, () =>
      leaker.call(METHODS.leaseGrant, { ttl: 3_600n }),
    );
    const refused = (await Promise.all(grants)).find((answer) => !answer.ok);
    if (refused === undefined) continue;
    assert.match(refused.refusal.message, /too many leases/);
    break;
  }
  await other.must(METHODS.put, { key });
});
