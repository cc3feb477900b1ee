import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { systemCompressor } from "#host";
import { decodeBlocks, encodeBlocks } from "./snapshot-blocks.ts";

const zstd = systemCompressor;
const MIB = 1024 * 1024;
const STILL = { wallMs: () => 0, monotonicMs: () => 0 };

async function* cut(bytes: Buffer, size: number): AsyncGenerator<Buffer> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function collect(chunks: AsyncIterable<Buffer>): Promise<Buffer> {
  const all: Buffer[] = [];
  for await (const chunk of chunks) all.push(Buffer.from(chunk));
  return Buffer.concat(all);
}

function block(sent: Buffer, plainBytes: number, sentBytes = sent.length): Buffer {
  const head = Buffer.alloc(8);
  head.writeUInt32BE(sentBytes, 0);
  head.writeUInt32BE(plainBytes, 4);
  return Buffer.concat([head, sent]);
}

test("decodeBlocks: restores compressed and plain blocks, however the stream is cut", async () => {
  for (const [file, chunkBytes, cuts] of [
    [Buffer.concat([Buffer.alloc(2 * MIB + 5, "pod"), randomBytes(MIB)]), 2 * MIB + 5, [65_521]],
    [Buffer.concat([Buffer.alloc(600, "pod"), randomBytes(301)]), 300, [1, 7, 8, 9, 1_000]],
  ] as const) {
    const encoded = await collect(encodeBlocks(cut(file, chunkBytes), zstd, STILL));
    assert.ok(encoded.length < file.length / 2);
    for (const size of cuts) {
      assert.ok((await collect(decodeBlocks(cut(encoded, size), zstd))).equals(file));
    }
  }
});

test("decodeBlocks: refuses blocks that are too large, corrupt, cut off or not as declared", async () => {
  const frame = await zstd.compress(Buffer.alloc(1_000));
  for (const [bytes, error] of [
    [block(frame, MIB + 1), /invalid block/],
    [block(frame, 5), /invalid block/],
    [block(Buffer.alloc(0), 0), /invalid block/],
    [block(await zstd.compress(Buffer.alloc(16 * MIB)), MIB), /larger than/],
    [block(frame, 2_000), /holds 1000 bytes instead of 2000/],
    [block(Buffer.alloc(20, 1), 1_000), /frame/],
    [block(frame, 1_000, frame.length + 1), /cut off/],
    [Buffer.alloc(3), /cut off/],
  ] as const) {
    await assert.rejects(collect(decodeBlocks(cut(bytes, 4_096), zstd)), error);
  }
});

/** The share of 1 000 blocks that is compressed, at 250 MiB/s, and the resulting MiB a second. */
async function sendOver(linkMibPerSecond: number, ratio: number) {
  let nowMs = 0;
  let compressed = 0;
  const compressor = {
    ...zstd,
    compress: async (bytes: Uint8Array) => {
      nowMs += 4;
      compressed += 1;
      return Buffer.from(bytes.buffer, 0, bytes.length / ratio);
    },
  };
  const plain = Buffer.alloc(MIB);
  async function* file() {
    for (let count = 0; count < 1_000; count += 1) yield plain;
  }
  const clock = { ...STILL, monotonicMs: () => nowMs };
  for await (const chunk of encodeBlocks(file(), compressor, clock)) {
    nowMs += (1_000 * chunk.length) / MIB / linkMibPerSecond;
  }
  return { share: compressed / 1_000, rate: 1_000_000 / nowMs };
}

test("encodeBlocks: compresses on a slow link, but hardly on a fast one or without gain", async () => {
  assert.equal((await sendOver(10, 8)).share, 1);
  assert.ok((await sendOver(110, 8)).rate > 150);
  assert.ok((await sendOver(1_000, 8)).rate > 900);
  assert.ok((await sendOver(10, 1)).share < 0.04);
});
