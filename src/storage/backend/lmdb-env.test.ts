import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { openLmdbBackend } from "./lmdb-backend.ts";
import { PAGE_BYTES, STORE_FILE_NAME, TABLES } from "./types.ts";

test("openEnvironment: the unused part of a new page leaks no process memory", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-pages-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const backend = await openLmdbBackend({ directory });
  for (let at = 0; at < 500; at += 1) {
    backend.put("key", Buffer.from(`${1_000 + at}`), Buffer.alloc(500, "secret"));
  }
  await backend.commit();
  // Each empty table gets a new page, in memory that the previous commit used.
  const tables = TABLES.filter((table) => table !== "key" && table !== "meta");
  for (const table of tables) backend.put(table, Buffer.from("k"), Buffer.from(`<${table}>`));
  await backend.close();
  const file = readFileSync(join(directory, STORE_FILE_NAME));
  for (const table of tables) {
    const at = file.indexOf(`<${table}>`);
    assert.ok(at > 0);
    // The unused bytes lie between the page's header and its only row.
    const unused = file.subarray(at - (at % PAGE_BYTES) + 32, at - 16);
    assert.ok(unused.length > 8_000 && unused.every((byte) => byte === 0), table);
  }
});

test("openEnvironment: no thread maps the lock file, which would block reads on a frozen file system", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-lock-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const backend = await openLmdbBackend({ directory });
  for (const state of ["new", "defragmented"]) {
    backend.put("cluster", Buffer.from("k"), Buffer.from(state));
    await backend.commit();
    const snapshot = await backend.openBboltSnapshot("exact");
    const mapped = readFileSync("/proc/self/maps", "utf8")
      .split("\n")
      .filter((line) => line.includes(directory));
    snapshot.close();
    assert.ok(mapped.length > 0, "the store itself is mapped");
    assert.deepEqual(
      mapped.filter((line) => line.includes(".mdb-lock")),
      [],
      state,
    );
    await backend.defragment();
  }
  await backend.close();
});
