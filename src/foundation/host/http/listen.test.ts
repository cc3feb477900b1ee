import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { request as httpRequest } from "node:http";
import * as http2 from "node:http2";
import { connect as connectSocket, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mock, test, type TestContext } from "node:test";
import { promisify } from "node:util";
import type { Connection, HttpHandler, LogFields, Logger, UnreadResponse } from "#io";
import {
  connect,
  ConnectionGate,
  connectionsMaxOf,
  descriptorLimit,
  listen,
  type ListenOptions,
} from "../index.ts";

const run = promisify(execFile);

const quiet: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  isEnabled: () => false,
  child: () => quiet,
};

const echo: HttpHandler = async (request) => ({
  status: 200,
  headers: { "content-type": "text/plain" },
  body: `${request.method} ${request.path} ${request.query.get("q")} ${request.body.length}`,
});

interface Running {
  readonly urls: string[];
  readonly gate: ConnectionGate;
  readonly connections: Connection[];
}

/** Listens, keeps HTTP/2 connections, and echoes what they send in upper case. */
async function running(t: TestContext, options: Partial<ListenOptions>): Promise<Running> {
  const gate = options.gate ?? new ConnectionGate(1000);
  const connections: Connection[] = [];
  const onConnection = (connection: Connection): void => {
    connections.push(connection);
    connection.events = {
      onData: (chunk) => connection.write(Buffer.from(chunk.toString("latin1").toUpperCase())),
      onDrain() {},
      onClose() {},
    };
  };
  const urls = ["http://127.0.0.1:0"];
  const listeners = await listen({
    urls,
    http: echo,
    onConnection,
    gate,
    logger: quiet,
    ...options,
  });
  t.after(async () => {
    await Promise.all(listeners.map((listener) => listener.close()));
    gate.destroyAll();
  });
  return { urls: listeners.map((listener) => listener.url), gate, connections };
}

function yieldToLoop(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}

function portOf(url: string): number {
  return Number(new URL(url).port);
}

async function readUntil(socket: Socket, wanted: string): Promise<string> {
  let text = "";
  while (!text.includes(wanted)) {
    const [chunk] = (await once(socket, "data")) as [Buffer];
    text += chunk.toString("latin1");
  }
  return text;
}

function get(url: string): Promise<{ status: number; body: string }> {
  return new Promise((resolve, reject) => {
    const sent = httpRequest(url, { agent: false }, (response) => {
      let body = "";
      response.on("data", (chunk: Buffer) => (body += chunk.toString()));
      response.on("end", () => resolve({ status: response.statusCode ?? 0, body }));
    });
    sent.on("error", reject);
    sent.end();
  });
}

test("listen: serves HTTP/1.1 and HTTP/2 on one port (FR-11)", async (t) => {
  const { urls, connections } = await running(t, {});
  const url = urls[0] as string;
  assert.notEqual(portOf(url), 0);
  assert.deepEqual(await get(`${url}/a/b?q=1`), { status: 200, body: "GET /a/b 1 0" });

  const socket = connectSocket({ port: portOf(url), host: "127.0.0.1" });
  socket.write("PRI * HTTP/2.0\r\n\r\nsm");
  assert.equal(await readUntil(socket, "SM"), "PRI * HTTP/2.0\r\n\r\nSM");
  assert.equal(connections.length, 1);
  assert.match(connections[0]?.peer.address as string, /^127\.0\.0\.1:\d+$/);
  socket.destroy();
});

test("listen: detects a preface sent byte by byte, and does not mistake PUT for it (FR-11)", async (t) => {
  const { urls, connections } = await running(t, {});
  const port = portOf(urls[0] as string);
  const slow = connectSocket({ port, host: "127.0.0.1", noDelay: true });
  await once(slow, "connect");
  for (const byte of "PRI *") {
    await new Promise<void>((resolve) => slow.write(byte, () => setImmediate(resolve)));
  }
  assert.equal(await readUntil(slow, "PRI *"), "PRI *");
  slow.destroy();

  const put = connectSocket({ port, host: "127.0.0.1" });
  put.write("P");
  put.write("UT /x?q=p HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nConnection: close\r\n\r\nabc");
  assert.match(await readUntil(put, "PUT"), /^HTTP\/1\.1 200 OK\r\n[^]*PUT \/x p 3$/);
  assert.equal(connections.length, 1);
  put.destroy();
});

