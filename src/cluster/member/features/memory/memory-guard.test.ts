import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryBudgetsOf } from "../../core/common/budgets.ts";
import { MemoryGuard } from "./memory-guard.ts";

const MIB = 2 ** 20;
const budgets = memoryBudgetsOf(1_024 * MIB, MIB);

function setUp() {
  const world = { live: 100 * MIB, garbage: 0, state: 0, nowMs: 0, alarms: 0, warnings: 0 };
  const compaction = { isRunning: false };
  const soon: (() => void)[] = [];
  const guard = new MemoryGuard({
    budgets,
    processMemory: {
      usedBytes: () => world.live + world.garbage,
      reclaim: () => {
        world.garbage = 0;
        world.nowMs += 10;
      },
    },
    stateBytes: () => world.state,
    isCompacting: () => compaction.isRunning,
    onStateFull: () => void (world.alarms += 1),
    clock: { monotonicMs: () => world.nowMs },
    timers: { soon: (run) => void soon.push(run) },
    logger: { warn: () => void (world.warnings += 1) },
  });
  const tick = (count = 1): void => {
    for (let left = count; left > 0; left -= 1) {
      world.nowMs += 50;
      guard.tick();
      for (const run of soon.splice(0)) run();
    }
  };
  return { world, guard, tick, compaction };
}

test("MemoryGuard: use below the mark → nothing is reclaimed or refused", () => {
  const { world, guard, tick } = setUp();
  world.live = budgets.high - 1;
  tick();
  assert.deepEqual([guard.refusalOf(MIB), guard.reclaims], [undefined, 0]);
});

test("MemoryGuard: an idle member stays just below the mark → reclaims, but seldom", () => {
  const { world, guard, tick } = setUp();
  world.garbage = budgets.high - world.live - 1;
  tick(120);
  assert.deepEqual([guard.usedBytes, guard.reclaims], [world.live, 1]);
  tick();
  world.live = budgets.high - 1;
  tick(1_200);
  assert.deepEqual([guard.reclaims, guard.refusalOf(1)], [3, undefined]);
});

test("MemoryGuard: garbage fills the memory, twice in a row → reclaimed, and nothing is refused", () => {
  const { world, guard } = setUp();
  for (const reclaims of [1, 2]) {
    world.garbage = budgets.high;
    assert.deepEqual([guard.refusalOf(MIB), guard.reclaims], [undefined, reclaims]);
  }
});

test("MemoryGuard: live memory over the mark → refuses and sheds, raises no alarm, and recovers", () => {
  const { world, guard, tick } = setUp();
  const wanted: number[] = [];
  guard.onShort = (bytes) => {
    wanted.push(bytes);
    [world.live, world.garbage] = [world.live - bytes, bytes];
    return true;
  };
  world.live = budgets.high + 10 * MIB;
  assert.equal(guard.refusalOf(MIB)?.id, "MemoryShort");
  assert.deepEqual(wanted, [], "no connection is closed within a request");
  tick(2);
  assert.deepEqual(wanted.slice(0, 1), [42 * MIB]);
  assert.deepEqual([guard.refusalOf(1), guard.refused, world.alarms], [undefined, 1, 0]);
});

test("MemoryGuard: short for a minute → reclaims and warnings back off", () => {
  const { world, guard, tick } = setUp();
  world.live = budgets.high;
  tick(1_200);
  assert.ok(guard.reclaims >= 12 && guard.reclaims <= 25, String(guard.reclaims));
  assert.ok(world.warnings >= 6 && world.warnings <= 7, String(world.warnings));
});

test("MemoryGuard: the state reaches its budget → reported until it shrinks", () => {
  const { world, tick } = setUp();
  for (const [state, alarms] of [
    [-1, 0],
    [0, 1],
    [-1, 1],
  ]) {
    world.state = budgets.state + state;
    tick();
    assert.equal(world.alarms, alarms);
  }
});

test("MemoryGuard: the state is full while compactions run → reported when they end, or when it has grown", () => {
  const { world, tick, compaction } = setUp();
  for (const [isRunning, share, alarms] of [
    [true, 1.5, 0],
    [true, 1.55, 0],
    [true, 1.6, 1],
    [true, 1.6, 1],
    [false, 1, 2],
    [true, 1, 2],
  ] as const) {
    compaction.isRunning = isRunning;
    world.state = share * budgets.state;
    tick();
    assert.equal(world.alarms, alarms);
  }
});
