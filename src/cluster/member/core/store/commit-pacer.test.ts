import assert from "node:assert/strict";
import { test } from "node:test";
import { COMMIT_INTERVAL } from "#backend";
import { MemoryBackend } from "#fakes/memory-backend";
import { ManualTime } from "../../../../../test/support/fakes/manual-time.ts";
import { CommitPacer, SOLE_VOTER_COMMIT_MS } from "./commit-pacer.ts";

const INTERVAL_MS = 700;

function setUp(interval = { intervalMs: INTERVAL_MS, operations: 0 }, isSoleVoter = false) {
  const time = new ManualTime();
  const backend = new MemoryBackend();
  const durable: number[] = [];
  const fatal: Error[] = [];
  const pacer = new CommitPacer({
    backend,
    interval,
    isSoleVoter: () => isSoleVoter,
    timers: time,
    clock: time,
    onDurable: (point) => durable.push(point.index),
    onFatal: (error) => fatal.push(error),
  });
  const write = (index: number) => {
    backend.put("meta", Buffer.from("k"), Buffer.from(`${index}`));
    backend.setApplied({ index, term: 1 });
  };
  return { time, backend, pacer, durable, fatal, write };
}

test("CommitPacer: commits at each interval, but only if there are changes", async () => {
  const { time, backend, pacer, durable, write } = setUp();
  time.advance(1000);
  assert.deepEqual(durable, []);
  write(1);
  time.advance(INTERVAL_MS - (1000 % INTERVAL_MS) - 1);
  assert.equal(backend.durable.index, 0);
  time.advance(1);
  await pacer.flush();
  assert.deepEqual(durable, [1]);
});

test("CommitPacer: commits before the interval once enough operations are pending", async () => {
  const { backend, pacer, durable, write } = setUp();
  for (let index = 1; index <= 10_000; index += 1) write(index);
  pacer.applied();
  await pacer.flush();
  assert.deepEqual(durable, [10_000]);
  assert.equal(backend.pendingOperations, 0);
});

test("CommitPacer: honors a configured operation limit, and uses the default interval for 0", async () => {
  const { time, backend, pacer, durable, write } = setUp({ intervalMs: 0, operations: 3 });
  write(1);
  time.advance(COMMIT_INTERVAL.intervalMs - 1);
  assert.equal(backend.durable.index, 0);
  time.advance(1);
  await pacer.flush();
  for (let index = 2; index <= 4; index += 1) {
    pacer.applied();
    write(index);
  }
  pacer.applied();
  await pacer.flush();
  assert.deepEqual(durable, [1, 4]);
});

test("CommitPacer: flush resolves only when everything applied before it is durable", async () => {
  const { pacer, backend, write } = setUp();
  write(5);
  await pacer.flush();
  assert.equal(backend.durable.index, 5);
});

test("CommitPacer: close commits what is pending, and nothing afterwards", async () => {
  const { time, pacer, durable, write } = setUp();
  write(3);
  await pacer.close();
  assert.deepEqual(durable, [3]);
  write(4);
  time.advance(1000);
  assert.deepEqual(durable, [3]);
});

test("CommitPacer: a sole voter → commits within 100 ms, unless an interval is configured", async () => {
  const cases = [
    [0, true, [1]],
    [0, false, []],
    [INTERVAL_MS, true, []],
  ] as const;
  for (const [intervalMs, isSoleVoter, wanted] of cases) {
    const { time, pacer, durable, write } = setUp({ intervalMs, operations: 0 }, isSoleVoter);
    write(1);
    pacer.applied();
    time.advance(SOLE_VOTER_COMMIT_MS);
    await pacer.stop();
    assert.deepEqual(durable, wanted);
  }
});
