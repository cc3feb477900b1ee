import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { SimulatedDisk } from "#fakes";
import {
  DIRECTORY,
  METADATA,
  entry,
  clock,
  entries,
  newLog,
  readAll,
  reopen,
  state,
  written,
} from "../../../test/support/fixtures/wal.ts";
import { createWal, resumeWal } from "./open.ts";
import { walExists } from "./segment.ts";
import { readWal } from "./reader.ts";

test("resumeWal: saves a torn segment as .broken, cuts the tail and accepts appends (WL-06)", async () => {
  const { disk, wal } = await newLog({ segmentBytes: 8192 });
  await wal.append(entries(1, 9), state(5));
  await wal.close();
  const { path, bytes } = await written(disk);
  const torn = Buffer.concat([bytes.subarray(0, bytes.length - 30), Buffer.alloc(3000)]);
  disk.place(path, torn);
  const { wal: again, entries: found, reader } = await reopen(disk, { segmentBytes: 8192 });
  assert.deepEqual(found, entries(1, 9));
  assert.equal(reader.tail?.torn?.offset, reader.tail?.offset);
  assert.ok((await disk.readFile(`${path}.broken`)).equals(torn));
  await again.append(entries(9, 11), state(8));
  await again.close();
  const { entries: all, reader: clean } = await readAll(disk);
  assert.deepEqual(all, entries(1, 11));
  assert.equal(clean.tail?.torn, undefined);
});

/**
 * Regression: a full disk stopped the member in mid-write. The operator freed space, but each start
 * filled it again with a full copy of the segment, which is mostly zeros.
 */
test("resumeWal: skips the .broken copy if the disk is full, and accepts appends (WL-06)", async () => {
  const { disk, wal } = await newLog({ segmentBytes: 8192 });
  await wal.append(entries(1, 9), state(5));
  await wal.close();
  const { path, bytes } = await written(disk);
  disk.place(path, bytes.subarray(0, bytes.length - 30));
  disk.failNext("write", "ENOSPC");
  const { wal: again, entries: found } = await reopen(disk, {
    segmentBytes: 8192,
    preallocateBytes: 0,
  });
  assert.deepEqual(found, entries(1, 9));
  assert.equal(await disk.exists(`${path}.broken`), false);
  await again.append(entries(9, 11), state(8));
  await again.close();
  assert.deepEqual((await readAll(disk)).entries, entries(1, 11));
});

test("resumeWal: zeroes what a crash left after the tail", async () => {
  const { disk, wal } = await newLog({ segmentBytes: 8192 });
  await wal.append(entries(1, 3), state(1));
  await wal.close();
  const { path, bytes } = await written(disk);
  // The next batch reached the disk except for its first sector.
  const behind = Buffer.alloc(8192);
  bytes.copy(behind);
  behind.fill(0xab, 1024, 3000);
  disk.place(path, behind);
  const { wal: again } = await reopen(disk, { segmentBytes: 8192, preallocateBytes: 0 });
  const wiped = await disk.readFile(path);
  assert.ok(wiped.subarray(bytes.length).every((byte) => byte === 0));
  assert.equal(wiped.length, 8192);
  await again.close();
});

test("resumeWal: removes unused preallocated segments (WL-01)", async () => {
  const { disk, wal } = await newLog();
  await wal.close();
  disk.place(`${DIRECTORY}/0.tmp`, Buffer.alloc(10));
  disk.place(`${DIRECTORY}/1.tmp`, Buffer.alloc(10));
  const { wal: again } = await reopen(disk, { segmentBytes: 100_000_000 });
  assert.deepEqual(await disk.list(DIRECTORY), ["0000000000000000-0000000000000000.wal"]);
  await again.close();
});

test("createWal: the initial records survive an immediate crash (WL-05)", async () => {
  for (let seed = 0; seed < 20; seed += 1) {
    const { disk } = await newLog({ segmentBytes: 8192, preallocateBytes: 0 });
    disk.crash(new Prng(seed));
    const { reader, entries: found } = await readAll(disk);
    assert.deepEqual(found, []);
    assert.deepEqual(reader.metadata, METADATA);
  }
});

test("createWal: a crash leaves either a WAL with all bootstrap entries or no WAL", async () => {
  const bootstrap = { entries: [entry(1)], hardState: state(1) };
  let calls = 0;
  for (let crashAt = 1, isDone = false; !isDone; crashAt += 1) {
    let isArmed = false;
    calls = 0;
    const disk = new SimulatedDisk({
      delay: async () => {
        if (isArmed) calls += 1;
        if (isArmed && calls === crashAt) disk.crash(new Prng(crashAt));
        await Promise.resolve();
      },
    });
    await disk.makeDirectory("/member");
    await disk.syncDirectory("/");
    isArmed = true;
    try {
      const options = { clock, segmentBytes: 8192, preallocateBytes: 0, bootstrap };
      const wal = await createWal(disk.session(), DIRECTORY, METADATA, options);
      assert.equal(wal.lastIndex, 1);
      isDone = true;
    } catch (error) {
      assert.equal((error as Error).name, "DiskCrashed");
    }
    isArmed = false;
    disk.crash(new Prng(crashAt));
    if (!isDone && !(await walExists(disk, DIRECTORY))) continue;
    const { reader, entries: found } = await readAll(disk);
    assert.deepEqual(found, bootstrap.entries);
    assert.deepEqual(reader.hardState, bootstrap.hardState);
  }
  assert.ok(calls > 5);
});

