/** The backend reopens its file after an oversized batch, so that LMDB frees its page buffers. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import { openLmdbBackend } from "./lmdb-backend.ts";

const keyOf = (number: number): Buffer => Buffer.from(String(number).padStart(8, "0"));

/** Every batch is oversized. Some values are large enough to be read from the memory map. */
async function setUp(t: TestContext, compresses = false) {
  const parent = mkdtempSync(join(tmpdir(), "holdfast-reopen-"));
  const directory = join(parent, "store");
  const backend = await openLmdbBackend({ directory, compresses, overlayBytes: 1 });
  t.after(async () => {
    await backend.close();
    rmSync(parent, { recursive: true, force: true });
  });
  const values: Buffer[] = [];
  const write = (): Promise<void> => {
    const value = randomBytes(values.length % 2 === 0 ? 300_000 : 100);
    // Like a real record, it must not begin with 0, which marks a compressed row.
    value[0] = 0x0a;
    backend.put("key", keyOf(values.length), value);
    values.push(value);
    return backend.commit();
  };
  const assertWhole = (store = backend): void => {
    for (const [at, value] of values.entries())
      assert.ok(store.get("key", keyOf(at))?.equals(value));
  };
  return { directory, backend, write, assertWhole };
}

for (const compresses of [false, true]) {
  test(`LmdbBackend: reads, views, checks and defragmentation while it reopens, compression ${compresses} → nothing is lost`, async (t) => {
    const { directory, backend, write, assertWhole } = await setUp(t, compresses);
    for (let round = 0; round < 24; round += 1) {
      const commit = { isDone: false };
      const written = write().finally(() => (commit.isDone = true));
      while (!commit.isDone) {
        assertWhole();
        await setImmediate();
      }
      await written;
      if (round % 2 === 0) await setImmediate();
      if (round % 3 === 0) {
        const view = backend.openReadView();
        await write();
        assert.equal(view.get("key", keyOf(0))?.length, 300_000);
        view.close();
      }
      if (round % 5 === 0) await backend.verify(Buffer.alloc(0), 1_000_000);
      if (round % 7 === 0) await backend.defragment();
    }
    const last = write();
    await backend.close();
    await last;
    const again = await openLmdbBackend({ directory });
    assertWhole(again);
    await again.close();
  });
}

test("LmdbBackend: its directory was moved → keeps the open file instead of starting an empty one", async (t) => {
  const { directory, write, assertWhole } = await setUp(t);
  renameSync(directory, `${directory}-moved`);
  await write();
  await write();
  assertWhole();
  renameSync(`${directory}-moved`, directory);
});
