/** Failures of the store's thread. store.test.ts runs the calls themselves through it. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { syncBuiltinESMExports } from "node:module";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import threads from "node:worker_threads";
import { ThreadMonitor } from "#thread";
import { chunksOf, readAll } from "../../../test/support/fixtures/s3-store.ts";
import { poll } from "../../../test/support/harness/process.ts";
import { s3Env } from "../../../test/support/harness/s3.ts";
import { openThreadS3Store } from "./thread-store.ts";

/** The service responds only to DELETE. */
async function setUp(t: TestContext) {
  const seen = { requests: 0 };
  const server = createServer(({ method }, response) => {
    seen.requests += 1;
    if (method === "DELETE") response.writeHead(204).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const workers = t.mock.method(threads, "Worker");
  syncBuiltinESMExports();
  const env = s3Env(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const monitor = new ThreadMonitor({ warn: () => {} });
  const store = openThreadS3Store("s3://bucket", { env }, monitor);
  t.after(async () => {
    workers.mock.restore();
    syncBuiltinESMExports();
    await store.close();
    server.close().closeAllConnections();
  });
  return { store, monitor, seen, workers: workers.mock };
}

test("thread store: the thread dies → every call in progress fails, and later ones work", async (t) => {
  const { store, monitor, seen, workers } = await setUp(t);
  const failure = { code: "EIO", url: "s3://bucket", message: /S3 client thread failed.*exited/ };
  const calls = [store.list(""), readAll(store, "o"), store.write("o", chunksOf("x"))];
  const failed = calls.map((call) => assert.rejects(call, failure));
  await poll("the requests", () => seen.requests === calls.length);
  void (workers.calls[0].result as unknown as threads.Worker).terminate();
  await Promise.all(failed);
  assert.equal(monitor.problems[0]?.feature, "S3 client");
  await poll("the restart", () => workers.callCount() === 2);
  await store.remove("o");
});

test("thread store: never used → no thread, and calls after closing fail", async (t) => {
  const { store, workers } = await setUp(t);
  await store.close();
  await assert.rejects(store.list(""), { code: "ECANCELED" });
  assert.equal(workers.callCount(), 0);
});
