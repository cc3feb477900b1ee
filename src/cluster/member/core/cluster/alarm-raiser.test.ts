import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import type { ApplyResponse } from "#apply";
import { errors } from "#errors";
import { AlarmAction, type AlarmMember, AlarmType, type RaftOperation } from "#wire";
import { MemoryBackend } from "../../../../../test/support/fakes/memory-backend.ts";
import { AlarmRaiser } from "./alarm-raiser.ts";
import type { Waiter } from "../common/types.ts";

function setUp(backend = new MemoryBackend(), rows: AlarmMember[] = []) {
  const proposed: { operation: RaftOperation; waiter: Waiter<ApplyResponse> }[] = [];
  const lines: string[] = [];
  const alarms = { isCapped: false, rows };
  const note = (message: string) => void lines.push(message);
  const logger = fakeLogger({ warn: note, error: note });
  const alarmSet = {
    get isCapped() {
      return alarms.isCapped;
    },
    list: () => alarms.rows,
  };
  const compactionWorker = { isFreeingSpace: false };
  const raiser = new AlarmRaiser({
    id: 1n,
    state: {
      current: { alarmSet, backend, compactionWorker, quota: { limitBytes: 100, usedBytes: 100 } },
    },
    proposer: { propose: (operation, waiter) => void proposed.push({ operation, waiter }) },
    logger,
  });
  return { proposed, lines, alarms, compactionWorker, raiser };
}

test("AlarmRaiser: an exceeded quota proposes and logs NOSPACE once (QU-02)", () => {
  const { proposed, lines, alarms, raiser } = setUp();
  raiser.noSpace();
  raiser.noSpace();
  assert.equal(proposed.length, 1);
  assert.equal(lines.length, 1);
  const alarm = { action: AlarmAction.ACTIVATE, memberId: 1n, alarm: AlarmType.NOSPACE };
  assert.deepEqual(proposed[0]?.operation, { kind: "alarm", alarm });
  alarms.isCapped = true;
  proposed[0]?.waiter.done({ kind: "leaseCheckpoint" });
  raiser.noSpace();
  assert.equal(proposed.length, 1, "it is raised");
  alarms.isCapped = false;
  raiser.noSpace();
  assert.equal(proposed.length, 2, "it was disarmed, and is raised again");
});

test("AlarmRaiser: an exceeded quota raises NOSPACE only after a running compaction", () => {
  const { proposed, compactionWorker, raiser } = setUp();
  compactionWorker.isFreeingSpace = true;
  raiser.noSpace();
  assert.equal(proposed.length, 0);
  compactionWorker.isFreeingSpace = false;
  raiser.noSpace();
  assert.equal(proposed.length, 1);
});

test("AlarmRaiser: a failed proposal is repeated at the next trigger", () => {
  const { proposed, raiser } = setUp();
  raiser.noSpace();
  proposed[0]?.waiter.refused(errors.Timeout);
  raiser.noSpace();
  assert.equal(proposed.length, 2);
});

test("AlarmRaiser: corruption raises this member's CORRUPT, even if another member has one (MA-01)", () => {
  const { proposed, alarms, raiser } = setUp();
  alarms.rows.push({ memberId: 2n, alarm: AlarmType.CORRUPT });
  raiser.damaged(new Error("bad checksum"));
  raiser.damaged(new Error("bad checksum"));
  raiser.noSpace();
  const raised = proposed.map(({ operation }) => operation.kind === "alarm" && operation.alarm);
  assert.deepEqual(
    raised.map((alarm) => alarm !== false && alarm.alarm),
    [AlarmType.CORRUPT, AlarmType.NOSPACE],
  );
  alarms.rows.push({ memberId: 1n, alarm: AlarmType.CORRUPT });
  proposed[0]?.waiter.done({ kind: "leaseCheckpoint" });
  raiser.damaged(new Error("bad checksum"));
  assert.equal(proposed.length, 2);
});

