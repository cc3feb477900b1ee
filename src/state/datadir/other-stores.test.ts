import assert from "node:assert/strict";
import {
  copyFileSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { type Backend, openLmdbBackend, storeFileOf, type Table } from "#backend";
import { closing } from "#base";
import { hostDisk } from "#host";
import { pathsOf } from "./layout.ts";
import { pruneOtherStores } from "./other-stores.ts";

const revision = (number: number): Buffer =>
  Buffer.from(`${"\0".repeat(7)}${String.fromCharCode(number)}_${"\0".repeat(8)}`, "latin1");
const put =
  (table: Table, key: Buffer | string, value = "v") =>
  (store: Backend) =>
    void store.put(table, Buffer.from(key), Buffer.from(value));

/** Copies a store to `name`, changes the store or the copy, and returns whether the copy stays. */
async function isKept(
  t: TestContext,
  change: (store: Backend, copy: string, file: string) => void,
  { name = "db.replaced", index = 5, disk = hostDisk } = {},
): Promise<boolean> {
  const root = mkdtempSync(join(tmpdir(), "holdfast-other-stores-"));
  t.after(() => rmSync(root, { recursive: true }));
  const paths = pathsOf(root);
  for (const directory of [paths.store, paths.snapshots]) mkdirSync(directory, { recursive: true });
  const [file, copy] = [storeFileOf(paths.store, 1), join(paths.snapshots, name)];
  return await closing(openLmdbBackend({ directory: paths.store }), async (store) => {
    put("key", revision(2))(store);
    put("authUsers", "ann")(store);
    store.setApplied({ index: 5, term: 1 });
    await store.commit();
    copyFileSync(file, copy);
    change(store, copy, file);
    store.setApplied({ index, term: 1 });
    await store.commit();
    const before = readFileSync(copy);
    const [found] = await pruneOtherStores(disk, root, store, () => Promise.resolve());
    const stays = found?.keptBecause !== undefined;
    assert.deepEqual(readdirSync(paths.snapshots), stays ? [name] : []);
    if (stays) assert.ok(readFileSync(copy).equals(before));
    return stays;
  });
}

test("pruneOtherStores: a copy of the store as it is now, or a link to it → deleted", async (t) => {
  assert.ok(!(await isKept(t, () => undefined, { name: "db.replaced+" })));
  const link = (_: Backend, copy: string, file: string): void => {
    rmSync(copy);
    linkSync(file, copy);
  };
  assert.ok(!(await isKept(t, link, { name: "db.left-by-etcd" })));
});

test("pruneOtherStores: the file has anything else, or cannot be read → kept as it is", async (t) => {
  assert.ok(await isKept(t, (store) => store.delete("key", revision(2))), "lost history");
  assert.ok(await isKept(t, put("key", revision(2), "other")), "another write");
  assert.ok(await isKept(t, put("meta", "scheduledCompactRev")), "a compaction");
  assert.ok(await isKept(t, put("authUsers", "ann", "other")), "another password");
  assert.ok(
    await isKept(t, (_, copy) => truncateSync(copy, readFileSync(copy).length / 2)),
    "torn",
  );
});

test("pruneOtherStores: a backup of an earlier state → kept, although the store has its rows", async (t) => {
  assert.ok(await isKept(t, put("key", revision(3), "a deletion"), { index: 6 }));
});

test("pruneOtherStores: the copy cannot be deleted → kept, without an error", async (t) => {
  const remove = (path: string): Promise<void> =>
    path.endsWith("-lock") ? hostDisk.remove(path) : Promise.reject(new Error("EPERM"));
  assert.ok(await isKept(t, () => undefined, { disk: { ...hostDisk, remove } }));
});
