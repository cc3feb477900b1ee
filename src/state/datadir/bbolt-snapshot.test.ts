import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { type Backend, openLmdbBackend } from "#backend";
import { MemoryBackend } from "#fakes/memory-backend";
import { fill, timers } from "../../../test/support/fixtures/datadir.ts";
import { openBboltSnapshot } from "./bbolt-snapshot.ts";

test("openBboltSnapshot: includes applied but uncommitted writes, with either backend (MA-07, PE-04)", async (t) => {
  const directory = mkdtempSync(`${tmpdir()}/holdfast-snapshot-`);
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const backends: Backend[] = [await openLmdbBackend({ directory }), new MemoryBackend()];
  const files: Buffer[] = [];
  for (const backend of backends) {
    fill(backend, 1000, { index: 7, term: 2 });
    const { snapshot, applied } = await openBboltSnapshot({ backend, timers });
    assert.deepEqual(applied, { index: 7, term: 2 });
    const chunks: Buffer[] = [];
    for await (const chunk of snapshot.read(0)) chunks.push(chunk);
    const bytes = Buffer.concat(chunks);
    assert.equal(bytes.length, snapshot.sizeBytes);
    files.push(bytes);
    snapshot.close();
    await backend.close();
  }
  assert.deepEqual(files[0], files[1]);
});
