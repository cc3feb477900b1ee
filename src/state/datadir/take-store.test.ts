/** Native-format snapshots: the receiver gets the same rows, except the sender's local ones. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { readdir, readFile, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { MANUAL_NOSPACE_KEY } from "#alarm";
import { type Backend, openLmdbBackend } from "#backend";
import { MemoryBackend } from "#fakes/memory-backend";
import { openStore } from "#mvcc";
import { SnapshotRefused } from "./errors.ts";
import { disk, fill, pair, revisionKey, rowsOf } from "../../../test/support/fixtures/datadir.ts";
import { importedPoint, commitImport } from "./import-store.ts";
import { FOOTER_BYTES, openNativeSnapshot } from "./native-snapshot.ts";
import { takeStore, type TakeStoreOptions } from "./take-store.ts";

const POINT = { index: 500, term: 7 };
const ROWS = 3000;
const yieldToLoop = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const openLmdb = (directory: string): Promise<Backend> => openLmdbBackend({ directory });

interface Stage {
  readonly source: Backend;
  readonly directory: string;
  readonly snapshotPath: string;
  readonly incoming: string;
}

/** Builds the sender's store by importing a snapshot. By default it has a saved key index. */
async function stageOf(t: TestContext, hasCheckpoint = true): Promise<Stage> {
  const root = mkdtempSync(join(tmpdir(), "holdfast-take-"));
  const directory = join(root, "store");
  const source = await openLmdb(directory);
  t.after(async () => {
    await source.close();
    rmSync(root, { recursive: true, force: true });
  });
  fill(source, ROWS, POINT);
  await commitImport(source, POINT);
  if (hasCheckpoint) {
    const checkpoint = { disk, directory };
    const store = await openStore(source, { yieldToLoop, checkpoint });
    assert.equal(await store.checkpoint(), true);
  }
  return {
    source,
    directory,
    snapshotPath: join(root, "snapshot"),
    incoming: join(root, "store.incoming"),
  };
}

async function snapshotOf({ source, directory }: Stage, offset = 0): Promise<Buffer> {
  const opened = await openNativeSnapshot({ backend: source, disk, directory });
  assert.ok(opened !== undefined);
  const { snapshot, applied } = opened;
  assert.deepEqual(applied, source.applied);
  assert.equal(snapshot.format, "store");
  const chunks: Buffer[] = [];
  for await (const chunk of snapshot.read(offset)) chunks.push(Buffer.from(chunk));
  snapshot.close();
  const bytes = Buffer.concat(chunks);
  assert.equal(bytes.length, snapshot.sizeBytes - offset);
  return bytes;
}

function optionsOf({ snapshotPath, incoming: directory }: Stage, point = POINT): TakeStoreOptions {
  const checks = { digest: undefined, areRecordsChecked: false };
  return { disk, snapshotPath, directory, openBackend: openLmdb, point, yieldToLoop, ...checks };
}

test("takeStore: builds a store with the sender's rows, except those of its member-specific table `local` (PE-04, SN-02)", async (t) => {
  const stage = await stageOf(t);
  await writeFile(stage.snapshotPath, await snapshotOf(stage));
  assert.deepEqual(await takeStore(optionsOf(stage)), POINT);
  assert.equal(await disk.exists(stage.snapshotPath), false);
  const backend = await openLmdb(stage.incoming);
  assert.deepEqual(rowsOf(backend), rowsOf(stage.source));
  assert.deepEqual(importedPoint(backend), POINT);
  assert.equal(backend.get("local", Buffer.from("own")), undefined);
  assert.deepEqual(backend.applied, POINT);
  await backend.close();
});

test("takeStore: keeps the sender's record of the NOSPACE alarms that an operator raised", async (t) => {
  const stage = await stageOf(t, false);
  stage.source.put("local", MANUAL_NOSPACE_KEY, Buffer.from("7"));
  await commitImport(stage.source, POINT);
  await writeFile(stage.snapshotPath, await snapshotOf(stage));
  await takeStore(optionsOf(stage));
  const backend = await openLmdb(stage.incoming);
  assert.equal(backend.get("local", MANUAL_NOSPACE_KEY)?.toString(), "7");
  await backend.close();
});

test("takeStore: with the sender's key index, the store opens without reading records (DB-04)", async (t) => {
  for (const hasCheckpoint of [true, false]) {
    const stage = await stageOf(t, hasCheckpoint);
    await writeFile(stage.snapshotPath, await snapshotOf(stage));
    await takeStore(optionsOf(stage));
    const backend = await openLmdb(stage.incoming);
    const lines: Record<string, unknown>[] = [];
    const logger = {
      debug: () => {},
      info: (_message: string, fields?: Record<string, unknown>) => void lines.push(fields ?? {}),
      warn: () => {},
      error: () => {},
      isEnabled: () => true,
      child: () => logger,
    };
    const checkpoint = { disk, directory: stage.incoming };
    const store = await openStore(backend, { yieldToLoop, checkpoint, logger });
    assert.equal(lines[0]?.["records-read"], hasCheckpoint ? 0 : ROWS);
    assert.equal(lines[0]?.["keys"], ROWS);
    assert.equal(store.currentRevision, ROWS + 1);
    await backend.close();
  }
});

