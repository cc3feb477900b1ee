import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyConfState } from "#wire";
import { fakeLogger, ManualTime, SimulatedDisk } from "#fakes";
import { MemoryBackend } from "#fakes/memory-backend";
import { openLocalStore, unreached } from "../../../../../test/support/fixtures/local-store.ts";
import { ConfStates } from "../log/conf-states.ts";
import { StateRepair } from "./state-repair.ts";

const ID = 2n;

/** A follower. `state.scoped` lists the members with a member-scoped CORRUPT alarm. */
async function setUp(backend = new MemoryBackend(), index = 7) {
  const state = { scoped: [] as bigint[], done: [] as string[], term: 0, targets: [] as bigint[] };
  if (index > 0) backend.setApplied({ index, term: 1 });
  const local = await openLocalStore(backend);
  Object.defineProperty(local.alarmSet, "scoped", { value: state.scoped });
  const driver = {
    get isLeader() {
      return state.term > 0;
    },
    get term() {
      return state.term;
    },
    ...{ applied: 7, committed: 7, durableIndex: 7, progressOf: unreached },
    roundTrips: { farthestMs: 0, quorumMs: 0, requestMs: 0 },
    // The last peer lags.
    progress: new Map([1n, 3n, 4n].map((id) => [id, { match: id < 4n ? 9 : 2 }])),
    transferLeader: (to: bigint) => void state.targets.push(to),
  };
  const alarms = {
    healed: () => void state.done.push("healed"),
    repeat: () => void state.done.push("repeat"),
  };
  const eventLog = {
    note: ({ kind }: { kind: string }) => void state.done.push(`note ${kind}`),
    recent: () => 0,
  };
  const repair = new StateRepair({
    id: ID,
    state: { current: local },
    driver,
    raft: driver,
    distance: driver,
    lifecycle: { fail: unreached },
    confStates: new ConfStates({ ...emptyConfState(), voters: [1n, ID, 3n, 4n] }),
    alarms: { ...alarms, allAgree: unreached, corrupt: unreached, damaged: unreached },
    settings: { heartbeatMs: 100 },
    damage: undefined,
    timers: new ManualTime(),
    eventLog,
    disk: new SimulatedDisk(),
    paths: { store: "/data/store" },
    appliedLog: { read: unreached },
    logger: fakeLogger(),
  });
  return { repair, state, local };
}

// Regression: a divergent member that had once received a snapshot cleared its CORRUPT alarm at
// once, served wrong data, and refused a new store until its next start.
test("StateRepair: an earlier catch-up snapshot does not count as the repair of a later divergence", async () => {
  const { repair, state } = await setUp();
  repair.tick(0);
  repair.storeReplaced();
  repair.tick(50);
  state.scoped.push(ID);
  repair.tick(100);
  assert.equal(repair.isQuarantined, true);
  assert.equal(repair.needsStore, true);
  assert.equal(repair.wantsStore, true);
  assert.deepEqual(state.done, ["note quarantined"]);
  repair.storeReplaced();
  repair.tick(150);
  assert.equal(repair.needsStore, false);
  assert.deepEqual(state.done, ["note quarantined", "note replaced", "healed"]);
});

test("StateRepair: a CORRUPT alarm applied just after the replacement store arrived is cleared without a second replacement", async () => {
  const { repair, state } = await setUp();
  repair.tick(0);
  repair.storeReplaced();
  state.scoped.push(ID);
  repair.tick(50);
  assert.equal(repair.wantsStore, false);
  assert.deepEqual(state.done, ["note quarantined", "healed"]);
});

test("StateRepair: a member that starts with a replacement store clears its alarm, then resets isReplacementStore", async () => {
  const { repair, state, local } = await setUp();
  local.isReplacementStore = true;
  state.scoped.push(ID);
  assert.equal(repair.needsStore, false);
  repair.tick(0);
  assert.deepEqual(state.done, ["note quarantined", "healed"]);
  state.scoped.length = 0;
  repair.tick(50);
  assert.equal(local.isReplacementStore, false);
});

test("StateRepair: if a replacement store is corrupt too, isReplacementStore is reset and another store is requested", async () => {
  const { repair, local } = await setUp();
  local.isReplacementStore = true;
  repair.damaged(new Error("a record is gone"));
  assert.equal(repair.wantsStore, true);
  assert.equal(local.isReplacementStore, false);
});

// Regression: two members had each lost their store without knowing of the other, and passed
// leadership back and forth twenty times a second although three healthy members were available.
test("StateRepair: a quarantined leader rotates its transfer target by term among the most up-to-date peers", async () => {
  const { repair, state } = await setUp();
  state.scoped.push(ID);
  const targets = [5, 6, 7].map((term) => {
    state.term = term;
    repair.tick(term);
    repair.tick(term);
    return state.targets.splice(0);
  });
  assert.deepEqual(targets, [
    [3n, 3n],
    [1n, 1n],
    [3n, 3n],
  ]);
});

test("StateRepair: a restart during a rebuild from the WAL → an alarm counts only at the rebuild's end", async () => {
  const backend = new MemoryBackend();
  await setUp(backend, 0);
  const isQuarantinedAt = async (index: number, store: MemoryBackend): Promise<boolean> => {
    const { repair, state } = await setUp(store, index);
    state.scoped.push(ID);
    return repair.isQuarantined;
  };
  assert.equal(await isQuarantinedAt(4, backend), false);
  assert.equal(await isQuarantinedAt(7, backend), true);
  assert.equal(await isQuarantinedAt(4, new MemoryBackend()), true, "a store that only lags");
});
