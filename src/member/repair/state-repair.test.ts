import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "../../backend/index.ts";
import { UnresolvedMismatches, type EventLog } from "../../integrity/index.ts";
import type { Disk, Logger, Timers } from "../../io/index.ts";
import type { AlarmRaiser } from "../state/alarm-raiser.ts";
import type { AppliedLog } from "../log/applied-log.ts";
import type { ClusterService } from "../cluster/cluster-service.ts";
import type { Driver } from "../replication/driver.ts";
import type { LocalStore } from "../state/local-store.ts";
import { StateRepair } from "./state-repair.ts";

const ID = 2n;

/** A follower, `scoped`: who has the alarm for itself alone. */
function setUp() {
  const state = { scoped: [] as bigint[], done: [] as string[], term: 0, targets: [] as bigint[] };
  const local = {
    alarmSet: state,
    backend: { applied: { index: 7, term: 1 } },
    doubts: new UnresolvedMismatches(new MemoryBackend(), () => undefined),
    isReplacementStore: false,
    chain: { isKnown: false, adopt: () => false },
  };
  const driver = {
    get isLeader() {
      return state.term > 0;
    },
    get term() {
      return state.term;
    },
    applied: 7,
    storeCaughtUp: () => undefined,
    // The last one lags.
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
  const care = new StateRepair({
    id: ID,
    state: { current: local as unknown as LocalStore },
    driver: driver as unknown as Driver,
    cluster: {
      voters: [1n, ID, 3n, 4n],
      changes: { confState: { voters: [], learners: [] } },
    } as unknown as ClusterService,
    alarms: alarms as unknown as AlarmRaiser,
    isInstalling: () => false,
    resync: () => undefined,
    damage: undefined,
    timers: {} as Timers,
    eventLog: eventLog as unknown as EventLog,
    disk: {} as Disk,
    directory: "/data",
    appliedLog: {} as AppliedLog,
    logger: {} as Logger,
  });
  return { care, state, local };
}

// It took back its alarm at once, again and again, served what was wrong between, and would have no
// store: for good, or until its next start.
test("state care: a member that was far behind once, and sent a store, is found wrong later → it wants a store, and takes its alarm back with that alone", () => {
  const { care, state } = setUp();
  care.tick(0);
  care.storeReplaced();
  care.tick(50);
  state.scoped.push(ID);
  care.tick(100);
  assert.equal(care.isQuarantined, true);
  assert.equal(care.isApplyHeld, true);
  assert.equal(care.wantsStore, true);
  assert.deepEqual(state.done, ["note quarantined"]);
  care.storeReplaced();
  care.tick(150);
  assert.equal(care.isApplyHeld, false);
  assert.deepEqual(state.done, ["note quarantined", "note replaced", "healed"]);
});

test("state care: the alarm that led to a store is met when the store is there → it is taken back, without another", () => {
  const { care, state } = setUp();
  care.tick(0);
  care.storeReplaced();
  state.scoped.push(ID);
  care.tick(50);
  assert.equal(care.wantsStore, false);
  assert.deepEqual(state.done, ["note quarantined", "healed"]);
});

test("state care: it starts with a store that took the place of a wrong one → its alarm is taken back, once the alarm is gone the store is as any other", () => {
  const { care, state, local } = setUp();
  local.isReplacementStore = true;
  state.scoped.push(ID);
  assert.equal(care.isApplyHeld, false);
  care.tick(0);
  assert.deepEqual(state.done, ["note quarantined", "healed"]);
  state.scoped.length = 0;
  care.tick(50);
  assert.equal(local.isReplacementStore, false);
});

test("state care: a record of such a store is damaged → it wants another one, also after a restart", () => {
  const { care, local } = setUp();
  local.isReplacementStore = true;
  care.damaged(new Error("a record is gone"));
  assert.equal(care.wantsStore, true);
  assert.equal(local.isReplacementStore, false);
});

// Two members had lost their stores, each without knowing of the other. They handed the leadership
// to each other, twenty times a second, while three sound ones looked on.
test("state care: a damaged member leads, and others are equally far → another one in each term", () => {
  const { care, state } = setUp();
  state.scoped.push(ID);
  const targets = [5, 6, 7].map((term) => {
    state.term = term;
    care.tick(term);
    care.tick(term);
    return state.targets.splice(0);
  });
  assert.deepEqual(targets, [
    [3n, 3n],
    [1n, 1n],
    [3n, 3n],
  ]);
});
