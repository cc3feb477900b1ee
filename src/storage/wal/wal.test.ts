import assert from "node:assert/strict";
import { test } from "node:test";
import type { OpenFile } from "#io";
import { SimulatedDisk } from "#fakes";
import { createWal } from "./open.ts";
import {
  clock,
  DIRECTORY,
  entries,
  entry,
  METADATA,
  newLog,
  readAll,
  reopen,
  state,
} from "../../../test/support/fixtures/wal.ts";

const SEGMENT_BYTES = 8192;

/** Appends until the log has `count` segments, and returns the next free index. */
async function fill(
  wal: Awaited<ReturnType<typeof newLog>>["wal"],
  count: number,
): Promise<number> {
  let index = wal.lastIndex + 1;
  for (; wal.segments.length < count; index += 1) {
    await wal.append([entry(index, Buffer.alloc(500, index))], state(index - 1));
  }
  return index;
}

test("Wal.append: entries, hard state and metadata are read back (WL-03, WL-05)", async () => {
  const { disk, wal } = await newLog();
  await wal.append(entries(1, 4), state(0));
  await wal.append(entries(4, 6), state(3));
  assert.equal(wal.lastIndex, 5);
  await wal.close();
  const { reader, entries: found } = await readAll(disk);
  assert.deepEqual(found, entries(1, 6));
  assert.deepEqual(reader.metadata, METADATA);
  assert.deepEqual(reader.hardState, state(3));
  assert.equal(reader.lastIndex, 5);
  assert.equal(reader.lastTerm, 1);
});

test("Wal.append: calls made during a write share the next write (WL-07)", async () => {
  const { disk, wal } = await newLog({ preallocateBytes: 0 });
  const before = disk.counts.get("writeDurable") ?? 0;
  const promises = [];
  for (let index = 1; index <= 100; index += 1) promises.push(wal.append([entry(index)]));
  await Promise.all(promises);
  assert.equal((disk.counts.get("writeDurable") ?? 0) - before, 2);
  assert.equal(wal.metrics.fsyncSeconds.count, 2);
  assert.ok(wal.metrics.writeBytes.value > 100 * 24);
  await wal.close();
  assert.equal((await readAll(disk)).entries.length, 100);
});

test("Wal.append: an existing index replaces that entry and all later ones (WL-08)", async () => {
  const { disk, wal } = await newLog();
  await wal.append(entries(1, 8), state(3));
  await wal.append(entries(5, 7, 2), state(3, 2));
  await wal.close();
  const { reader, entries: found } = await readAll(disk);
  assert.deepEqual(found, [...entries(1, 5), ...entries(5, 7, 2)]);
  assert.equal(reader.lastIndex, 6);
  assert.equal(reader.lastTerm, 2);
});

test("Wal.setCommit: writes nothing until the next batch or close (WL-07, WL-11)", async () => {
  const { disk, wal } = await newLog();
  await wal.append(entries(1, 3), state(0));
  const before = disk.counts.get("writeDurable");
  wal.setCommit(state(1));
  wal.setCommit(state(2));
  assert.equal(disk.counts.get("writeDurable"), before);
  assert.deepEqual((await readAll(disk)).reader.hardState, state(0));
  await wal.append([entry(3)]);
  assert.deepEqual((await readAll(disk)).reader.hardState, state(2));
  wal.setCommit(state(3));
  await wal.close();
  assert.deepEqual((await readAll(disk)).reader.hardState, state(3));
});

test("Wal: a full segment is followed by a correctly named, CRC-chained one (WL-01, WL-04, WL-05)", async () => {
  const { disk, wal } = await newLog({ segmentBytes: SEGMENT_BYTES });
  const next = await fill(wal, 4);
  await wal.close();
  const names = await disk.list(DIRECTORY);
  assert.equal(names.length, 4);
  for (const [position, name] of names.entries()) {
    const { sequence, firstIndex } = wal.segments[position] as (typeof wal.segments)[number];
    assert.equal(sequence, position);
    const hex = (value: number): string => value.toString(16).padStart(16, "0");
    assert.equal(name, `${hex(position)}-${hex(firstIndex)}.wal`);
  }
  const { entries: found } = await readAll(disk);
  assert.deepEqual(
    found.map(({ index }) => index),
    Array.from({ length: next - 1 }, (_, at) => at + 1),
  );
  // A finished segment ends with its records. The active one is preallocated to full size.
  const sizes = await Promise.all(
    names.map(async (name) => (await disk.readFile(`${DIRECTORY}/${name}`)).length),
  );
  assert.ok(
    sizes.slice(0, -1).every((size) => size >= SEGMENT_BYTES && size < SEGMENT_BYTES + 600),
  );
  assert.equal(sizes.at(-1), SEGMENT_BYTES);
});

