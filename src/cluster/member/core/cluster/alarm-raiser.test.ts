import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import type { ApplyResponse } from "#apply";
import { errors } from "#errors";
import { AlarmAction, type AlarmMember, AlarmType, type RaftOperation } from "#wire";
import { AlarmRaiser } from "./alarm-raiser.ts";
import type { Waiter } from "../common/types.ts";

function setUp() {
  const proposed: { operation: RaftOperation; waiter: Waiter<ApplyResponse> }[] = [];
  const lines: string[] = [];
  const alarms = { isCapped: false, rows: [] as AlarmMember[] };
  const note = (message: string) => void lines.push(message);
  const logger = fakeLogger({ warn: note, error: note });
  const alarmSet = {
    get isCapped() {
      return alarms.isCapped;
    },
    list: () => alarms.rows,
  };
  const backend = { overlayBytes: 10, sizeBytes: () => ({ total: 90, inUse: 90 }) };
  const compactionWorker = { isFreeingSpace: false };
  const raiser = new AlarmRaiser({
    id: 1n,
    state: { current: { alarmSet, backend, compactionWorker, quota: { limitBytes: 100 } } },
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

// Regression: disk space came back before the alarm was applied, and the alarm then stayed.
test("AlarmRaiser: a NOSPACE in flight when disk space returns is awaited, then cleared (QU-02)", () => {
  const { proposed, alarms, raiser } = setUp();
  raiser.diskLow(false);
  assert.equal(raiser.diskRecovered(), false);
  alarms.rows = [{ memberId: 1n, alarm: AlarmType.NOSPACE }];
  proposed[0]?.waiter.done({ kind: "leaseCheckpoint" });
  assert.equal(raiser.diskRecovered(), false);
  const alarm = { action: AlarmAction.DEACTIVATE, memberId: 1n, alarm: AlarmType.NOSPACE };
  assert.deepEqual(proposed[1]?.operation, { kind: "alarm", alarm });
  alarms.rows = [];
  proposed[1]?.waiter.done({ kind: "leaseCheckpoint" });
  assert.equal(raiser.diskRecovered(), true);
});

// Regression: a member that restarted under NOSPACE with free disk space went on to clear every
// alarm that the quota raised.
test("AlarmRaiser: free disk space does not clear a NOSPACE raised by the quota (QU-02)", () => {
  const { proposed, alarms, raiser } = setUp();
  assert.equal(raiser.diskRecovered(), true);
  raiser.noSpace();
  assert.equal(raiser.diskRecovered(), true);
  alarms.rows = [{ memberId: 1n, alarm: AlarmType.NOSPACE }];
  proposed[0]?.waiter.done({ kind: "leaseCheckpoint" });
  assert.equal(raiser.diskRecovered(), true);
  assert.equal(proposed.length, 1);
  alarms.rows = [];
  raiser.diskLow(false);
  alarms.rows = [{ memberId: 1n, alarm: AlarmType.NOSPACE }];
  proposed[1]?.waiter.done({ kind: "leaseCheckpoint" });
  assert.equal(raiser.diskRecovered(), false, "the disk's own");
});

test("AlarmRaiser: NOSPACE for a full disk can switch between member-scoped and cluster-wide, but NOSPACE for the quota cannot", () => {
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
