import assert from "node:assert/strict";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { Worker } from "node:worker_threads";
import { openLmdbBackend } from "./lmdb-backend.ts";
import { openStoreWriter } from "./store-writer.ts";

const NOTHING = Buffer.alloc(0);

function temporary(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-writer-"));
  t.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

test("StoreWriter: only the checks of a large store start a thread, which ends with them", async (t) => {
  const exits: Promise<unknown>[] = [];
  const note = (worker: Worker) => exits.push(new Promise((done) => worker.once("exit", done)));
  process.on("worker", note);
  t.after(() => process.off("worker", note));
  const directory = temporary(t);
  const backend = await openLmdbBackend({ directory });
  for (const [key, bytes] of [["a", 1] as const, ["b", 9e6] as const]) {
    backend.put("key", Buffer.from(key), Buffer.alloc(bytes, "v"));
    await backend.commit();
    assert.equal(exits.length, 0);
    assert.equal((await backend.verify(NOTHING, 1e7)).next, undefined);
  }
  assert.deepEqual(await Promise.all(exits), [0]);
  await backend.close();
  const again = await openLmdbBackend({ directory });
  assert.deepEqual(await Promise.all(exits), [0, 0]);
  await again.close();
});

test("StoreWriter: its compressing thread is lost → the commit fails, and so does every later one", async (t) => {
  const directory = temporary(t);
  process.once("worker", (worker) => void worker.terminate());
  const backend = await openLmdbBackend({ directory, compresses: true });
  backend.put("key", Buffer.from("a"), Buffer.from("b"));
  const failure = { name: "BackendFailed", message: /could not be written: the store thread/ };
  await assert.rejects(backend.commit(), failure);
  await assert.rejects(backend.commit(), failure);
  await backend.close();
});

test("StoreWriter: EIO during a check is reported as corruption", async (t) => {
  const path = join(temporary(t), "store");
  const options = { path, mode: "write", check: "whole", compresses: false, prefetch: {} } as const;
  const writer = await openStoreWriter(options);
  const { descriptor } = writer.file;
  // Nothing is mapped at address 0, so the kernel answers EIO.
  const failing = openSync("/proc/self/mem", "r");
  Object.assign(writer.file, { descriptor: failing });
  await assert.rejects(writer.verify(NOTHING, 1), { name: "DamagedFile", message: /EIO/ });
  Object.assign(writer.file, { descriptor });
  await writer.close(async () => closeSync(failing));
});
