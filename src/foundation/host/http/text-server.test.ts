import assert from "node:assert/strict";
import { test } from "node:test";
import { serveText, type TextServerOptions } from "./text-server.ts";

const on = (port: number): TextServerOptions => ({
  address: { host: "127.0.0.1", port },
  contentType: "text/plain",
  connectionsMax: 4,
  answer: (path) => [503, path],
  onError: assert.ifError,
});

test("serveText: answers by path without the query, and holds its port until it is disposed of", async () => {
  const server = await serveText(on(0));
  const url = `http://127.0.0.1:${server.port}/readyz?verbose`;
  try {
    const response = await fetch(url);
    assert.equal(response.headers.get("content-type"), "text/plain");
    assert.deepEqual([response.status, await response.text()], [503, "/readyz"]);
    await assert.rejects(serveText(on(server.port)), { code: "EADDRINUSE" });
  } finally {
    server[Symbol.dispose]();
  }
  await assert.rejects(fetch(url));
});
