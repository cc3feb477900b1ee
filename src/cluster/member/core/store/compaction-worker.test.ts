import assert from "node:assert/strict";
import { test } from "node:test";
import { MaintenancePacer } from "#scheduler";
import { ManualTime } from "../../../../../test/support/fakes/manual-time.ts";
import { CompactionWorker } from "./compaction-worker.ts";

/** A fake store whose compaction takes `steps` steps. `seen` records the worker's calls. */
function setUp(steps: number, restMs = 10) {
  const time = new ManualTime();
  const pacer = new MaintenancePacer(time, time);
  const seen = { left: steps, asked: [] as number[], finished: 0, fatal: [] as Error[] };
  const store = {
    get isCompacting() {
      return seen.left > 0;
    },
    isWaiting: false,
    get stats() {
      return {
        ...{ putBytes: 0, pinnedReads: 0, indexBytes: 0, indexSteps: 0 },
        droppedRecords: 0,
        waitSteps: this.isWaiting ? seen.asked.length : 0,
      };
    },
    prefetchCompactStep: () => undefined,
    compactStep: (records: number) => {
      seen.asked.push(records);
      seen.left -= 1;
      return seen.left > 0;
    },
  };
  const backend = { pendingOperations: 0, sizeBytes: () => ({ total: 640 * 1024 ** 2, inUse: 0 }) };
  const commits: (() => void)[] = [];
  const compactionWorker = new CompactionWorker({
    store,
    backend,
    flush: () => new Promise((resolve) => commits.push(resolve)),
    clock: time,
    pacer,
    stepRecords: 1000,
    restMs,
    onFatal: (error) => seen.fatal.push(error),
    onFinished: () => (seen.finished += 1),
  });
  return { time, seen, compactionWorker, store, backend, commits, pacer };
}

test("CompactionWorker: works in small steps with pauses between them (CP-04)", () => {
  const { time, seen } = setUp(3);
  assert.deepEqual(seen.asked, [], "nothing on the caller's own turn");
  time.advance(10);
  assert.deepEqual(seen.asked, [1000]);
  time.advance(9);
  assert.equal(seen.asked.length, 1);
  time.advance(11);
  assert.equal(seen.asked.length, 3);
  assert.equal(seen.finished, 1);
  time.advance(1000);
  assert.equal(seen.asked.length, 3, "no step without work");
});

test("CompactionWorker: finished resolves only after the last step (CP-02)", async () => {
  const { time, seen, compactionWorker } = setUp(2);
  let isFinished = false;
  const finished = compactionWorker.finished().then(() => {
    isFinished = true;
  });
  time.advance(10);
  await Promise.resolve();
  assert.equal(isFinished, false);
  time.advance(10);
  await finished;
  assert.equal(seen.left, 0);
});

test("CompactionWorker: is freeing space until its last deletes are committed", async () => {
  const { time, commits, compactionWorker } = setUp(1);
  assert.equal(compactionWorker.isFreeingSpace, true);
  time.advance(10);
  assert.deepEqual([commits.length, compactionWorker.isFreeingSpace], [1, true]);
  commits[0]();
  await Promise.resolve();
  assert.equal(compactionWorker.isFreeingSpace, false);
});

test("CompactionWorker: a failed step is reported and stops the worker", () => {
  const { time, seen, store } = setUp(2);
  store.compactStep = () => {
    throw new Error("record: bad checksum");
  };
  time.advance(100);
  assert.deepEqual(
    seen.fatal.map((error) => error.message),
    ["record: bad checksum"],
  );
});

test("CompactionWorker: close releases the waiters of an unfinished compaction", async () => {
  const { time, seen, compactionWorker } = setUp(5);
  const finished = compactionWorker.finished();
  time.advance(10);
  compactionWorker.close();
  await finished;
  time.advance(100);
  assert.equal(seen.asked.length, 1);
});

// Regression: half a million deletes in one commit copied nearly every page of the store.
test("CompactionWorker: commits before the next step once enough deletes are pending", async () => {
  const { time, seen, backend, commits, compactionWorker } = setUp(10);
  backend.pendingOperations = 2_047;
  time.advance(10);
  assert.equal(commits.length, 0);
  backend.pendingOperations = 2_048;
  time.advance(1_000);
  compactionWorker.wake();
  time.advance(1_000);
  assert.deepEqual([seen.asked.length, commits.length], [2, 1]);
  backend.pendingOperations = 0;
  commits[0]?.();
  await Promise.resolve();
  time.advance(1_000);
  assert.equal(seen.finished, 1);
});

test("CompactionWorker: slows down for clients, but not once the next compaction has arrived", () => {
  const { time, seen, compactionWorker, pacer } = setUp(1e6, 1);
  const stepsInASecond = (): number => {
    const before = seen.asked.length;
    time.advance(1_000);
    return seen.asked.length - before;
  };
  assert.equal(stepsInASecond(), 1_000);
  // Each sync takes twice as long as the one before.
  let syncs = 0;
  pacer.observe(() => ({ syncs: ++syncs, syncMs: 2 ** (syncs + 1), reads: 0 }));
  stepsInASecond();
  assert.equal(stepsInASecond(), 64);
  compactionWorker.wake();
  assert.ok(stepsInASecond() > 950);
});

test("CompactionWorker: polls every 10 ms while it waits for a reader", () => {
  const { time, seen, store } = setUp(1e6, 1);
  store.isWaiting = true;
  time.advance(1_000);
  assert.equal(seen.asked.length, 100);
});
