import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import type { OpenFile } from "#io";
import { SimulatedDisk } from "#fakes";
import { DIRECTORY, entry, newLog, readAll, reopen } from "../../../test/support/fixtures/wal.ts";
import { pageEnd, PageWriter } from "./page-writer.ts";

/** Accepts only aligned O_DIRECT writes, and rejects concurrent writes to the same page. */
class StrictDisk extends SimulatedDisk {
  uncachedWrites = 0;

  override async open(path: string, mode: "read" | "write" | "create"): Promise<OpenFile> {
    const file = await super.open(path, mode);
    const write = file.writeDurable.bind(file);
    const underWay = new Set<{ lo: number; hi: number }>();
    file.writeDurable = () => assert.fail("a durable write through the cache");
    file.writeUncached = async (bytes, lo) => {
      const range = { lo, hi: lo + bytes.length };
      assert.deepEqual([bytes.byteOffset, range.lo % 4096, range.hi % 4096], [0, 0, 0]);
      assert.ok([...underWay].every((other) => other.hi <= range.lo || range.hi <= other.lo));
      this.uncachedWrites += 1;
      underWay.add(range);
      await write(bytes, lo);
      underWay.delete(range);
    };
    return file;
  }
}

test("PageWriter: consecutive writes of any length leave the data followed by zeros", async () => {
  const disk = new StrictDisk();
  const file = await disk.open("/a", "create");
  let wanted = Buffer.from("begun by somebody else");
  await file.write(wanted, 0);
  const writer = new PageWriter(wanted);
  const toPageEnd = 4096 - wanted.length - 1;
  for (const [count, length] of [toPageEnd, 1, 4096, 1, 0, 9000, 5, 5_000_000, 7].entries()) {
    const bytes = Buffer.alloc(length, `write ${count};`);
    await writer.write(file, [bytes.subarray(0, 3), bytes.subarray(3)], wanted.length);
    wanted = Buffer.concat([wanted, bytes]);
    const padded = Buffer.concat([wanted], pageEnd(wanted.length));
    assert.ok((await disk.readFile("/a")).equals(padded), `after ${length} bytes`);
  }
  const other = await disk.open("/b", "create");
  await writer.write(other, [Buffer.from("new")], 0);
  assert.deepEqual(await disk.readFile("/b"), Buffer.concat([Buffer.from("new")], 4096));
});

test("Wal: writes all records and zeros with O_DIRECT, across reopens and segments", async () => {
  const options = { segmentBytes: 700_001, preallocateBytes: 10_001 };
  const disk = new StrictDisk();
  const prng = new Prng(1);
  let { wal } = await newLog(options, disk);
  const written = [];
  for (let index = 1; index <= 300; index += 1) {
    // The first entry extends past the preallocated zeros.
    const sizeBytes = index === 1 ? 550_000 : 1 + prng.below(12_000);
    written.push(entry(index, Buffer.alloc(sizeBytes, index)));
    await wal.append(written.slice(-1));
    if (index % 70 !== 0) continue;
    await wal.close();
    ({ wal } = await reopen(disk, options));
  }
  assert.equal(wal.failure, undefined);
  await wal.close();
  assert.equal((await disk.list(DIRECTORY)).length, 4);
  assert.ok(disk.uncachedWrites > 300, "zeros were written too");
  assert.deepEqual((await readAll(disk)).entries, written);
});