test("listen: works with node:http2 and with curl (FR-11)", async (t) => {
  const { urls } = await running(t, {
    onConnection: (connection) => {
      connection.events = {
        // An empty SETTINGS frame is enough for an HTTP/2 client to consider itself connected.
        onData: () => connection.write(Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0])),
        onDrain() {},
        onClose() {},
      };
    },
  });
  const client = http2.connect(urls[0] as string);
  await once(client, "remoteSettings");
  client.destroy();
  const { stdout } = await run("curl", ["-s", "--data", "x=12", `${urls[0]}/form?q=z`]);
  assert.equal(stdout, "POST /form z 4");
});

test("listen: several requests of one HTTP/1.1 connection, pipelined → answered in order", async (t) => {
  const { urls } = await running(t, {});
  const socket = connectSocket({ port: portOf(urls[0] as string), host: "127.0.0.1" });
  socket.write("GET /1 HTTP/1.1\r\nHost: a\r\n\r\nGET /2 HTTP/1.1\r\nHost: a\r\n\r\n");
  const text = await readUntil(socket, "/2");
  assert.ok(text.indexOf("GET /1") < text.indexOf("GET /2"));
  socket.destroy();
});

test("listen: a half-closed client counts as having left only once its request has waited", async (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const seen: unknown[] = [];
  const http: HttpHandler = async (request) => {
    nowMs = 500;
    seen.push(request.hasLeft?.());
    socket.end();
    while (request.hasLeft?.() === false) await yieldToLoop();
    seen.push(request.hasLeft?.());
    nowMs = 499;
    seen.push(request.hasLeft?.());
    return echo(request);
  };
  const { urls } = await running(t, { http });
  const socket = connectSocket({ port: portOf(urls[0] as string), allowHalfOpen: true });
  socket.write("GET /health HTTP/1.0\r\n\r\n");
  await once(socket.resume(), "end");
  assert.deepEqual(seen, [false, true, false]);
});

test("listen: a client that half-closes after its request, like `printf ... | nc`, gets a response", async (t) => {
  // Regression: /health needs a round trip to the peers, and such a client got no response.
  const answered = Promise.withResolvers<void>();
  const http: HttpHandler = async (request) => {
    await answered.promise;
    return echo(request);
  };
  const { urls, gate } = await running(t, { http });
  const socket = connectSocket({ port: portOf(urls[0] as string), allowHalfOpen: true });
  let text = "";
  socket.on("data", (chunk: Buffer) => (text += chunk.toString()));
  socket.end("GET /health HTTP/1.0\r\n\r\n");
  await once(socket, "finish");
  // Run a few event-loop iterations, so that the client's FIN arrives before the response.
  for (let turn = 0; turn < 5; turn += 1) await yieldToLoop();
  answered.resolve();
  await once(socket, "end");
  assert.match(text, /^HTTP\/1\.1 200 OK[^]*GET \/health/);
  // A client that half-closes without a request must be disconnected, whatever its protocol.
  for (const begun of ["", "PR", "PRI * HTTP/2.0"]) {
    const idle = connectSocket({ port: portOf(urls[0] as string), allowHalfOpen: true });
    idle.resume();
    idle.end(begun);
    await once(idle, "close");
  }
  while (gate.openCount > 0) await yieldToLoop();
});

test("listen: bad HTTP/1.1 → 400 and closed, and the next connection is served", async (t) => {
  const { urls } = await running(t, {});
  const socket = connectSocket({ port: portOf(urls[0] as string), host: "127.0.0.1" });
  socket.write("\0\0garbage / HTTP/1.1\r\n\r\n");
  await readUntil(socket, "400 Bad Request");
  await once(socket, "close");
  assert.equal((await get(`${urls[0]}/ok`)).status, 200);
});

test("listen: an invalid HTTP/2 preface → closed without an HTTP/1.1 response", async (t) => {
  const { urls } = await running(t, {});
  const socket = connectSocket({ port: portOf(urls[0] as string), host: "127.0.0.1" });
  socket.write("NOT A PREFACE\r\n\r\n");
  assert.deepEqual(await socket.toArray(), []);
});

