import assert from "node:assert/strict";
import { test } from "node:test";
import type { RepairEvent, EventLog } from "../../integrity/index.ts";
import type { Disk } from "../../io/index.ts";
import { ManualTime } from "../../testing/index.ts";
import type { AlarmRaiser } from "../state/alarm-raiser.ts";
import { DiskMonitor } from "./disk-monitor.ts";
import type { Driver } from "../replication/driver.ts";

const GIB = 1024 ** 3;

function setUp(before: { kind: string }[] = []) {
  const time = new ManualTime();
  const space = { freeBytes: 100 * GIB, totalBytes: 200 * GIB };
  const driver = {
    leader: 1n,
    isLeader: true,
    committed: 10,
    ownMatch: 10,
    heldSinceMs: undefined as number | undefined,
  };
  const state = {
    hasQuota: true,
    hasAlarm: false,
    isCleared: true,
    isAlone: false,
    isSpared: false,
    done: [] as string[],
  };
  const care = new DiskMonitor({
    disk: { space: () => Promise.resolve({ ...space }) } as unknown as Disk,
    paths: ["/data"],
    timers: time,
    driver: driver as unknown as Driver,
    alarms: {
      get hasNoSpace() {
        return state.hasAlarm;
      },
      noRoom: (isSpared: boolean) => void state.done.push(isSpared ? "raise for one" : "raise"),
      roomBack: () => {
        state.done.push("clear");
        return state.isCleared;
      },
    } as unknown as AlarmRaiser,
    hasQuota: () => state.hasQuota,
    isDispensable: () => state.isSpared,
    stepAside: () => Promise.resolve(void state.done.push("step aside")),
    isAlone: () => state.isAlone,
    electionTimeoutMs: 1_000,
    eventLog: {
      rows: before,
      note: ({ kind }: RepairEvent) => void state.done.push(kind),
    } as unknown as EventLog,
  });
  const look = async (): Promise<string[]> => {
    time.advance(1_000);
    for (let turn = 0; turn < 5; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    return state.done.splice(0);
  };
  return { care, driver, space, state, look };
}

test("disk care: the disk is nearly full → NOSPACE, once in the journal; room again → it clears itself (QU-02)", async () => {
  const { care, space, look, state } = setUp();
  assert.deepEqual(await look(), []);
  space.freeBytes = GIB / 2;
  assert.deepEqual(await look(), ["space", "raise"]);
  assert.deepEqual(await look(), ["raise"], "the alarm may have been refused");
  space.freeBytes = 2 * GIB;
  assert.deepEqual(await look(), ["room"]);
  state.isCleared = false;
  care.tick(0);
  state.isCleared = true;
  care.tick(50);
  care.tick(10_050);
  care.tick(10_100);
  assert.deepEqual(state.done.splice(0), ["clear", "clear", "clear"], "until it stays gone");
  space.freeBytes = 0;
  state.hasQuota = false;
  await look();
  space.freeBytes = 2 * GIB;
  assert.deepEqual(await look(), ["room"], "the quota is used up as well: not its alarm");
  care.tick(200);
  assert.deepEqual(state.done, []);
  care.close();
});

// One full disk made the whole cluster refuse writes; with etcd the other two go on.
test("disk care: the others can go on without this member → the alarm is its own, and another one leads", async () => {
  const { care, space, look, state } = setUp();
  state.isSpared = true;
  space.freeBytes = 0;
  assert.deepEqual(await look(), ["space", "raise for one", "step aside"]);
  assert.deepEqual(await look(), ["raise for one"]);
  state.isSpared = false;
  assert.deepEqual(await look(), ["raise"], "another one is gone");
  state.isSpared = true;
  state.hasQuota = false;
  assert.deepEqual(await look(), ["raise"], "the quota is used up as well");
  care.close();
});

test("disk care: a restart while the alarm stands → it is cleared when there is room (QU-02)", async () => {
  const { care, look, state } = setUp([{ kind: "room" }, { kind: "space" }, { kind: "damage" }]);
  assert.deepEqual(await look(), ["room"]);
  care.tick(0);
  assert.deepEqual(state.done, ["clear"]);
  care.close();
});

// The disk was so full that the journal could not be written, and the process ended of it.
test("disk care: a restart while the alarm stands, of which the journal knows nothing → it is cleared when there is room (QU-02)", async () => {
  const { care, look, state } = setUp();
  state.hasAlarm = true;
  assert.deepEqual(await look(), ["room"]);
  care.tick(0);
  assert.deepEqual(state.done, ["clear"]);
  care.close();
});

// It was raised just before, nobody led meanwhile, and it came when nobody looked any more.
test("disk care: the alarm of before a restart comes after the first look → it is cleared (QU-02)", async () => {
  const { care, space, look, state } = setUp();
  assert.deepEqual(await look(), []);
  state.hasAlarm = true;
  care.oldAlarm();
  care.tick(0);
  assert.deepEqual(state.done.splice(0), ["clear"]);
  space.freeBytes = 0;
  await look();
  care.oldAlarm();
  care.tick(50);
  assert.deepEqual(state.done, [], "the disk is full");
  care.close();
});

// Each alarm of the first ten seconds was taken for one of before the restart: that of a quota that
// was used up, too.
test("disk care: there is room → an alarm that somebody else raises stays (QU-02)", async () => {
  const { care, look, state } = setUp();
  assert.deepEqual(await look(), []);
  state.hasAlarm = true;
  care.tick(0);
  assert.deepEqual(state.done, []);
  care.close();
});

// The alarm was in the log of a leader that ended of its full disk, and nobody led for 15 s: when
// somebody committed it at last, it was looked for no more, and stayed for good (seed 2617).
test("disk care: nobody leads while the alarm may still come → it is looked for until somebody has led for a while (QU-02)", async () => {
  const { care, driver, look, state } = setUp([{ kind: "space" }]);
  driver.leader = 0n;
  assert.deepEqual(await look(), ["room"]);
  for (const nowMs of [0, 5_000, 15_000]) care.tick(nowMs);
  driver.leader = 1n;
  for (const nowMs of [15_050, 25_000, 25_050, 25_100]) care.tick(nowMs);
  assert.equal(state.done.length, 6, "not after ten seconds under a leader");
  care.close();
});

test("disk care: a leader's write that takes long while the others go on → it hands over, once a minute", () => {
  const { care, driver, state } = setUp();
  care.tick(0);
  driver.committed = 20;
  care.tick(100);
  care.tick(1_900);
  assert.deepEqual(state.done, []);
  care.tick(2_100);
  assert.deepEqual(state.done.splice(0), ["slow disk", "step aside"]);
  care.tick(4_000);
  assert.deepEqual(state.done, [], "the others' disks may be the same one");
  driver.ownMatch = 20;
  care.tick(70_000);
  driver.committed = 30;
  care.tick(71_000);
  care.tick(74_000);
  assert.deepEqual(state.done, ["slow disk", "step aside"]);
  care.close();
});

/** The store's disk hung, or the log's while it noted that a change of the members is committed. */
test("disk care: what clients ask for waits for the leader's own disk → it hands over, if there is somebody", () => {
  const { care, driver, state } = setUp();
  driver.heldSinceMs = 1_000;
  state.isAlone = true;
  care.tick(4_000);
  assert.deepEqual(state.done, []);
  state.isAlone = false;
  care.tick(2_900);
  assert.deepEqual(state.done, []);
  care.tick(3_000);
  assert.deepEqual(state.done, ["slow disk", "step aside"]);
  care.close();
});

test("disk care: a slow write while nobody else goes on, or of a follower → nothing", () => {
  const { care, driver, state } = setUp();
  driver.ownMatch = 15;
  for (let nowMs = 0; nowMs < 10_000; nowMs += 500) care.tick(nowMs);
  driver.isLeader = false;
  driver.committed = 50;
  for (let nowMs = 10_000; nowMs < 20_000; nowMs += 500) care.tick(nowMs);
  assert.deepEqual(state.done, []);
  care.close();
});
