import assert from "node:assert/strict";
import { test } from "node:test";
import type { RepairEvent } from "#integrity";
import { ManualTime } from "#fakes";
import { DiskMonitor } from "./disk-monitor.ts";

const GIB = 1024 ** 3;

function setUp(before: Pick<RepairEvent, "kind">[] = []) {
  const time = new ManualTime();
  const space = { freeBytes: 100 * GIB, totalBytes: 200 * GIB };
  const raft = {
    leader: 1n,
    isLeader: true,
    committed: 10,
    ownMatch: 10,
    heldSinceMs: undefined as number | undefined,
  };
  const state = {
    hasQuota: true,
    hasAlarm: false,
    needsOperator: false,
    isCleared: true,
    isAlone: false,
    isDispensable: false,
    done: [] as string[],
  };
  const monitor = new DiskMonitor({
    disk: { space: () => Promise.resolve({ ...space }) },
    paths: ["/data"],
    timers: time,
    replicas: { includesSelf: false },
    raft,
    alarms: {
      get hasNoSpace() {
        return state.hasAlarm;
      },
      diskLow: (isScoped: boolean) => void state.done.push(isScoped ? "raise for one" : "raise"),
      diskRecovered: () => {
        state.done.push("clear");
        return state.isCleared;
      },
      get needsOperator() {
        return state.needsOperator;
      },
    },
    hasQuota: () => state.hasQuota,
    isDispensable: () => state.isDispensable,
    tryTransferLeadership: () => Promise.resolve(void state.done.push("transfer leadership")),
    isAlone: () => state.isAlone,
    electionTimeoutMs: 1_000,
    eventLog: {
      rows: before,
      note: ({ kind }: RepairEvent) => void state.done.push(kind),
    },
  });
  const check = async (): Promise<string[]> => {
    time.advance(1_000);
    for (let turn = 0; turn < 5; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    return state.done.splice(0);
  };
  return { monitor, raft, space, state, check };
}

test("DiskMonitor: a nearly full disk raises NOSPACE and logs one event, and free space clears it (QU-02)", async () => {
  const { monitor, space, check, state } = setUp();
  assert.deepEqual(await check(), []);
  space.freeBytes = GIB / 2;
  assert.deepEqual(await check(), ["space", "raise"]);
  assert.deepEqual(await check(), ["raise"], "the alarm may have been refused");
  space.freeBytes = 2 * GIB;
  assert.deepEqual(await check(), ["space recovered"]);
  state.isCleared = false;
  monitor.tick(0);
  state.isCleared = true;
  monitor.tick(50);
  monitor.tick(10_050);
  monitor.tick(10_100);
  assert.deepEqual(state.done.splice(0), ["clear", "clear", "clear"], "until it stays gone");
  space.freeBytes = 0;
  state.hasQuota = false;
  await check();
  space.freeBytes = 2 * GIB;
  assert.deepEqual(
    await check(),
    ["space recovered"],
    "the quota is used up as well: not its alarm",
  );
  monitor.tick(200);
  assert.deepEqual(state.done, []);
  monitor.close();
});

// Regression: one full disk made the whole cluster reject writes. With etcd the other two go on.
test("DiskMonitor: if a quorum remains without this member, its NOSPACE alarm applies only to itself, and leadership is transferred", async () => {
  const { monitor, space, check, state } = setUp();
  state.isDispensable = true;
  space.freeBytes = 0;
  assert.deepEqual(await check(), ["space", "raise for one", "transfer leadership"]);
  assert.deepEqual(await check(), ["raise for one"]);
  state.isDispensable = false;
  assert.deepEqual(await check(), ["raise"], "another one is gone");
  state.isDispensable = true;
  state.hasQuota = false;
  assert.deepEqual(await check(), ["raise"], "the quota is used up as well");
  monitor.close();
});

test("DiskMonitor: the disk is the only cause of NOSPACE if free space would clear it, whatever its scope", async () => {
  const { monitor, space, check, state } = setUp();
  await check();
  assert.equal(monitor.isOnlyCause, false, "it has space");
  space.freeBytes = 0;
  assert.deepEqual(await check(), ["space", "raise"]);
  assert.equal(monitor.isOnlyCause, true);
  state.hasQuota = false;
  assert.equal(monitor.isOnlyCause, false, "the quota is used up as well");
  Object.assign(state, { hasQuota: true, needsOperator: true });
  assert.equal(monitor.isOnlyCause, false, "a write has exceeded the quota");
  monitor.close();
});

test("DiskMonitor: an alarm from before a restart is cleared when there is space (QU-02)", async () => {
  const { monitor, check, state } = setUp([
    { kind: "space recovered" },
    { kind: "space" },
    { kind: "damage" },
  ]);
  assert.deepEqual(await check(), ["space recovered"]);
  monitor.tick(0);
  assert.deepEqual(state.done, ["clear"]);
  monitor.close();
});

// Regression: the disk was too full to write the event log, and the process exited.
test("DiskMonitor: an alarm from before a restart is cleared even if the event log lacks it (QU-02)", async () => {
  const { monitor, check, state } = setUp();
  state.hasAlarm = true;
  assert.deepEqual(await check(), ["space recovered"]);
  monitor.tick(0);
  assert.deepEqual(state.done, ["clear"]);
  monitor.close();
});

// Regression: the alarm was proposed just before the restart, and committed late for lack of a
// leader.
test("DiskMonitor: a NOSPACE alarm proposed before a restart and applied after the first disk check is cleared (QU-02)", async () => {
  const { monitor, space, check, state } = setUp();
  assert.deepEqual(await check(), []);
  state.hasAlarm = true;
  monitor.oldAlarm();
  monitor.tick(0);
  assert.deepEqual(state.done.splice(0), ["clear"]);
  space.freeBytes = 0;
  await check();
  monitor.oldAlarm();
  monitor.tick(50);
  assert.deepEqual(state.done, [], "the disk is full");
  monitor.close();
});

// Regression: every alarm in the first ten seconds, even for an exceeded quota, was treated as one
// from before the restart.
test("DiskMonitor: an alarm raised for another reason stays although there is space (QU-02)", async () => {
  const { monitor, check, state } = setUp();
  assert.deepEqual(await check(), []);
  state.hasAlarm = true;
  monitor.tick(0);
  assert.deepEqual(state.done, []);
  monitor.close();
});

// Regression (seed 2617): a leader logged the alarm and died of its full disk. After 15 s without a
// leader the alarm committed, but the monitor had stopped watching and never cleared it.
test("DiskMonitor: keeps clearing NOSPACE, which may commit late, until there has been a leader for ten seconds (QU-02)", async () => {
  const { monitor, raft, check, state } = setUp([{ kind: "space" }]);
  raft.leader = 0n;
  assert.deepEqual(await check(), ["space recovered"]);
  for (const nowMs of [0, 5_000, 15_000]) monitor.tick(nowMs);
  raft.leader = 1n;
  for (const nowMs of [15_050, 25_000, 25_050, 25_100]) monitor.tick(nowMs);
  assert.equal(state.done.length, 6, "not after ten seconds under a leader");
  monitor.close();
});

test("DiskMonitor: a leader whose WAL stalls behind the commit index transfers leadership, at most once a minute", () => {
  const { monitor, raft, state } = setUp();
  monitor.tick(0);
  raft.committed = 20;
  monitor.tick(100);
  monitor.tick(900);
  assert.deepEqual(state.done, []);
  monitor.tick(1_100);
  assert.deepEqual(state.done.splice(0), ["slow disk", "transfer leadership"]);
  raft.ownMatch += 1;
  monitor.tick(1_200);
  monitor.tick(4_000);
  assert.deepEqual(state.done, [], "the others' disks may be the same one");
  raft.ownMatch = 20;
  monitor.tick(70_000);
  raft.committed = 30;
  monitor.tick(71_000);
  monitor.tick(72_000);
  assert.deepEqual(state.done, ["slow disk", "transfer leadership"]);
  monitor.close();
});

/** The store's disk hung, or the WAL's did while recording the commit of a membership change. */
test("DiskMonitor: a leader whose disk blocks client requests transfers leadership, unless it is the only voter", () => {
  const { monitor, raft, state } = setUp();
  raft.heldSinceMs = 1_000;
  state.isAlone = true;
  monitor.tick(4_000);
  assert.deepEqual(state.done, []);
  state.isAlone = false;
  monitor.tick(2_900);
  assert.deepEqual(state.done, []);
  monitor.tick(3_000);
  assert.deepEqual(state.done, ["slow disk", "transfer leadership"]);
  monitor.close();
});

test("DiskMonitor: a slow write causes no transfer on a follower, or while the commit index is not ahead", () => {
  const { monitor, raft, state } = setUp();
  raft.ownMatch = 15;
  for (let nowMs = 0; nowMs < 10_000; nowMs += 500) monitor.tick(nowMs);
  raft.isLeader = false;
  raft.committed = 50;
  for (let nowMs = 10_000; nowMs < 20_000; nowMs += 500) monitor.tick(nowMs);
  assert.deepEqual(state.done, []);
  monitor.close();
});

test("DiskMonitor: a transfer fails while the same write is pending → it is tried again", () => {
  const { monitor, raft, state } = setUp();
  raft.committed = 20;
  for (const nowMs of [0, 1_000, 2_900, 3_000]) monitor.tick(nowMs);
  assert.deepEqual(state.done, ["slow disk", "transfer leadership", "transfer leadership"]);
  monitor.close();
});
