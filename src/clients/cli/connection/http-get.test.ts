import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { goDialText, httpGet, HttpGetError } from "./http-get.ts";

const GENEROUS_MS = 10_000;

/** The URL of a server that answers a connection with `answer`, or not at all. */
async function serving(t: TestContext, answer: string | undefined): Promise<string> {
  const server: Server = createServer((socket) => {
    socket.on("error", () => undefined);
    if (answer !== undefined) socket.once("data", () => socket.end(answer));
    t.after(() => socket.destroy());
  });
  t.after(() => server.close());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  assert.ok(address !== null && typeof address === "object");
  return `http://127.0.0.1:${address.port}`;
}

test("httpGet: resolves for any HTTP status", async (t) => {
  const url = await serving(t, "HTTP/1.1 503 No\r\ncontent-length: 2\r\n\r\nno");
  const page = await httpGet(url, { tls: undefined, timeoutMs: GENEROUS_MS });
  assert.deepEqual(page, { status: 503, headers: { "content-length": "2" }, body: "no" });
});

test("httpGet: times out if the server accepts but never responds", async (t) => {
  const url = await serving(t, undefined);
  // Timers fire in order on a busy machine too, so the shorter timeout always wins.
  const later = delay(GENEROUS_MS / 2, undefined, { ref: false });
  await assert.rejects(Promise.race([httpGet(url, { tls: undefined, timeoutMs: 50 }), later]), {
    code: "ETIMEDOUT",
    message: "context deadline exceeded (Client.Timeout exceeded while awaiting headers)",
  });
});

test("httpGet: rejects a truncated response", async (t) => {
  const url = await serving(t, "HTTP/1.1 200 OK\r\ncontent-length: 10\r\n\r\nhalf");
  await assert.rejects(httpGet(url, { tls: undefined, timeoutMs: GENEROUS_MS }), HttpGetError);
});

test("httpGet: reports connection and URL errors in Go's wording", async (t) => {
  const url = await serving(t, "");
  const { port } = new URL(url);
  await assert.rejects(httpGet("http://127.0.0.1:1/x", { tls: undefined, timeoutMs: 5_000 }), {
    message: "dial tcp 127.0.0.1:1: connect: connection refused",
  });
  await assert.rejects(httpGet("no URL", { tls: undefined, timeoutMs: 5_000 }), HttpGetError);
  await assert.rejects(httpGet(url, { tls: undefined, timeoutMs: 5_000 }), { message: "EOF" });
  assert.equal(goDialText(`here:${port}`, "ENOTFOUND"), "dial tcp: lookup here: no such host");
});

// Regression: on a Unix socket, gRPC worked but the HTTP pages could not be fetched.
test("httpGet: fetches a unix:// URL from the server at that socket", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-http-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const path = join(directory, "client.sock");
  const options = { tls: undefined, timeoutMs: GENEROUS_MS };
  await assert.rejects(httpGet(`unix://${path}/health`, options), {
    message: `dial unix ${path}: connect: no such file or directory`,
  });
  const server = createHttpServer((request, response) => response.end(request.url)).listen(path);
  t.after(() => server.close());
  await once(server, "listening");
  const { status, body } = await httpGet(`unix://${path}/health`, options);
  assert.deepEqual({ status, body }, { status: 200, body: "/health" });
  assert.equal((await httpGet(`unix://${path}/health/details`, options)).body, "/health/details");
});
