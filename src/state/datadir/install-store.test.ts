/** A power loss at any step of a snapshot install leaves an intact store that matches the WAL. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { Prng } from "#base";
import { systemClock as clock, systemTimers } from "#host";
import type { Disk } from "#io";
import { SimulatedDisk } from "#fakes";
import { permitWithoutData } from "#lineage";
import type { SnapshotFormat } from "#peer-api";
import { createWal, readSnapshots, readWal, resumeWal } from "#wal";
import { emptyConfState, EntryType } from "#wire";
import { openDataDirectory } from "./data-directory.ts";
import {
  fill,
  bboltSnapshotBytes,
  openDiskBackend,
  rowsOf,
  nativeSnapshotBytes,
} from "../../../test/support/fixtures/datadir.ts";
import { importStore } from "./import-store.ts";
import { finishInstall, installStore } from "./install-store.ts";
import { pathsOf } from "./layout.ts";
import { takeStore } from "./take-store.ts";

const ROOT = "/data";
const PATHS = pathsOf(ROOT);
const OLD = { index: 4, term: 1 };
const NEW = { index: 90, term: 3 };
const SNAPSHOT = "/snapshot.db";
const SEEDS = Number(process.env["FUZZ_RUNS"] ?? 2_000) / 1_000;

async function content(count: number, applied: typeof OLD): Promise<string[]> {
  const backend = new MemoryBackend();
  fill(backend, count, applied);
  await backend.commit();
  return rowsOf(backend);
}

async function snapshot(format: SnapshotFormat = "bbolt"): Promise<Buffer> {
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/other");
  const backend = await openDiskBackend(disk, "/other");
  fill(backend, 40, NEW);
  return format === "bbolt" ? bboltSnapshotBytes(backend) : nativeSnapshotBytes(backend, disk);
}

/** Creates a member with a store at OLD and a WAL that is one entry ahead. */
async function prepare(disk: Disk): Promise<void> {
  const paths = await openDataDirectory(disk, ROOT);
  const backend = await openDiskBackend(disk, paths.store);
  fill(backend, 5, OLD);
  await backend.close();
  const entries = [1, 2, 3, 4, 5].map((index) => ({
    type: EntryType.NORMAL,
    term: 1,
    index,
    data: Buffer.from("entry"),
  }));
  const hardState = { term: 1, vote: 1n, commit: 5 };
  const metadata = { nodeId: 1n, clusterId: 2n };
  const options = { clock, segmentBytes: 8192, preallocateBytes: 0 };
  const wal = await createWal(disk, paths.wal, metadata, {
    ...options,
    bootstrap: { entries, hardState },
  });
  await wal.close();
}

/** Installs a received snapshot the way a member does. */
async function install(disk: Disk, format: SnapshotFormat): Promise<void> {
  const openBackend = (directory: string) => openDiskBackend(disk, directory);
  const { incoming: directory } = PATHS;
  const timers = systemTimers;
  const options = { disk, snapshotPath: SNAPSHOT, directory, openBackend, point: NEW };
  if (format === "bbolt") await importStore({ ...options, timers });
  else {
    const yieldToLoop = () => Promise.resolve();
    await takeStore({ ...options, yieldToLoop, digest: undefined, areRecordsChecked: false });
  }
  const reader = await readWal(disk, PATHS.wal, OLD);
  await reader.drain();
  const wal = await resumeWal(reader, { clock, segmentBytes: 8192, preallocateBytes: 0 });
  const confState = { ...emptyConfState(), voters: [1n] };
  await wal.installSnapshot({ ...NEW, confState }, { term: 3, vote: 0n, commit: NEW.index });
  await wal.close();
  await installStore({ disk, paths: PATHS }, { permit: permitWithoutData() });
}

async function start(disk: Disk): Promise<"installed" | "unchanged"> {
  await openDataDirectory(disk, ROOT);
  return finishInstall({
    disk,
    paths: PATHS,
    openBackend: (directory) => openDiskBackend(disk, directory),
  });
}

async function operationsOf(run: (disk: Disk) => Promise<unknown>, bytes: Buffer): Promise<number> {
  let count = 0;
  const disk = new SimulatedDisk({ delay: async () => void (count += 1) });
  disk.place(SNAPSHOT, bytes);
  await prepare(disk);
  const before = count;
  await run(disk);
  return count - before;
}

for (const format of ["bbolt", "store"] as const) {
  test(`installStore: with a ${format} snapshot, power loss at any step and at restart leaves the store that matches the WAL (SN-02, WL-09)`, () =>
    cutAnywhere(format));
}