test("AlarmRaiser: NOSPACE from an operator → remembered over a restart, until it is disarmed", () => {
  const backend = new MemoryBackend();
  const { raiser } = setUp(backend);
  const alarm = { action: AlarmAction.ACTIVATE, memberId: 1n, alarm: AlarmType.NOSPACE };
  const isManualAfter = (change: object, memberPrefix = 1): boolean => {
    raiser.applied({ ...alarm, ...change }, { memberPrefix });
    return setUp(backend, [alarm]).raiser.isManual(1n);
  };
  assert.equal(isManualAfter({}), false);
  assert.equal(isManualAfter({ isManual: true }), true);
  assert.equal(isManualAfter({}), true, "the member's own proposal was committed late");
  assert.equal(isManualAfter({ action: AlarmAction.DEACTIVATE }), false);
  assert.equal(isManualAfter({}, 2), true, "raised through an etcd member");
});

test("AlarmRaiser: an operator's NOSPACE → learned from a snapshot, and forgotten once it has ended", () => {
  const backend = new MemoryBackend();
  const alarm = { action: AlarmAction.ACTIVATE, memberId: 1n, alarm: AlarmType.NOSPACE };
  const receiver = setUp(backend, [alarm]).raiser;
  setUp(backend).raiser.applied({ ...alarm, isManual: true }, { memberPrefix: 2 });
  receiver.storeReplaced();
  assert.equal(receiver.isManual(1n), true);
  assert.equal(setUp(backend).raiser.isManual(1n), false, "0.8.0 applied the disarm");
  assert.equal(setUp(backend, [alarm]).raiser.isManual(1n), false, "the member's own alarm");
});

test("AlarmRaiser: NOSPACE is not cleared while a proposal to raise it is in flight (QU-02)", () => {
  const { proposed, raiser } = setUp();
  raiser.diskLow(false);
  raiser.clearNoSpace(1n, "there is space");
  assert.equal(proposed.length, 1);
  proposed[0]?.waiter.done({ kind: "leaseCheckpoint" });
  raiser.clearNoSpace(1n, "there is space");
  const alarm = { action: AlarmAction.DEACTIVATE, memberId: 1n, alarm: AlarmType.NOSPACE };
  assert.deepEqual(proposed[1]?.operation, { kind: "alarm", alarm });
});

test("AlarmRaiser: NOSPACE for a full disk can switch between member-scoped and cluster-wide, but an operator's cannot", () => {
  const { proposed, alarms, raiser } = setUp();
  const raised = (): unknown => {
    const last = proposed.pop();
    if (last === undefined) return "nothing";
    last.waiter.done({ kind: "leaseCheckpoint" });
    const { alarm } = last.operation as RaftOperation & { kind: "alarm" };
    if (alarm.action === AlarmAction.DEACTIVATE) return ["cleared", raised()];
    alarms.rows = [{ memberId: 1n, alarm: alarm.alarm, isScoped: alarm.isScoped ?? false }];
    return alarm.isScoped ?? false;
  };
  const looks = [true, true, false, false, true].map((isScoped) => {
    raiser.diskLow(isScoped);
    return raised();
  });
  assert.deepEqual(looks, [["cleared", true], "nothing", false, "nothing", ["cleared", true]]);
  raiser.noSpace();
  assert.equal(raised(), false);
  const byHand = { action: AlarmAction.ACTIVATE, memberId: 1n, alarm: AlarmType.NOSPACE };
  raiser.applied({ ...byHand, isManual: true }, { memberPrefix: 1 });
  raiser.diskLow(true);
  assert.equal(raised(), "nothing");
});

// Regression: a member with a full disk was replaced, and its alarm blocked all writes for good.
test("AlarmRaiser: clears NOSPACE and CORRUPT of removed members only, once each", () => {
  const { proposed, alarms, raiser } = setUp();
  const rows = [
    { memberId: 0n, alarm: AlarmType.CORRUPT },
    { memberId: 2n, alarm: AlarmType.NOSPACE },
    { memberId: 3n, alarm: AlarmType.NOSPACE },
    { memberId: 3n, alarm: AlarmType.CORRUPT },
    { memberId: 3n, alarm: AlarmType.TIME_TRAVEL },
  ];
  alarms.rows.push(...rows);
  raiser.clearRemoved(new Set([3n]));
  raiser.clearRemoved(new Set([3n]));
  const cleared = proposed.map(({ operation }) => operation);
  const action = AlarmAction.DEACTIVATE;
  assert.deepEqual(
    cleared,
    [rows[2], rows[3]].map((row) => ({ kind: "alarm", alarm: { action, ...row } })),
  );
});