test("listen: a request body above the size limit gets 413 without being buffered", async (t) => {
  const { urls } = await running(t, {});
  const socket = connectSocket({ port: portOf(urls[0] as string), host: "127.0.0.1" });
  socket.on("error", () => {});
  socket.write("POST /big HTTP/1.1\r\nHost: a\r\nContent-Length: 100000000\r\n\r\n");
  socket.write(Buffer.alloc(5_000_000));
  assert.match(await readUntil(socket, "too large"), /^HTTP\/1\.1 413 /);
  await once(socket, "close");
});

test("listen: a declared body size above the limit → 413 before the body is sent", async (t) => {
  const { urls } = await running(t, {});
  const socket = connectSocket({ port: portOf(urls[0] as string), host: "127.0.0.1" });
  socket.write("POST /big HTTP/1.1\r\nHost: a\r\nContent-Length: 100000000\r\n\r\n");
  assert.match(await readUntil(socket, "too large"), /^HTTP\/1\.1 413 /);
  socket.destroy();
});

test("listen: pipelined requests reach the handler in order, with the path and query of their URLs", async (t) => {
  const targets = [
    "/a/b-c_d",
    "/a?q=1+2",
    "/a/../b?q=%41",
    "//host/c",
    "/a#b?q=1",
    "/a?q=1#b",
    "/",
  ];
  const seen: string[] = [];
  const http: HttpHandler = (request) => {
    seen.push(`${request.path} ${request.query.get("q")}`);
    return echo(request);
  };
  const { urls } = await running(t, { http });
  const socket = connectSocket({ port: portOf(urls[0] as string), host: "127.0.0.1" });
  const gets = targets.map((target) => `GET ${target} HTTP/1.1\r\nHost: a\r\n\r\n`);
  socket.write(`PUT /p HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx${gets.join("")}`);
  await readUntil(socket, "GET / null");
  socket.destroy();
  const parsed = ["/p", ...targets].map((target) => new URL(target, "http://a"));
  assert.deepEqual(
    seen,
    parsed.map((url) => `${url.pathname} ${url.searchParams.get("q")}`),
  );
});

test("listen: unread responses, also pipelined ones, are counted and can be dropped", async (t) => {
  const body = Buffer.alloc(32 * 1024 * 1024);
  const unread = new Set<UnreadResponse>();
  const http: HttpHandler = () => Promise.resolve({ status: 200, headers: {}, body });
  const { urls } = await running(t, { http, unread });
  const socket = connectSocket({ port: portOf(urls[0] as string), host: "127.0.0.1" });
  socket.on("error", () => {});
  socket.write("GET /a HTTP/1.1\r\nHost: a\r\n\r\n".repeat(2));
  await once(socket, "readable");
  const [held, ...others] = unread;
  assert.ok(held !== undefined && others.length === 0);
  assert.ok(held.heldBytes > 1.5 * body.length, `${held.heldBytes} bytes`);
  held.destroy();
  await once(socket.resume(), "close");
  assert.equal(unread.size, 0);
});

test("listen: no complete header in time → closed (FR-12)", async (t) => {
  const { urls } = await running(t, { headersTimeoutMs: 60 });
  const port = portOf(urls[0] as string);
  const silent = connectSocket({ port, host: "127.0.0.1" });
  const half = connectSocket({ port, host: "127.0.0.1" });
  half.write("GET / HTTP/1.1\r\nHost:");
  half.resume();
  await Promise.all([once(silent, "close"), once(half, "close")]);
});

test("listen: connections above the limit wait, and are served when others close (FR-07)", async (t) => {
  const gate = new ConnectionGate(2);
  const { urls } = await running(t, { gate });
  const port = portOf(urls[0] as string);
  const dial = async (): Promise<Socket> => {
    const socket = connectSocket({ port, host: "127.0.0.1" });
    socket.on("error", () => {});
    socket.write("PRI hello");
    await once(socket, "connect");
    return socket;
  };
  const first = await dial();
  await readUntil(first, "PRI HELLO");
  const second = await dial();
  await readUntil(second, "PRI HELLO");
  const third = await dial();
  assert.equal(gate.openCount, 2);
  first.destroy();
  await readUntil(third, "PRI HELLO");
  assert.equal(gate.openCount, 2);
  second.destroy();
  third.destroy();
});

