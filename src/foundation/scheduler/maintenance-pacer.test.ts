import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { MaintenancePacer } from "./maintenance-pacer.ts";

const MIB = 1024 * 1024;

/**
 * A task that can process 500 MiB a second, beside clients that cause a WAL sync every 10 ms.
 * `syncMs` gets the MiB of the last 100 ms, and returns undefined if there are no writes.
 */
function setUp({ earlier = { syncs: 0, syncMs: 0 }, quietMs = 2 } = {}) {
  const time = new ManualTime();
  const world = {
    syncMs: (_recent: number): number | undefined => quietMs,
    hasReads: false,
    lateMs: 0,
    blockedMs: 0,
  };
  const pacer = new MaintenancePacer(time, {
    after: (delayMs, run) => time.after(delayMs + world.lateMs, run),
    every: () => assert.fail("the pacer needs no periodic timer"),
    soon: (run) => void time.after(world.lateMs, run),
  });
  const totals = { ...earlier, reads: 0, recentSyncMs: quietMs };
  const steps: number[] = [];
  const stepsIn = (ms: number) => steps.filter((atMs) => atMs > time.monotonicMs() - ms).length;
  time.every(10, () => {
    const syncMs = world.syncMs(stepsIn(100));
    totals.syncs += syncMs === undefined ? 0 : 1;
    totals.syncMs += syncMs ?? 0;
    if (syncMs !== undefined) totals.recentSyncMs += (syncMs - totals.recentSyncMs) / 128;
    totals.reads += Number(world.hasReads);
  });
  pacer.observe(() => ({ ...totals }));
  time.advance(1_000);
  let isRunning = true;
  const task = pacer.begin();
  const step = (): void =>
    void time.after(2, () => {
      steps.push(time.monotonicMs());
      if (isRunning) task.after({ bytes: MIB, blockedMs: world.blockedMs }, step);
    });
  step();
  /** The MiB a second over the last `seconds`, after `settleSeconds`. */
  const rate = (settleSeconds: number, seconds = 1): number => {
    time.advance(1_000 * (settleSeconds + seconds));
    return stepsIn(1_000 * seconds) / seconds;
  };
  return { time, world, pacer, rate, stop: () => (isRunning = false) };
}

test("MaintenancePacer: clients are not affected → full speed", () => {
  const { pacer, rate } = setUp();
  assert.equal(rate(1), 500);
  assert.deepEqual(pacer.metrics, { bytesPerSecond: Infinity, slowdowns: 0, pausedMs: 0 });
});

test("MaintenancePacer: syncs suffer above some rate → it stays just below that rate", () => {
  const { world, pacer, rate } = setUp();
  world.syncMs = (recent) => (recent > 10 ? 20 : 2);
  const found = rate(2, 10);
  assert.ok(found > 50 && found < 100, `${found} MiB/s`);
  assert.ok(pacer.metrics.slowdowns < 20, `${pacer.metrics.slowdowns} of 120 windows were slow`);
});

test("MaintenancePacer: an earlier burst had slow syncs → it does not count as quiet", () => {
  const { world, rate } = setUp({ earlier: { syncs: 10_000, syncMs: 200_000 } });
  world.syncMs = (recent) => (recent > 10 ? 8 : 2);
  const found = rate(1, 2);
  assert.ok(found > 50 && found < 100, `${found} MiB/s`);
});

test("MaintenancePacer: syncs of a fast disk take three times as long → it slows down", () => {
  const { world, rate } = setUp({ quietMs: 0.4 });
  world.syncMs = (recent) => (recent > 10 ? 1.2 : 0.4);
  const found = rate(2, 10);
  assert.ok(found > 50 && found < 125, `${found} MiB/s`);
});

test("MaintenancePacer: the event loop stays late → the lowest rate, until the clients leave", () => {
  const { world, pacer, rate } = setUp();
  Object.assign(world, { syncMs: () => undefined, hasReads: true, lateMs: 8 });
  assert.equal(rate(2, 4), 16);
  assert.equal(pacer.metrics.bytesPerSecond, 16 * MIB);
  world.hasReads = false;
  assert.equal(rate(3), 100);
  assert.equal(pacer.metrics.bytesPerSecond, Infinity);
});

test("MaintenancePacer: syncs are slow whatever the rate → that becomes their quiet value", () => {
  const { world, rate } = setUp();
  rate(0);
  world.syncMs = () => 50;
  assert.ok(rate(0.5) < 20);
  assert.equal(rate(20), 500);
});

test("MaintenancePacer: steps that block the main thread leave half of it to clients, if any", () => {
  const { world, rate } = setUp();
  world.blockedMs = 2;
  assert.equal(rate(1), 250);
  world.syncMs = () => undefined;
  assert.equal(rate(3), 500);
});

test("MaintenancePacer: no limit is reported, and nothing is sampled, while no task runs", () => {
  const { time, world, pacer, rate, stop } = setUp();
  world.lateMs = 8;
  rate(1);
  stop();
  time.advance(100);
  pacer.observe(() => assert.fail("sampled"));
  time.advance(10_000);
  assert.equal(pacer.metrics.bytesPerSecond, Infinity);
});

test("MaintenancePacer: a cancelled wait does not continue, with or without a pause", () => {
  const time = new ManualTime();
  const task = new MaintenancePacer(time, time).begin();
  for (const pauseMsMin of [0, 5]) task.after({ bytes: 1, pauseMsMin }, assert.fail).cancel();
  time.advance(100);
  assert.equal(time.nextDueMs, undefined);
});
