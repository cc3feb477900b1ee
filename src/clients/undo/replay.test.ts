import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { replayWrites, type Write } from "./replay.ts";
import { Spool } from "./spool.ts";

test("replayWrites: gives the last write of each key in order, whatever the size of runs", async () => {
  const prng = new Prng(1);
  const model = new Map<string, Write>();
  const writes = Array.from({ length: 2_000 }, (_, at): Write => {
    const key = String.fromCharCode(prng.below(256), prng.below(3));
    const value = Buffer.from(prng.bytes(prng.below(600)));
    const write = { key, value, lease: BigInt(at), modRevision: at, isDelete: prng.chance(0.3) };
    if (write.isDelete) model.delete(key);
    else model.set(key, write);
    return write;
  });
  const wanted = [...model.keys()].sort().map((key) => model.get(key));
  for (const runBytes of [3_000, 300_000, 1e9]) {
    const spool = new Spool(10_000);
    const pairs = await replayWrites(writes, spool, runBytes);
    assert.deepEqual([...pairs], wanted);
    assert.deepEqual([...pairs], wanted);
    spool.close();
  }
});