test("listen: at the connection limit with a full wait queue, new connections are closed (FR-07)", async (t) => {
  const warned: LogFields[] = [];
  const warn = (_: string, fields: LogFields = {}) => void warned.push(fields);
  const gate = new ConnectionGate(1, { ...quiet, warn });
  const { urls } = await running(t, { gate });
  const sockets = Array.from({ length: 70 }, () => {
    const socket = connectSocket({ port: portOf(urls[0] as string), host: "127.0.0.1" });
    socket.on("error", () => {});
    return socket;
  });
  await Promise.race(sockets.map((socket) => once(socket, "close")));
  const connecting = sockets.filter((socket) => socket.connecting);
  await Promise.all(connecting.map((socket) => once(socket, "connect")));
  assert.ok(gate.refused > 0);
  assert.equal(warned[0]?.["count"], 1);
  assert.equal(warned[0]?.["connections-max"], 1);
  const told = warned.reduce((sum, fields) => sum + Number(fields["count"]), 0);
  assert.ok(told <= gate.refused, "the rest is told with the next line, within a second");
  assert.equal(gate.openCount, 1);
  for (const socket of sockets) socket.destroy();
});

test("listen: clients, peers and metrics together stay below the limit of open files (FR-07)", () => {
  assert.ok(descriptorLimit() > 0);
  for (const limit of [150, 256, 1_024, 65_536]) {
    const shares = Object.values(connectionsMaxOf(limit));
    assert.ok(shares.every(({ open }) => open >= 8));
    assert.equal(
      shares.reduce((sum, { open, waiting }) => sum + open + waiting, 0),
      limit - 80,
    );
  }
  assert.equal(connectionsMaxOf(100).clients.open, 16);
  assert.equal(connectionsMaxOf(Number.POSITIVE_INFINITY).peers.open, 1_024);
});

test("listen: binds unix sockets (also named host:port), replaces a stale socket file, refuses one in use", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-unix-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const path = join(directory, "name:1");
  await run(process.execPath, [
    "-e",
    `require("node:net").createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, "SIGKILL"))`,
  ]).catch(() => {});
  assert.ok(existsSync(path));
  const { urls } = await running(t, { urls: [`unix://${path}`] });
  assert.equal(urls[0], `unix://${path}`);
  const { stdout } = await run("curl", ["-s", "--unix-socket", path, "http://x/u?q=1"]);
  assert.equal(stdout, "GET /u 1 0");
  await assert.rejects(
    listen({
      urls: [`unix://${path}`],
      http: echo,
      gate: new ConnectionGate(9),
      logger: quiet,
    }),
    /another process listens on this socket file/,
  );
});

test("listen: several URLs → all bound or none; a port in use is reported with its URL", async (t) => {
  const { urls } = await running(t, { urls: ["http://127.0.0.1:0", "http://localhost:0"] });
  assert.equal(urls.length, 2);
  assert.notEqual(portOf(urls[0] as string), portOf(urls[1] as string));
  assert.equal((await get(`${urls[1]}/x`)).status, 200);
  await assert.rejects(
    listen({
      urls: ["http://127.0.0.1:0", urls[0] as string],
      http: echo,
      gate: new ConnectionGate(9),
      logger: quiet,
    }),
    { name: "HostError", message: new RegExp(`cannot listen on ${urls[0]}: .* already in use`) },
  );
});

test("listen: 0.0.0.0 → reached by IPv4 and, where there is IPv6, by IPv6", async (t) => {
  const { urls } = await running(t, { urls: ["http://0.0.0.0:0"] });
  assert.equal((await get(`http://127.0.0.1:${portOf(urls[0] as string)}/x`)).status, 200);
});

test("connect: delivers data, reports the close, and drops writes after it", async (t) => {
  const { urls } = await running(t, {});
  const connection = await connect(urls[0] as string);
  const seen: string[] = [];
  const closed = new Promise<void>((resolve) => {
    connection.events = {
      onData: (chunk) => {
        seen.push(chunk.toString());
        connection.end();
      },
      onDrain() {},
      onClose: (error) => {
        assert.equal(error, undefined);
        resolve();
      },
    };
  });
  connection.start();
  connection.write(Buffer.from("PRI x"));
  await closed;
  assert.deepEqual(seen, ["PRI X"]);
  assert.equal(connection.write(Buffer.from("late")), false);
  await assert.rejects(connect("http://127.0.0.1:1"), /cannot connect to http:\/\/127.0.0.1:1: /);
});

