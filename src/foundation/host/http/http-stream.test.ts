/** Tests the streaming HTTP/1.1 client and server against each other. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type {
  HttpBody,
  HttpClient,
  HttpClientRequest,
  HttpHeaders,
  HttpStreamHandler,
  HttpStreamRequest,
  Logger,
} from "#io";
import { ConnectionGate, listen, openHttpClient } from "../index.ts";

const logger: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  isEnabled: () => false,
  child: () => logger,
};

async function serve(
  t: TestContext,
  streams: HttpStreamHandler,
  url = "http://127.0.0.1:0",
): Promise<{ url: string; gate: ConnectionGate }> {
  const gate = new ConnectionGate(100);
  const listeners = await listen({ urls: [url], gate, logger, streams });
  t.after(async () => {
    await Promise.all(listeners.map((listener) => listener.close()));
    gate.destroyAll();
  });
  return { url: listeners[0]?.url ?? "", gate };
}

function client(t: TestContext): HttpClient {
  const http = openHttpClient();
  t.after(() => http.close());
  return http;
}

function get(url: string, more: Partial<HttpClientRequest> = {}): HttpClientRequest {
  return {
    ...{ method: "GET", url, target: "/", headers: {} },
    ...{ connectTimeoutMs: 60_000, answerTimeoutMs: 60_000 },
    ...more,
  };
}

function read(
  body: HttpBody,
  silenceMs?: number,
): Promise<{ text: string; trailers: HttpHeaders }> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    const events = {
      onData: (chunk: Buffer) => void chunks.push(chunk),
      onEnd: (trailers: HttpHeaders) =>
        resolve({ text: Buffer.concat(chunks).toString("utf8"), trailers }),
      onError: reject,
    };
    body.start(events, silenceMs);
  });
}

test("HttpClient: path, query, headers and body reach the handler, and its response comes back", async (t) => {
  const seen: HttpStreamRequest[] = [];
  const { url } = await serve(t, async (request, response) => {
    seen.push(request);
    const { text } = await read(request.body);
    response.send(201, { "x-answer": "yes" }, `got ${text}`);
  });
  const body = Buffer.from("hello");
  const answer = await client(t).request(
    get(url, { method: "POST", target: "/a/b?c=1&d=x%20y", headers: { "x-ask": "1" }, body }),
  );
  assert.equal(answer.status, 201);
  assert.equal(answer.headers["x-answer"], "yes");
  assert.equal((await read(answer.body)).text, "got hello");
  assert.equal(seen[0]?.path, "/a/b");
  assert.equal(seen[0]?.query.get("d"), "x y");
  assert.equal(seen[0]?.headers["x-ask"], "1");
});

test("HttpClient: a GET can carry a body, as hash requests between members do", async (t) => {
  const { url } = await serve(t, async (request, response) => {
    response.send(200, {}, (await read(request.body)).text);
  });
  const answer = await client(t).request(get(url, { body: Buffer.from("{}") }));
  assert.equal((await read(answer.body)).text, "{}");
});

test("streamed body: all chunks and the trailers arrive", async (t) => {
  const { url } = await serve(t, async (request, response) => {
    const { text, trailers } = await read(request.body);
    response.send(200, {}, `${text.length} ${trailers["x-sum"]}`);
  });
  async function* body(): AsyncGenerator<Buffer> {
    for (let at = 0; at < 100; at += 1) yield Buffer.alloc(10_000, 97);
    await Promise.resolve();
  }
  const answer = await client(t).request(
    get(url, {
      ...{ method: "POST", body: body(), headers: { trailer: "x-sum" } },
      trailers: () => ({ "x-sum": "all" }),
    }),
  );
  assert.equal((await read(answer.body)).text, "1000000 all");
});

test("streamed body: a failing source rejects the request, and the server sees an error", async (t) => {
  const broken = Promise.withResolvers<unknown>();
  const begun = Promise.withResolvers<void>();
  const { url } = await serve(t, (request) => {
    begun.resolve();
    read(request.body).catch(broken.resolve);
  });
  async function* body(): AsyncGenerator<Buffer> {
    yield Buffer.alloc(1000);
    await begun.promise;
    throw new Error("the disk failed");
  }
  const request = client(t).request(get(url, { method: "POST", body: body() }));
  await assert.rejects(request, /the disk failed/);
  assert.ok((await broken.promise) instanceof Error);
});

test("streamed body: an early response is returned, and the source is closed", async (t) => {
  const { url } = await serve(t, (_request, response) => response.send(412, {}, "no"));
  const over = Promise.withResolvers<void>();
  async function* body(): AsyncGenerator<Buffer> {
    try {
      for (;;) {
        yield Buffer.alloc(1000);
        await new Promise((resolve) => setImmediate(resolve));
      }
    } finally {
      over.resolve();
    }
  }
  const answer = await client(t).request(get(url, { method: "POST", body: body(), isAlone: true }));
  assert.equal(answer.status, 412);
  answer.body.destroy();
  await over.promise;
});

test("streamed response: headers and writes arrive at once, and the server sees the client close", async (t) => {
  const closed = Promise.withResolvers<void>();
  const { url } = await serve(t, (_request, response) => {
    response.events = { onDrain() {}, onClose: closed.resolve };
    response.writeHead(200, { "x-kind": "stream" });
    response.write(Buffer.from("one"));
  });
  const answer = await client(t).request(get(url, { isAlone: true }));
  assert.equal(answer.headers["x-kind"], "stream");
  assert.equal(answer.headers["transfer-encoding"], undefined);
  const first = new Promise<Buffer>((resolve) => {
    answer.body.start({ onData: resolve, onEnd() {}, onError() {} });
  });
  assert.equal((await first).toString(), "one");
  answer.body.destroy();
  await closed.promise;
});

// Regression: node:http buffered writes, so a follower got the leader's messages only after the
// leader had applied a whole batch.
test("streamed response: a write reaches the kernel synchronously", async (t) => {
  const buffered = Promise.withResolvers<number>();
  const { url } = await serve(t, (_request, response) => {
    response.writeHead(200, {});
    response.write(Buffer.alloc(100));
    buffered.resolve(response.bufferedBytes);
  });
  const answer = await client(t).request(get(url, { isAlone: true }));
  assert.equal(await buffered.promise, 0);
  answer.body.destroy();
});

test("streamed response: a reader that pauses repeatedly gets all bytes in order, then the end", async (t) => {
  const parts = 200;
  const asked = Promise.withResolvers<() => void>();
  const { url } = await serve(t, (_request, response) => {
    response.writeHead(200, {});
    let at = 0;
    asked.resolve(() => {
      if (at === parts) response.end();
      else response.write(Buffer.alloc(1000, at++));
    });
  });
  const { body } = await client(t).request(get(url, { isAlone: true }));
  const next = await asked.promise;
  const over = Promise.withResolvers<void>();
  let count = 0;
  body.start({
    onData: (chunk) => {
      for (const byte of chunk) assert.equal(byte, Math.floor(count++ / 1000));
      if (count % 1000 !== 0) return;
      if (count % 7000 !== 0) return next();
      body.pause();
      next();
      setImmediate(() => body.resume());
    },
    onEnd: () => over.resolve(),
    onError: over.reject,
  });
  next();
  await over.promise;
  assert.equal(count, parts * 1000);
});

test("streamed response: write returns false while the client is not reading, then onDrain fires", async (t) => {
  const drained = Promise.withResolvers<number>();
  const { url } = await serve(t, (_request, response) => {
    response.writeHead(200, {});
    let written = 0;
    response.events = { onDrain: () => drained.resolve(written), onClose() {} };
    while (response.write(Buffer.alloc(64 * 1024))) written += 1;
    assert.ok(response.bufferedBytes > 0);
  });
  const answer = await client(t).request(get(url, { isAlone: true }));
  answer.body.start({ onData() {}, onEnd() {}, onError() {} });
  await drained.promise;
  answer.body.destroy();
});

test("HttpBody: an idle response or request body fails with ETIMEDOUT", async (t) => {
  const { url } = await serve(t, (request, response) => {
    if (request.method === "GET") return response.writeHead(200, {});
    read(request.body, 50).catch((error: { code?: string }) =>
      response.send(408, {}, error.code ?? ""),
    );
  });
  const http = client(t);
  const answer = await http.request(get(url, { isAlone: true }));
  await assert.rejects(read(answer.body, 50), { code: "ETIMEDOUT" });
  async function* body(): AsyncGenerator<Buffer> {
    yield Buffer.alloc(10);
    await new Promise(() => undefined);
  }
  await assert.rejects(http.request(get(url, { method: "POST", body: body() })));
});

test("HttpClient: timeouts, failed connections, bad URLs and aborts reject with their error", async (t) => {
  const { url } = await serve(t, () => undefined);
  const http = client(t);
  await assert.rejects(http.request(get(url, { answerTimeoutMs: 30 })), { code: "ETIMEDOUT" });
  await assert.rejects(http.request(get("http://127.0.0.1:1")), { code: "ECONNREFUSED" });
  await assert.rejects(http.request(get("unix:///nowhere/at-all")), { code: "ENOENT" });
  await assert.rejects(http.request(get("ftp://x")), /must begin with/);
  await assert.rejects(http.request(get("https://127.0.0.1:1")), /a TLS peer needs/);
  const stop = new AbortController();
  const request = http.request(get(url, { signal: stop.signal }));
  stop.abort();
  await assert.rejects(request, { name: "AbortError" });
});

test("streamed body: the other side reads nothing → ended with ETIMEDOUT after the write timeout", async (t) => {
  const { url } = await serve(t, () => undefined);
  async function* body(): AsyncGenerator<Buffer> {
    for (;;) {
      yield Buffer.alloc(256 * 1024);
      await Promise.resolve();
    }
  }
  const request = get(url, { method: "POST", body: body(), writeTimeoutMs: 100 });
  await assert.rejects(client(t).request(request), { code: "ETIMEDOUT" });
});

test("HttpClient: a request on a pooled connection that the server closed is retried", async (t) => {
  const sockets: Socket[] = [];
  let answers = 0;
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.on("data", () => {
      answers += 1;
      // Close the first connection at its second request.
      if (sockets.length === 1 && answers === 2) return void socket.destroy();
      socket.write("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok");
    });
    socket.on("error", () => undefined);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  const url = `http://127.0.0.1:${(server.address() as { port: number }).port}`;
  const http = client(t);
  for (let round = 0; round < 2; round += 1) {
    const answer = await http.request(get(url));
    assert.equal((await read(answer.body)).text, "ok");
    await new Promise((resolve) => setImmediate(resolve));
  }
  assert.equal(sockets.length, 2);
});

test("HttpClient: a second burst of concurrent requests reuses the pooled connections", async (t) => {
  // Regression: only four were pooled, so most forwarded lease renewals opened a new connection.
  const addresses = new Set<string>();
  const { url } = await serve(t, (request, response) => {
    addresses.add(request.peer.address);
    response.send(200, {}, "ok");
  });
  const http = client(t);
  const all = async (): Promise<void> => {
    const answers = await Promise.all(Array.from({ length: 40 }, () => http.request(get(url))));
    await Promise.all(answers.map((answer) => read(answer.body)));
    await new Promise((resolve) => setImmediate(resolve));
  };
  await all();
  const before = addresses.size;
  await all();
  assert.equal(addresses.size, before);
});

test("HttpClient: works over a unix socket", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-http-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const { url } = await serve(
    t,
    (request, response) => response.send(200, {}, request.headers["host"] ?? ""),
    `unix://${join(directory, "peer.sock")}`,
  );
  const answer = await client(t).request(get(url));
  assert.equal((await read(answer.body)).text, "localhost");
});

test("HttpStreamServer: a handler that throws → 500, or a closed connection once headers are sent", async (t) => {
  const { url } = await serve(t, (request, response) => {
    if (request.path === "/late") response.writeHead(200, {});
    throw new Error("a fault");
  });
  const http = client(t);
  const early = await http.request(get(url));
  assert.equal(early.status, 500);
  early.body.destroy();
  const late = await http.request(get(url, { target: "/late", isAlone: true }));
  // For a body that is delimited by the connection's close, truncation is undetectable.
  assert.equal((await read(late.body)).text, "");
});

test("streamed body: yields to the event loop even when there is no back-pressure", async (t) => {
  const { url } = await serve(t, async (request, response) => {
    await read(request.body);
    response.send(204, {});
  });
  const chunks = 400;
  const turns = new Set<number>();
  let turn = 0;
  let isOver = false;
  const count = (): void => {
    turn += 1;
    if (!isOver) setImmediate(count);
  };
  count();
  t.after(() => (isOver = true));
  async function* body(): AsyncGenerator<Buffer> {
    for (let at = 0; at < chunks; at += 1) {
      turns.add(turn);
      yield Buffer.alloc(64 * 1024);
    }
    await Promise.resolve();
  }
  const answer = await client(t).request(get(url, { method: "POST", body: body() }));
  answer.body.destroy();
  assert.ok(turns.size >= chunks / 5, `${chunks} chunks in ${turns.size} turns`);
});

test("HttpStreamServer: idle keep-alive connections take at most half of the connection limit", async (t) => {
  const { url, gate } = await serve(t, (_request, response) => response.send(200, {}, "ok"));
  let kept = 0;
  for (let count = 0; count < gate.connectionsMax; count += 1) {
    const socket = connect(Number(new URL(url).port), "127.0.0.1");
    t.after(() => socket.destroy());
    socket.write("GET /leases HTTP/1.1\r\nhost: peer\r\n\r\n");
    const head = String(await once(socket, "data"));
    assert.match(head, /^HTTP\/1.1 200/);
    if (/connection: close/i.test(head)) await once(socket.resume(), "close");
    else kept += 1;
  }
  assert.equal(kept, gate.connectionsMax / 2);
});