test("resumeWal: stale records after the WAL's end are zeroed durably, so a crash cannot revive them", async () => {
  for (let seed = 0; seed < 20; seed += 1) {
    const { disk, wal } = await newLog({ segmentBytes: 8192, preallocateBytes: 0 });
    await wal.append(entries(1, 3), state(1));
    await wal.close();
    const { path, bytes } = await written(disk);
    // Plant a record after the WAL's end, as if a crash had lost the sector before it.
    const behind = Buffer.alloc(8192);
    bytes.copy(behind);
    bytes.copy(behind, 1024, 64, 200);
    disk.place(path, behind);
    const { wal: again, reader } = await reopen(disk, { segmentBytes: 8192, preallocateBytes: 0 });
    // Append a record that ends exactly at the stale one, which would be read next if it survived.
    const gapBytes = 1024 - (reader.tail?.offset ?? 0);
    await again.append([entry(3, Buffer.alloc(gapBytes - 30, 1))]);
    const { bytes: full } = await written(disk);
    assert.equal(full.length, 1024);
    disk.crash(new Prng(seed));
    assert.equal((await readAll(disk)).entries.length, 3);
  }
});

// Regression (seed 41): a process was killed between renaming a segment and syncing the directory.
// The next process appended to the segment, and a power loss then undid the rename.
test("resumeWal: syncs the directory before anything is appended (WL-05)", async () => {
  for (let seed = 0; seed < 20; seed += 1) {
    const { disk, wal } = await newLog({ segmentBytes: 8192, preallocateBytes: 0 });
    await wal.append(entries(1, 3), state(1));
    await wal.close();
    const { path } = await written(disk);
    await disk.rename(path, `${DIRECTORY}/0.tmp`);
    await disk.syncDirectory(DIRECTORY);
    await disk.rename(`${DIRECTORY}/0.tmp`, path);
    const { wal: again } = await reopen(disk, { segmentBytes: 8192, preallocateBytes: 0 });
    await again.append(entries(3, 5), state(2));
    disk.crash(new Prng(seed));
    assert.deepEqual((await readAll(disk)).entries, entries(1, 5));
  }
});

test("resumeWal: a killed process left records unsynced → they are durable before they are used", async () => {
  for (let seed = 0; seed < 20; seed += 1) {
    const { disk, wal } = await newLog({ segmentBytes: 8192, preallocateBytes: 0 });
    await wal.append(entries(1, 9), state(5));
    await wal.close();
    const { path, bytes } = await written(disk);
    disk.place(path, Buffer.alloc(8192));
    await (await disk.open(path, "write")).write(bytes, 0);
    await reopen(disk, { segmentBytes: 8192, preallocateBytes: 0 });
    disk.crash(new Prng(seed));
    assert.deepEqual((await readAll(disk)).entries, entries(1, 9));
  }
});

test("resumeWal: rejects a reader that has not reached the end", async () => {
  const { disk, wal } = await newLog();
  await wal.close();
  const reader = await readWal(disk, DIRECTORY, { index: 0, term: 0 });
  await assert.rejects(resumeWal(reader, { clock }), /must be read to its end/);
});

test("resumeWal: after a leader's snapshot, with its entries torn or not → later segments follow the snapshot", async () => {
  const snapshot = { index: 40, term: 2 };
  for (let seed = 1; seed <= 40; seed += 1) {
    const { disk, wal } = await newLog();
    await wal.append(entries(1, 4), state(3));
    await wal.installSnapshot(snapshot, state(40, 2));
    const large = [41, 42, 43].map((index) => entry(index, Buffer.alloc(700, index), 2));
    disk.interruptNext(0, () => disk.crash(new Prng(seed)));
    await assert.rejects(wal.append(large, state(41, 2)));
    const { reader } = await readAll(disk, snapshot);
    const resumed = await resumeWal(reader, { clock });
    assert.ok(reader.lastIndex >= snapshot.index);
    const next = await resumed.cut();
    assert.equal(next, reader.lastIndex + 1);
    await resumed.append(entries(next, next + 1, 2));
    await resumed.close();
    assert.equal((await readAll(disk, snapshot)).entries.at(-1)?.index, next);
  }
});

test("readWal: a snapshot replaced a longer log of an earlier term → none of that log comes back", async () => {
  const { disk, wal } = await newLog();
  await wal.append(entries(1, 10), state(2));
  const snapshot = { index: 5, term: 2 };
  await wal.installSnapshot(snapshot, state(5, 2));
  await wal.close();
  const { reader, entries: found } = await readAll(disk, snapshot);
  assert.deepEqual([found, reader.lastIndex, reader.lastTerm], [[], 5, 2]);
});
