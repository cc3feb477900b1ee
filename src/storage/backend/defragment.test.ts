import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs, { mkdtempSync, rmSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { BackendFailed } from "./errors.ts";
import { openLmdbBackend } from "./lmdb-backend.ts";

const CHILD = new URL("../../../test/support/harness/backend-process.ts", import.meta.url).pathname;

function temporary(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-defragment-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/**
 * Makes directory syncs fail, except the first, which opens the store. Preloaded into the child
 * process and its worker threads.
 */
const NO_DIRECTORY_SYNCS = `data:text/javascript,
  import { open } from "node:fs/promises";
  const file = await open("/");
  const handles = Object.getPrototypeOf(file);
  await file.close();
  const { sync } = handles;
  let count = 0;
  handles.sync = async function () {
    const fails = (await this.stat()).isDirectory() && ++count > 1;
    if (fails) throw Object.assign(new Error("EIO"), { code: "EIO" });
    await sync.call(this);
  };`;

/**
 * Regression: the directory sync failed after the copy was renamed. The store kept writing to the
 * old file, and the next start chose the stale copy and removed the old file.
 */
test("LmdbBackend.defragment: a failed directory sync loses no acknowledged write", async (t) => {
  const directory = temporary(t);
  const args = ["--import", NO_DIRECTORY_SYNCS, CHILD, "defragment", directory];
  const child = spawnSync(process.execPath, args, { encoding: "utf8", timeout: 60_000 });
  const [moved, written] = child.stdout.trim().split(" ");
  assert.equal(moved, "failed", child.stderr);
  const backend = await openLmdbBackend({ directory });
  const found = [1, 2].map((key) => backend.get("key", Buffer.from(`${key}`))?.toString());
  await backend.close();
  assert.deepEqual(found, ["before", written === "done" ? "after" : undefined]);
});

/**
 * Regression: the writer had switched to the copy, but the main thread ran out of file
 * descriptors opening it. Writes went to the copy and reads to the old file, which lacked them.
 */
test("LmdbBackend.defragment: if the copy cannot be opened, commits fail but reads stay correct", async (t) => {
  const backend = await openLmdbBackend({ directory: temporary(t) });
  backend.put("key", Buffer.from("1"), Buffer.from("before"));
  await backend.commit();
  const open = fs.openSync;
  const refusing = t.mock.method(fs, "openSync", (...args: Parameters<typeof open>) => {
    if (String(args[0]).endsWith("data-000002.mdb")) {
      throw Object.assign(new Error("EMFILE: too many open files"), { code: "EMFILE" });
    }
    return open(...args);
  });
  syncBuiltinESMExports();
  const moved = assert.rejects(backend.defragment(), BackendFailed);
  backend.put("key", Buffer.from("2"), Buffer.from("during"));
  const written = backend.commit().then(
    () => "done",
    () => "failed",
  );
  await moved;
  refusing.mock.restore();
  syncBuiltinESMExports();
  assert.equal(await written, "failed");
  assert.match(backend.failure?.message ?? "", /cannot open .*data-000002\.mdb: EMFILE/);
  assert.equal(backend.get("key", Buffer.from("1"))?.toString(), "before");
  assert.equal(backend.get("key", Buffer.from("2"))?.toString(), "during");
  await backend.close();
});