async function cutAnywhere(format: SnapshotFormat): Promise<void> {
  const bytes = await snapshot(format);
  const stores = { old: await content(5, OLD), new: await content(40, NEW) };
  const steps = await operationsOf((disk) => install(disk, format), bytes);
  assert.ok(steps > 30, `${steps} steps`);
  const seen = { old: 0, new: 0 };
  for (let seed = 0; seed < SEEDS; seed += 1) {
    for (let step = 1; step <= steps + 1; step += 1) {
      const prng = new Prng(seed * 10_000 + step);
      const disk = await crashedIn({ step, format }, prng, bytes);
      // Power may fail again during the restart.
      let left = 1 + prng.below(12);
      const cut: SimulatedDisk = disk.inner;
      disk.onDelay = () => {
        left -= 1;
        if (left === 0) cut.crash(prng);
      };
      await start(cut.session()).catch(() => undefined);
      disk.onDelay = () => {};
      await start(cut);
      const backend = await openDiskBackend(cut, PATHS.store);
      const isNew = backend.applied.index === NEW.index;
      assert.deepEqual(rowsOf(backend), isNew ? stores.new : stores.old, `step ${step}`);
      const records = await readSnapshots(cut, PATHS.wal);
      const isRecorded = records.some(({ index }) => index === NEW.index);
      assert.equal(isNew, isRecorded, `step ${step}: the store and the log agree`);
      const names = await cut.list(`${ROOT}/member`);
      assert.deepEqual(
        names.filter((name) => name.startsWith("store")),
        ["store"],
        `step ${step}`,
      );
      seen[isNew ? "new" : "old"] += 1;
    }
  }
  assert.ok(seen.old > 10 && seen.new > 2, JSON.stringify(seen));
}

async function crashedIn(
  { step, format }: { step: number; format: SnapshotFormat },
  prng: Prng,
  bytes: Buffer,
): Promise<{ inner: SimulatedDisk; onDelay: () => void }> {
  const inner = new SimulatedDisk({ delay: async (): Promise<void> => hook.onDelay() });
  const hook = { onDelay: () => {}, inner };
  hook.inner.place(SNAPSHOT, bytes);
  await prepare(hook.inner);
  let count = 0;
  hook.onDelay = () => {
    count += 1;
    if (count === step) hook.inner.crash(prng);
  };
  await install(hook.inner.session(), format).catch(() => undefined);
  hook.onDelay = () => {};
  return hook;
}

test("finishInstall: removes a store built from a snapshot if it is unfinished or the WAL has no record of the snapshot", async () => {
  const disk = new SimulatedDisk();
  disk.place(SNAPSHOT, await snapshot());
  await prepare(disk);
  const openBackend = (directory: string) => openDiskBackend(disk, directory);
  const options = { disk, timers: systemTimers, snapshotPath: SNAPSHOT, openBackend };
  await importStore({ ...options, directory: PATHS.incoming });
  assert.equal(await start(disk), "unchanged");
  assert.equal(await disk.exists(PATHS.incoming), false);
  await disk.makeDirectory(PATHS.incoming);
  const half = await openBackend(PATHS.incoming);
  fill(half, 3, { index: 0, term: 0 });
  await half.close();
  assert.equal(await start(disk), "unchanged");
  assert.equal(await disk.exists(PATHS.incoming), false);
});

/**
 * Regression: the process died between the WAL's snapshot record and the swap, and restarted on a
 * full disk. The new store was mistaken for an incomplete one and removed, leaving only the WAL.
 */
test("finishInstall: removes nothing if ENOSPC prevents opening the store, and finishes at the next start", async () => {
  const bytes = await snapshot();
  const renames: string[] = [];
  const disk = new SimulatedDisk();
  disk.place(SNAPSHOT, bytes);
  await prepare(disk);
  const session = disk.session();
  const rename = session.rename.bind(session);
  session.rename = async (source, target) => {
    renames.push(source);
    if (source === PATHS.store) throw new Error("killed");
    await rename(source, target);
  };
  await assert.rejects(install(session, "bbolt"), /killed/);
  assert.ok(renames.includes(PATHS.store));
  const full = Object.assign(new Error("ENOSPC: no space left on device"), { code: "ENOSPC" });
  const openBackend = () => Promise.reject(full);
  await assert.rejects(finishInstall({ disk, paths: PATHS, openBackend }), full);
  assert.equal(await start(disk), "installed");
});

/**
 * Regression: an incomplete store filled the disk, and had to be removed by hand before a start.
 */
test("finishInstall: recognizes and removes an incomplete store on a full disk", async () => {
  const disk = new SimulatedDisk();
  await prepare(disk);
  await disk.makeDirectory(PATHS.incoming);
  const openReadOnly = (directory: string) => openDiskBackend(disk, directory);
  const half = await openReadOnly(PATHS.incoming);
  fill(half, 3, { index: 0, term: 0 });
  await half.close();
  const full = Object.assign(new Error("ENOSPC: no space left on device"), { code: "ENOSPC" });
  const openBackend = () => Promise.reject(full);
  const options = { disk, paths: PATHS, openBackend, openReadOnly };
  assert.equal(await finishInstall(options), "unchanged");
  assert.equal(await disk.exists(PATHS.incoming), false);
});
