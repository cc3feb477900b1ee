import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { SimulatedDisk } from "#fakes";
import type { Entry } from "#wire";
import { WalCorrupt } from "./errors.ts";
import { entries, METADATA } from "../../../test/support/fixtures/wal.ts";
import { type ArchiveHead, ArchiveReader, ArchiveWriter } from "./archive.ts";

const HEAD: ArchiveHead = { ...METADATA, after: { index: 4, term: 1 }, note: '{"revision":7}' };
const PATH = "/segment";

function segmentBytes(list: readonly Entry[]): Buffer {
  const writer = new ArchiveWriter(HEAD);
  const parts: Buffer[] = [];
  for (let lo = 0; lo < list.length; lo += 7) {
    writer.add(list.slice(lo, lo + 7));
    parts.push(writer.take());
  }
  writer.end();
  parts.push(writer.take());
  return Buffer.concat(parts);
}

async function read(bytes: Buffer): Promise<{ head: ArchiveHead; found: Entry[] }> {
  const disk = new SimulatedDisk();
  const file = await disk.open(PATH, "create");
  await file.write(bytes, 0);
  const reader = await ArchiveReader.open(file);
  const found: Entry[] = [];
  for await (const batch of reader.batches()) found.push(...batch);
  return { head: reader.head, found };
}

test("ArchiveReader: reads back the header and entries that were written in chunks", async () => {
  const list = entries(5, 40);
  const { head, found } = await read(segmentBytes(list));
  assert.deepEqual(head, HEAD);
  assert.deepEqual(found, list);
});

test("ArchiveReader: rejects a file truncated at any length, and names it", async () => {
  const bytes = segmentBytes(entries(5, 12));
  for (let length = 0; length < bytes.length; length += 1) {
    await assert.rejects(read(bytes.subarray(0, length)), (error) => {
      assert.ok(error instanceof WalCorrupt, `cut to ${length}: ${error}`);
      assert.match(error.message, /\/segment/);
      return true;
    });
  }
});

test("ArchiveReader: rejects trailing bytes", async () => {
  const bytes = segmentBytes(entries(5, 12));
  await assert.rejects(read(Buffer.concat([bytes, Buffer.alloc(512)])), WalCorrupt);
  await assert.rejects(read(Buffer.concat([bytes, bytes])), WalCorrupt);
});

test("ArchiveReader: rejects a missing or duplicate entry", async () => {
  const list = entries(5, 12);
  await assert.rejects(read(segmentBytes(list.toSpliced(3, 1))), /entry 9 .* wanted entry 8/);
  await assert.rejects(read(segmentBytes(list.toSpliced(3, 0, ...list.slice(2, 3)))), WalCorrupt);
});

test("ArchiveReader: rejects any flipped bit", async () => {
  const list = entries(5, 30);
  const bytes = segmentBytes(list);
  const prng = new Prng(11);
  for (let run = 0; run < 400; run += 1) {
    const damaged = Buffer.from(bytes);
    const at = prng.below(damaged.length);
    damaged[at] = (damaged[at] as number) ^ (1 << prng.below(8));
    await assert.rejects(read(damaged), WalCorrupt, `byte ${at}`);
  }
});
