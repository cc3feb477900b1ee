import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { DiskSpace } from "./disk-space.ts";

const MIB = 1024 * 1024;

function setUp(totalBytes: number, wasLow = false) {
  const time = new ManualTime();
  const state = { freeBytes: totalBytes, totalBytes, isMute: false, told: [] as string[] };
  const watch = new DiskSpace({
    disk: {
      space: async () => {
        if (state.isMute) throw new Error("no such call");
        return state;
      },
    },
    paths: ["/log", "/store"],
    timers: time,
    wasLow,
    onLow: (path, free, reserve) => void state.told.push(`${path} ${free / MIB} ${reserve / MIB}`),
    onRecovered: () => void state.told.push("back"),
  });
  const check = async (freeMib: number) => {
    state.freeBytes = freeMib * MIB;
    time.advance(1_000);
    for (let turn = 0; turn < 5; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    return state.told.splice(0);
  };
  return { watch, state, check };
}

test("DiskSpace: low space is reported on every check, and recovery once at 1.5 times the reserve (QU-02)", async () => {
  const { watch, check } = setUp(10_000 * MIB);
  assert.deepEqual(await check(600), []);
  assert.deepEqual(await check(499), ["/log 499 500", "/store 499 500"]);
  assert.deepEqual(await check(10), ["/log 10 500", "/store 10 500"]);
  assert.deepEqual(await check(700), [], "not yet");
  assert.deepEqual(await check(751), ["back"]);
  assert.deepEqual(await check(751), []);
  watch.close();
  assert.deepEqual(await check(1), []);
});

test("DiskSpace: recovery is reported if space was low before a restart", async () => {
  const { check } = setUp(10_000 * MIB, true);
  assert.deepEqual(await check(700), []);
  assert.deepEqual(await check(800), ["back"]);
  assert.deepEqual(await check(800), []);
});

test("DiskSpace: the reserve is bounded on very large and very small disks", async () => {
  const large = setUp(1024 * 1024 * MIB);
  assert.deepEqual(await large.check(1_025), []);
  assert.equal((await large.check(1_023)).length, 2);
  const small = setUp(64 * MIB);
  assert.deepEqual(await small.check(17), []);
  assert.equal((await small.check(15)).length, 2);
});

test("DiskSpace: nothing is reported if free space cannot be read", async () => {
  const { state, check } = setUp(10_000 * MIB);
  state.isMute = true;
  assert.deepEqual(await check(1), []);
});

test("DiskSpace: a failure to read the free space of a full disk is not reported as a recovery", async () => {
  const { state, check } = setUp(10_000 * MIB, true);
  state.isMute = true;
  assert.deepEqual(await check(1), []);
  state.isMute = false;
  assert.deepEqual(await check(800), ["back"]);
});