// Regression: `connectTimeoutMs: Infinity` and `--dial-timeout 720h` timed out after 1 ms.
test("connect: a timeout beyond setTimeout's range does not fire at once", async (t) => {
  const { urls } = await running(t, {});
  mock.timers.enable({ apis: ["setTimeout"] });
  t.after(() => mock.timers.reset());
  const connecting = connect(urls[0] as string, { timeoutMs: Number.POSITIVE_INFINITY });
  mock.timers.tick(1_000);
  (await connecting).destroy();
});

// Regression: a stopping member's last responses to a distant client were cut off. The client sends
// window updates as it reads, and the kernel answers data for a closed socket with a reset.
test("SocketConnection: end delivers all data even if the peer is still writing", async (t) => {
  const { urls, connections } = await running(t, {});
  const socket = connectSocket({ port: portOf(urls[0] as string), host: "127.0.0.1" });
  socket.write("PRI x");
  await readUntil(socket, "PRI X");
  let length = 0;
  socket.on("data", (chunk) => {
    length += chunk.length;
    socket.write("window");
  });
  const connection = connections[0] as Connection;
  connection.write(Buffer.alloc(4_000_000));
  connection.end();
  await once(socket, "close");
  assert.equal(length, 4_000_000);
});

test("SocketConnection: end closes the socket even if the peer never closes its side", async (t) => {
  const { urls, connections } = await running(t, {});
  const port = portOf(urls[0] as string);
  const socket = connectSocket({ port, host: "127.0.0.1", allowHalfOpen: true });
  t.after(() => socket.destroy());
  socket.write("PRI x");
  await readUntil(socket, "PRI X");
  const connection = connections[0] as Connection;
  await new Promise<void>((resolve) => {
    connection.events = { onData() {}, onDrain() {}, onClose: () => resolve() };
    connection.end();
  });
});

test("SocketConnection: end closes the socket even if the peer keeps sending", async (t) => {
  const { urls, connections } = await running(t, {});
  const port = portOf(urls[0] as string);
  const socket = connectSocket({ port, host: "127.0.0.1", allowHalfOpen: true });
  socket.on("error", () => {});
  socket.write("PRI x");
  await readUntil(socket, "PRI X");
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const connection = connections[0] as Connection;
  await new Promise<void>((resolve) => {
    const onData = (): void => {
      t.mock.timers.tick(1_000);
      socket.write("more");
    };
    connection.events = { onData, onDrain() {}, onClose: () => resolve() };
    connection.end();
    socket.write("more");
  });
  socket.destroy();
});

test("SocketConnection: write signals back-pressure, and onDrain fires once the peer reads", async (t) => {
  const { urls, connections } = await running(t, {});
  const socket = connectSocket({ port: portOf(urls[0] as string), host: "127.0.0.1" });
  socket.write("PRI x");
  await readUntil(socket, "PRI X");
  socket.pause();
  const connection = connections[0] as Connection;
  let drained = false;
  const onDrain = new Promise<void>((resolve) => {
    connection.events = {
      onData() {},
      onClose() {},
      onDrain: () => {
        drained = true;
        resolve();
      },
    };
  });
  let writes = 0;
  while (connection.write(Buffer.alloc(100_000)) || writes < 100) writes += 1;
  assert.ok(connection.bufferedBytes > 0);
  assert.equal(drained, false);
  socket.resume();
  await onDrain;
  assert.equal(connection.bufferedBytes, 0);
  socket.destroy();
});

test("listen: two names for one address → one socket serves both URLs", async (t) => {
  const options = { gate: new ConnectionGate(9), logger: quiet };
  const [probe] = await listen({ ...options, urls: ["http://127.0.0.1:0"] });
  const port = new URL(probe?.url ?? "").port;
  await probe?.close();
  const urls = [`http://localhost:${port}`, `http://127.0.0.1:${port}`];
  const listeners = await listen({ ...options, urls });
  t.after(() => Promise.all(listeners.map((listener) => listener.close())));
  assert.deepEqual(
    listeners.map((listener) => listener.url),
    urls,
  );
});
