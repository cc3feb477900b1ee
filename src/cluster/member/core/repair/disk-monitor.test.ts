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
    putBytes: 0,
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
      diskLow: (isScoped: boolean) => void state.done.push(isScoped ? "raise for one" : "raise"),
    },
    sizes: () => ({ storeBytes: GIB, putBytes: state.putBytes }),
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

test("DiskMonitor: a disk fills up → puts stop only at the last space, and resume well above it (QU-02)", async () => {
  const { monitor, space, check, state } = setUp();
  const at = async (gibibytes: number) => {
    space.freeBytes = gibibytes * GIB;
    const done = await check();
    monitor.tick(0);
    return [done, monitor.hasSpace(false), monitor.hasSpace(true)];
  };
  assert.equal(monitor.hasSpace(false), false, "it is not measured yet");
  assert.deepEqual(await at(100), [[], true, true]);
  assert.deepEqual(await at(0.5), [["space"], true, false]);
  assert.deepEqual(await at(0.1), [["raise"], false, false]);
  assert.deepEqual(await at(0.15), [["raise"], false, false], "the alarm may have been refused");
  await at(0.2);
  assert.deepEqual(await at(0.2), [[], true, false]);
  state.putBytes = 0.02 * GIB;
  monitor.tick(100);
  assert.deepEqual(state.done.splice(0), ["raise"], "a burst of puts");
  assert.deepEqual(await at(2), [["space recovered"], true, true]);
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

test("DiskMonitor: space was low before a restart → its return is logged (QU-02)", async () => {
  const { monitor, check } = setUp([{ kind: "space recovered" }, { kind: "space" }]);
  assert.deepEqual(await check(), ["space recovered"]);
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
