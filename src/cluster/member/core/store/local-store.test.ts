import assert from "node:assert/strict";
import { test } from "node:test";
import { MaintenancePacer } from "#scheduler";
import { setImmediate } from "node:timers/promises";
import { MemoryBackend } from "#fakes/memory-backend";
import { fakeLogger, ManualTime, SimulatedDisk } from "#fakes";
import { LocalStore } from "./local-store.ts";

const nothing = (): void => undefined;

/** Awaits `work`, advancing time by `stepMs` in each event-loop iteration. */
async function during<T>(time: ManualTime, stepMs: number, work: Promise<T>): Promise<T> {
  let isDone = false;
  const end = (): void => void (isDone = true);
  work.then(end, end);
  while (!isDone) {
    time.advance(stepMs);
    await setImmediate();
  }
  return work;
}

/**
 * Regression: compaction waits for running hashes, so back-to-back hash requests starved it until
 * the quota was exceeded.
 */
test("LocalStore: continuous hash requests do not starve a compaction (CP-04)", async () => {
  const time = new ManualTime();
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/store");
  const opening = LocalStore.open(new MemoryBackend(), {
    directory: "/store",
    settings: {
      quotaBytes: 0,
      commitInterval: { intervalMs: 5_000, operations: 10_000 },
      compactStepRecords: 1_000,
      compactRestMs: 10,
    },
    maintenancePacer: new MaintenancePacer(time, time),
    disk,
    clock: time,
    timers: time,
    logger: fakeLogger(),
  });
  const local = await during(time, 0, opening);
  local.listen({ durable: nothing, failed: assert.fail });
  for (let number = 0; number < 10; number += 1) {
    const tx = local.store.begin();
    tx.put("a", Buffer.from(String(number)), 0n);
    tx.end();
  }
  let isOver = false;
  let hashes = 0;
  const client = async (): Promise<void> => {
    for (; !isOver; hashes += 1) await local.hashKv(0);
  };
  const clients = Promise.all([client(), client()]);
  assert.equal(local.store.compact(9), "ok");
  local.compactionWorker.wake();
  for (let turn = 0; turn < 100; turn += 1) {
    time.advance(10);
    await setImmediate();
  }
  assert.equal(local.store.isCompacting, false);
  assert.ok(hashes > 10, "and hashes go on");
  isOver = true;
  await during(time, 0, clients);
  await during(time, 0, local.close(false));
});
