import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { OUTPUT_CHUNK_BYTES_MAX } from "./limits.ts";
import { OutputBuffer, queueCopy, releaseQueued } from "./output.ts";

function append(output: OutputBuffer, count: number, byte: number): void {
  const at = output.reserve(count);
  output.buffer.fill(byte, at, at + count);
}

test("OutputBuffer: a recycled chunk is reused by another connection", () => {
  const [first, second] = [new OutputBuffer(() => undefined), new OutputBuffer(() => undefined)];
  append(first, OUTPUT_CHUNK_BYTES_MAX, 1);
  const [chunk] = first.take();
  first.recycle();
  append(second, OUTPUT_CHUNK_BYTES_MAX, 2);
  assert.equal(second.buffer.buffer, chunk.buffer);
});

test("queueCopy: a released copy is reused, and a buffer that it did not make never is", () => {
  const bytes = Buffer.alloc(OUTPUT_CHUNK_BYTES_MAX, 1);
  const queue: Buffer[] = [];
  queueCopy(queue, bytes);
  releaseQueued(queue[0]);
  releaseQueued(bytes);
  queueCopy(queue, Buffer.alloc(2 * OUTPUT_CHUNK_BYTES_MAX, 2));
  assert.equal(queue[1].buffer, queue[0].buffer);
  assert.ok(bytes.every((byte) => byte === 1));
});

test("OutputBuffer: no order of append, take and recycle overwrites bytes that are still in use", () => {
  const prng = new Prng(Number(process.env["SEED"] ?? "1"));
  const sides = [0, 1, 2].map(() => ({
    output: new OutputBuffer(() => undefined),
    pending: [],
    unwritten: [],
  }));
  let compared = 0;
  for (let step = 0; step < 5_000; step += 1) {
    const side = sides[prng.below(sides.length)];
    const action = prng.below(20);
    if (action < 14) {
      const count = 1 + prng.below(prng.chance(0.9) ? 17_000 : 80_000);
      append(side.output, count, step % 256);
      side.pending.push(Buffer.alloc(count, step % 256));
    } else if (action < 17) {
      side.unwritten.push({ taken: side.output.take(), wanted: side.pending.splice(0) });
    } else if (action < 19) {
      for (const { taken, wanted } of side.unwritten.splice(0)) {
        assert.ok(Buffer.concat(taken).equals(Buffer.concat(wanted)), `step ${step}`);
        compared += 1;
      }
      side.output.recycle();
    } else if (side.output.pendingBytes === 0) side.output.release();
  }
  assert.ok(compared > 500);
});