test("Wal: a new segment without entries holds the metadata and the vote (WL-05)", async () => {
  const { disk, wal } = await newLog({ segmentBytes: SEGMENT_BYTES });
  await wal.append([entry(1, Buffer.alloc(SEGMENT_BYTES))], state(0, 1));
  await wal.close();
  assert.equal(wal.segments.length, 2);
  const { reader, entries: found } = await readAll(disk, { index: 1, term: 1 });
  assert.deepEqual(found, []);
  assert.deepEqual(reader.metadata, METADATA);
  assert.equal(reader.hardState.vote, METADATA.nodeId);
  assert.equal(reader.lastIndex, 1);
});

test("Wal: appends during a segment switch are all kept, in order", async () => {
  const { disk, wal } = await newLog({ segmentBytes: SEGMENT_BYTES });
  const promises = [];
  for (let index = 1; index <= 200; index += 1) {
    promises.push(wal.append([entry(index, Buffer.alloc(300, index))], state(index - 1)));
    if (index % 7 === 0) await promises[index - 3];
  }
  await Promise.all(promises);
  await wal.close();
  assert.ok(wal.segments.length > 3);
  assert.equal((await readAll(disk)).entries.length, 200);
});

test("Wal.purge: removes the oldest segments that are no longer needed, and keeps `max-wals` files (WL-09, WL-10)", async () => {
  const { disk, wal } = await newLog({ segmentBytes: SEGMENT_BYTES });
  const next = await fill(wal, 6);
  assert.deepEqual(await wal.purge(2), [], "nothing is released yet");
  assert.throws(() => wal.release(next - 1), { name: "AssertionError" });
  const point = wal.segments[3]?.firstIndex ?? 0;
  await wal.saveSnapshot({ index: point, term: 1 });
  wal.release(point);
  assert.deepEqual(await wal.purge(0), [], "0 keeps all");
  assert.equal((await wal.purge(5)).length, 1);
  const removed = await wal.purge(1);
  assert.equal(removed.length, 2);
  assert.equal(wal.segments[0]?.sequence, 3, "the segment that holds the point stays");
  await wal.close();
  assert.equal((await disk.list(DIRECTORY)).length, 3);
  const { reader, entries: found } = await readAll(disk, { index: point, term: 1 });
  assert.equal(found[0]?.index, point + 1);
  assert.equal(found.at(-1)?.index, next - 1);
  assert.deepEqual(reader.snapshots.at(-1), { index: point, term: 1, confState: undefined });
  await assert.rejects(readAll(disk), {
    name: "WalCorrupt",
    wanted: "one that holds index 1, the first that the store has not applied",
  });
});

test("Wal.purge: a segment is removed only once the removal of the one before it is durable", async (t) => {
  const { disk, wal } = await newLog({ segmentBytes: SEGMENT_BYTES });
  const last = (await fill(wal, 4)) - 1;
  await wal.saveSnapshot({ index: last, term: 1 });
  const remove = disk.remove.bind(disk);
  const afterPowerLoss: number[] = [];
  t.mock.method(disk, "remove", async (path: string) => {
    const copy = new SimulatedDisk();
    copy.putBack(disk.image());
    afterPowerLoss.push(
      (await copy.list(DIRECTORY)).filter((name) => name.endsWith(".wal")).length,
    );
    await remove(path);
  });
  wal.release(last);
  await wal.purge(1);
  assert.deepEqual(afterPowerLoss, [4, 3, 2]);
});