test("openNativeSnapshot: writes made while it is read are not included", async (t) => {
  const stage = await stageOf(t);
  const { source, directory } = stage;
  let at = ROWS;
  for (; at < 2 * ROWS; at += 1) {
    source.put("key", revisionKey(at + 2), pair(`large ${at}`, at + 2, "x".repeat(900)));
  }
  await source.commit();
  const before = rowsOf(source);
  const opened = await openNativeSnapshot({ backend: source, disk, directory });
  assert.ok(opened !== undefined);
  const chunks: Buffer[] = [];
  for await (const chunk of opened.snapshot.read(0)) {
    chunks.push(Buffer.from(chunk));
    // Use several transactions, so that pages freed in one would be reused in the next.
    for (let batch = 0; batch < 4; batch += 1) {
      for (let count = 0; count < 200; count += 1, at += 1) {
        source.put("key", revisionKey(at + 2), pair(`later ${at}`, at + 2, "y".repeat(900)));
        source.delete("key", revisionKey(2 + ((at * 7) % (2 * ROWS))));
      }
      source.setApplied({ index: POINT.index + at, term: 7 });
      await source.commit();
    }
  }
  opened.snapshot.close();
  assert.ok(chunks.length > 5, `${chunks.length} chunks`);
  await writeFile(stage.snapshotPath, Buffer.concat(chunks));
  await takeStore(optionsOf(stage));
  const backend = await openLmdb(stage.incoming);
  assert.deepEqual(rowsOf(backend), before);
  await backend.close();
});

test("openNativeSnapshot: reading from an offset returns the rest of the same file", async (t) => {
  const stage = await stageOf(t);
  const whole = await snapshotOf(stage);
  const ends = [1, 4096, 5000, 8192, whole.length - FOOTER_BYTES, whole.length - 5, whole.length];
  for (const offset of ends) {
    assert.ok((await snapshotOf(stage, offset)).equals(whole.subarray(offset)), `${offset}`);
  }
});

test("takeStore: refuses a wrong applied point, a truncated file and a file that is no store", async (t) => {
  const stage = await stageOf(t);
  const whole = await snapshotOf(stage);
  const storeBytes = Number(whole.readBigUInt64LE(whole.length - FOOTER_BYTES + 8));
  const cases: { bytes: Buffer; point?: typeof POINT; wanted: RegExp }[] = [
    { bytes: whole, point: { index: 501, term: 7 }, wanted: /holds index 500 of term 7, but its/ },
    { bytes: whole.subarray(0, -1), wanted: /not a Holdfast store file/ },
    { bytes: whole.subarray(4096), wanted: /not a Holdfast store file/ },
    { bytes: Buffer.alloc(0), wanted: /not a Holdfast store file/ },
    {
      bytes: Buffer.concat([Buffer.alloc(storeBytes), whole.subarray(storeBytes)]),
      wanted: /no LMDB meta page/,
    },
  ];
  for (const { bytes, point, wanted } of cases) {
    await writeFile(stage.snapshotPath, bytes);
    await assert.rejects(takeStore(optionsOf(stage, point)), (error: Error) => {
      assert.ok(error instanceof SnapshotRefused, String(error));
      assert.match(error.message, wanted);
      return true;
    });
  }
});

test("takeStore: the row that marks the sender's own import as finished does not make an interrupted install look finished", async (t) => {
  const stage = await stageOf(t);
  stage.source.setApplied({ index: 600, term: 7 });
  await stage.source.commit();
  await writeFile(stage.snapshotPath, await snapshotOf(stage));
  const failing = optionsOf(stage, { index: 600, term: 7 });
  await assert.rejects(
    takeStore({ ...failing, yieldToLoop: () => Promise.reject(new Error("cut")) }),
  );
  const backend = await openLmdb(stage.incoming);
  assert.deepEqual(backend.applied, { index: 600, term: 7 });
  assert.equal(importedPoint(backend), undefined);
  await backend.close();
});

test("takeStore: refuses an invalid row", async (t) => {
  const stage = await stageOf(t);
  stage.source.put("members", Buffer.from("8"), Buffer.from("{"));
  await stage.source.commit();
  await writeFile(stage.snapshotPath, await snapshotOf(stage));
  await assert.rejects(takeStore(optionsOf(stage)), /bucket members.*invalid member record/);
});

test("takeStore: with a corrupt key index, the store opens by reading all records", async (t) => {
  const stage = await stageOf(t);
  const bytes = await snapshotOf(stage);
  const at = bytes.length - FOOTER_BYTES - 100;
  bytes[at] = (bytes[at] as number) ^ 1;
  await writeFile(stage.snapshotPath, bytes);
  await takeStore(optionsOf(stage));
  const names = await readdir(stage.incoming);
  assert.ok(names.includes("index-1.ckpt"), names.join());
  assert.ok((await readFile(join(stage.incoming, "index-1.ckpt"))).length > 1000);
  const backend = await openLmdb(stage.incoming);
  const checkpoint = { disk, directory: stage.incoming };
  const store = await openStore(backend, { yieldToLoop, checkpoint });
  assert.equal(store.currentRevision, ROWS + 1);
  assert.deepEqual(
    (await readdir(stage.incoming)).filter((name) => name.endsWith(".ckpt")),
    [],
  );
  await backend.close();
});

test("openNativeSnapshot: returns undefined for a backend without a file", async () => {
  const backend = new MemoryBackend();
  assert.equal(await openNativeSnapshot({ backend, disk, directory: "/none" }), undefined);
});

test("takeStore: the received file shrinks while it is copied → an error that names it", async (t) => {
  const stage = await stageOf(t);
  await writeFile(stage.snapshotPath, await snapshotOf(stage));
  const open: typeof disk.open = async (path, mode) => {
    if (mode === "create") await truncate(stage.snapshotPath, 1);
    return disk.open(path, mode);
  };
  const shrinking = Object.assign(Object.create(disk) as typeof disk, { open });
  await assert.rejects(
    takeStore({ ...optionsOf(stage), disk: shrinking }),
    /snapshot was truncated/,
  );
});
