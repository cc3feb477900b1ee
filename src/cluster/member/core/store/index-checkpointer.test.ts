import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { CheckpointingStore } from "#mvcc";
import { fakeLogger, ManualTime } from "#fakes";
import { IndexCheckpointer } from "./index-checkpointer.ts";
import { CHECKPOINT_CHECK_MS } from "../common/limits.ts";

function setUp() {
  const time = new ManualTime();
  const state = { isDue: false, isWorthIt: false, written: 0, warnings: [] as string[] };
  let write: CheckpointingStore["checkpoint"] = () => {
    state.written += 1;
    state.isDue = false;
    return Promise.resolve(true);
  };
  const store = {
    isCheckpointDue(isLast: boolean) {
      return state.isDue || (isLast && state.isWorthIt);
    },
    checkpoint: (rest?: () => Promise<void>) => write(rest),
  };
  const logger = fakeLogger({ warn: (message: string) => state.warnings.push(message) });
  const checkpointer = new IndexCheckpointer({ store, clock: time, timers: time, logger });
  const setWrite = (next: typeof write) => {
    write = next;
  };
  return { time, state, checkpointer, setWrite };
}

test("IndexCheckpointer: writes a checkpoint only when one is due (DB-01)", () => {
  const { time, state } = setUp();
  time.advance(3 * CHECKPOINT_CHECK_MS);
  assert.equal(state.written, 0);
  state.isDue = true;
  time.advance(CHECKPOINT_CHECK_MS);
  assert.equal(state.written, 1);
});

test("IndexCheckpointer: runs one write at a time, and close waits for it", async () => {
  const { time, state, checkpointer, setWrite } = setUp();
  const running = Promise.withResolvers<boolean>();
  setWrite(() => {
    state.written += 1;
    return running.promise;
  });
  state.isDue = true;
  time.advance(3 * CHECKPOINT_CHECK_MS);
  assert.equal(state.written, 1);
  state.isDue = false;
  let isClosed = false;
  const closed = checkpointer.close().then(() => {
    isClosed = true;
  });
  await Promise.resolve();
  assert.equal(isClosed, false);
  running.resolve(true);
  await closed;
});

/** Regression: a snapshot was sent with the old checkpoint while the new one was being written. */
test("IndexCheckpointer: two concurrent refresh() calls share one checkpoint write, and both wait for it", async () => {
  const { state, checkpointer, setWrite } = setUp();
  setWrite(async () => {
    state.isWorthIt = false;
    await setImmediate();
    state.written += 1;
    return true;
  });
  state.isWorthIt = true;
  const seen = [1, 2].map(() => checkpointer.refresh().then(() => state.written));
  assert.deepEqual(await Promise.all(seen), [1, 1]);
});

test("IndexCheckpointer: refresh writes nothing after close", async () => {
  const { state, checkpointer } = setUp();
  await checkpointer.close();
  state.isWorthIt = true;
  await checkpointer.refresh();
  assert.equal(state.written, 0);
});

test("IndexCheckpointer: a failed write is logged and is not fatal", async () => {
  const { time, state, checkpointer, setWrite } = setUp();
  setWrite(() => Promise.reject(new Error("ENOSPC")));
  state.isDue = true;
  time.advance(CHECKPOINT_CHECK_MS);
  state.isDue = false;
  await checkpointer.close();
  assert.deepEqual(state.warnings, ["failed to write the key index checkpoint"]);
});

test("IndexCheckpointer: a routine checkpoint pauses for as long as its work took", async () => {
  const { time, state, checkpointer, setWrite } = setUp();
  const started = Promise.withResolvers<(() => Promise<void>) | undefined>();
  setWrite((rest) => {
    started.resolve(rest);
    return Promise.resolve(true);
  });
  state.isDue = true;
  time.advance(CHECKPOINT_CHECK_MS);
  // Leaves the timers of the pauses as the only ones.
  await checkpointer.stop();
  const rest = await started.promise;
  assert.ok(rest !== undefined);
  time.advance(5);
  const rested = rest();
  assert.equal(time.nextDueMs, time.monotonicMs() + 5);
  time.advance(5);
  await rested;
  // Pauses that are too short for a timer accumulate.
  const short = rest();
  assert.deepEqual([time.nextDueMs, time.hasSoon], [undefined, true]);
  time.advance(1);
  await short;
  const second = rest();
  assert.equal(time.nextDueMs, time.monotonicMs() + 1);
  time.advance(1);
  await second;
});