test("Wal.saveSnapshot: the record is read back with its conf state (WL-03, WL-09)", async () => {
  const { disk, wal } = await newLog();
  await wal.append(entries(1, 4), state(3));
  const confState = {
    voters: [METADATA.nodeId],
    learners: [],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
  await wal.saveSnapshot({ index: 3, term: 1, confState });
  await wal.close();
  const { reader } = await readAll(disk, { index: 3, term: 1 });
  assert.deepEqual(reader.snapshots, [
    { index: 0, term: 0, confState: undefined },
    { index: 3, term: 1, confState },
  ]);
});

test("Wal: a failed write rejects its batch and all later calls, and is not retried", async () => {
  const { disk, wal } = await newLog({ preallocateBytes: 0 });
  await wal.append([entry(1)]);
  disk.failNext("writeDurable", "EIO");
  const failed = wal.append([entry(2)]);
  const waiting = wal.append([entry(3)]);
  await assert.rejects(failed, {
    name: "WalFailed",
    message: /^cannot write the write-ahead log in \/member\/wal: EIO: /,
  });
  await assert.rejects(waiting, { name: "WalFailed" });
  await assert.rejects(wal.append([entry(4)]), { name: "WalFailed" });
  await assert.rejects(wal.saveSnapshot({ index: 1, term: 1 }), { name: "WalFailed" });
  assert.equal(wal.failure?.name, "WalFailed");
  const writes = disk.counts.get("writeDurable");
  await wal.close();
  assert.equal(disk.counts.get("writeDurable"), writes);
  assert.deepEqual((await readAll(disk)).entries, entries(1, 2));
});

/** While `isHeld` is set, durable writes complete only when the test calls `end`. */
class HeldDisk extends SimulatedDisk {
  isHeld = false;
  readonly held: { readonly isZeros: boolean; readonly end: (error?: Error) => void }[] = [];

  override async open(path: string, mode: "read" | "write" | "create"): Promise<OpenFile> {
    const file = await super.open(path, mode);
    const write = file.writeDurable.bind(file);
    file.writeDurable = (bytes, offset) => {
      if (!this.isHeld) return write(bytes, offset);
      const isZeros = bytes.every((byte) => byte === 0);
      return new Promise((resolve, reject) => {
        const end = (error?: Error) => (error === undefined ? resolve() : reject(error));
        this.held.push({ isZeros, end });
      });
    };
    return file;
  }

  async end(isZeros: boolean, error?: Error): Promise<void> {
    const isMeant = (write: { readonly isZeros: boolean }) => write.isZeros === isZeros;
    while (!this.held.some(isMeant)) await turn();
    this.held.find(isMeant)?.end(error);
    await turn();
  }
}

const turn = () => new Promise<void>((resolve) => void setImmediate(resolve));

/**
 * Regression: Linux reports a writeback error once per open file. When the preallocation write got
 * the error, the record's own sync succeeded and the record was acknowledged.
 */
test("Wal: a record in flight is not acknowledged if preallocation fails meanwhile", async () => {
  const disk = new HeldDisk();
  const { wal } = await newLog({ segmentBytes: 8_000_000 }, disk);
  await wal.append([entry(1)]);
  disk.isHeld = true;
  const refused = assert.rejects(wal.append([entry(2)]), { name: "WalFailed" });
  await disk.end(true, Object.assign(new Error("EIO"), { code: "EIO" }));
  assert.equal(wal.failure?.name, "WalFailed");
  await disk.end(false);
  await refused;
});

test("Wal: an append rejects if its new segment cannot be created", async () => {
  for (const operation of ["rename", "open", "truncate", "sync"] as const) {
    const { disk, wal } = await newLog({ segmentBytes: SEGMENT_BYTES, preallocateBytes: 0 });
    await wal.append([entry(1, Buffer.alloc(7000))]);
    disk.failNext(operation, "ENOSPC");
    // Creating the next segment is retried when it is needed, so make the retry fail too.
    if (operation !== "rename") disk.failNext(operation, "ENOSPC");
    const outcome = async (): Promise<void> => {
      for (let index = 2; index < 40; index += 1) {
        await wal.append([entry(index, Buffer.alloc(1000))]);
      }
    };
    await assert.rejects(outcome(), { name: "WalFailed", message: /ENOSPC/ }, operation);
    await wal.close();
    const { entries: found } = await readAll(disk);
    assert.ok(found.length >= 2);
  }
});

/**
 * Regression: preallocating the next segment failed on a full disk. Hours later, with space free
 * again, the segment was needed and the member exited with "no space left on device".
 */
test("Wal: a segment preallocation that hit ENOSPC is retried when the segment is needed", async () => {
  for (const operation of ["open", "truncate", "write", "sync"] as const) {
    const { disk, wal } = await newLog({ segmentBytes: SEGMENT_BYTES, preallocateBytes: 512 });
    await wal.append([entry(1, Buffer.alloc(10))]);
    disk.failNext(operation, "ENOSPC");
    for (let index = 2; index < 40; index += 1) {
      await wal.append([entry(index, Buffer.alloc(1000))]);
    }
    await wal.close();
    assert.equal((await readAll(disk)).entries.length, 39, operation);
  }
});

test("Wal.close: flushes pending appends, can be called twice, and rejects later calls", async () => {
  const { disk, wal } = await newLog();
  const append = wal.append(entries(1, 10), state(0));
  const closed = wal.close();
  await wal.close();
  await append;
  await closed;
  await assert.rejects(wal.append([entry(10)]), { message: "the write-ahead log is closed" });
  assert.equal((await readAll(disk)).entries.length, 9);
});

test("Wal.append: asserts on an index gap or a decreasing term", async () => {
  const { wal } = await newLog();
  await wal.append(entries(1, 3), state(0, 2));
  assert.throws(() => wal.append([entry(4)]), { name: "AssertionError" });
  assert.throws(() => wal.append([entry(3)], state(0, 1)), { name: "AssertionError" });
});

test("Wal: ENOSPC while zeros are written ahead does not fail an append", async () => {
  const disk = new SimulatedDisk();
  // Fail only the preallocation writes, which are the only ones of this size.
  disk.onCall = (operation, _path, _offset, bytes) => {
    if (bytes === 512 * 1024) disk.failNext(operation, "ENOSPC", 0);
  };
  const { wal } = await newLog({ segmentBytes: 4_000_000, preallocateBytes: 65_536 }, disk);
  for (let index = 1; index <= 3; index += 1) {
    await wal.append([{ ...entry(index), data: Buffer.alloc(50_000, 1) }]);
  }
  await wal.close();
  assert.equal(disk.failed, 1);
  assert.equal((await readAll(disk)).entries.length, 3);
});

test("createWal: replaces a leftover temporary directory, and rejects an existing WAL (WL-05)", async () => {
  const disk = new SimulatedDisk();
  await disk.makeDirectory(`${DIRECTORY}.tmp`);
  disk.place(`${DIRECTORY}.tmp/0000000000000000-0000000000000000.wal`, Buffer.from("half"));
  const { wal } = await newLog({}, disk);
  await wal.append([entry(1)]);
  await wal.close();
  assert.deepEqual(await disk.list("/member"), ["wal"]);
  await assert.rejects(createWal(disk, DIRECTORY, METADATA, { clock }), { code: "ENOTEMPTY" });
});

test("createWal: reuses an existing directory and keeps its quarantined segments (WL-05)", async () => {
  const disk = new SimulatedDisk();
  await disk.makeDirectory(DIRECTORY);
  disk.place(`${DIRECTORY}/0000000000000000-0000000000000000.wal.damaged-1`, Buffer.from("old"));
  const { wal } = await newLog({}, disk);
  await wal.append([entry(1)]);
  await wal.close();
  assert.equal((await disk.list(DIRECTORY)).length, 2);
  assert.equal((await readAll(disk)).entries.length, 1);
});

test("resumeWal: appends continue at the tail across repeated reopens and segments", async () => {
  const { disk, wal } = await newLog({ segmentBytes: SEGMENT_BYTES });
  await wal.append(entries(1, 3), state(1));
  await wal.close();
  for (let round = 0; round < 12; round += 1) {
    const { wal: again, entries: found } = await reopen(disk, { segmentBytes: SEGMENT_BYTES });
    assert.equal(found.length, again.lastIndex);
    const next = again.lastIndex + 1;
    await again.append(
      [entry(next, Buffer.alloc(1500, 1)), entry(next + 1, Buffer.alloc(900, 2))],
      state(next - 1),
    );
    await again.close();
  }
  const { entries: found, reader } = await readAll(disk);
  assert.equal(found.length, 26);
  assert.deepEqual(reader.hardState, state(24));
  assert.ok((await disk.list(DIRECTORY)).every((name) => name.endsWith(".wal")));
});
