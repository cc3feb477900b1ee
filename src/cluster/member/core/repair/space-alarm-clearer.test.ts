import assert from "node:assert/strict";
import { test } from "node:test";
import { type AlarmMember, AlarmType } from "#wire";
import { SpaceAlarmClearer } from "./space-alarm-clearer.ts";

/** Member 1 leads, and has a quota of 1 000 bytes. */
function setUp(alarm: Partial<AlarmMember> = {}) {
  const world = { usedBytes: 0, hasDiskSpace: true, isManual: false, isConnected: false };
  const cleared: bigint[] = [];
  const alarms = {
    refusedBytes: 50 as number | undefined,
    isManual: () => world.isManual,
    clearNoSpace: (id: bigint) => void cleared.push(id),
  };
  const list = () => [{ memberId: 1n, alarm: AlarmType.NOSPACE, ...alarm }];
  const clearer = new SpaceAlarmClearer({
    id: 1n,
    state: { current: { alarmSet: { list } } },
    raft: { isLeader: true, leader: 1n },
    network: { connectedSinceMs: () => (world.isConnected ? 0 : undefined) },
    alarms,
    hasDiskSpace: () => world.hasDiskSpace,
    hasCapacity: (costBytes, share) => world.usedBytes + costBytes < share * 1_000,
  });
  const clearsAt = (nowMs: number, change: Partial<typeof world> = {}): boolean => {
    Object.assign(world, change);
    clearer.tick(nowMs);
    return cleared.splice(0).length > 0;
  };
  return { alarms, clearsAt };
}

test("SpaceAlarmClearer: the quota's alarm → held, then cleared once the write fits well", () => {
  const { clearsAt } = setUp();
  assert.deepEqual([clearsAt(0), clearsAt(4_999)], [false, false]);
  assert.equal(clearsAt(5_000, { usedBytes: 850 }), false);
  assert.equal(clearsAt(5_000, { usedBytes: 849, hasDiskSpace: false }), false);
  assert.equal(clearsAt(5_000, { hasDiskSpace: true }), true);
  assert.deepEqual([clearsAt(6_000, { isManual: true }), clearsAt(1e9)], [false, false]);
});

test("SpaceAlarmClearer: the disk's alarm → cleared with free space, unless the quota is full", () => {
  const { alarms, clearsAt } = setUp();
  alarms.refusedBytes = undefined;
  assert.equal(clearsAt(0, { usedBytes: 1_000 }), false);
  assert.equal(clearsAt(0, { usedBytes: 999 }), true);
});

test("SpaceAlarmClearer: another member's alarm → cleared only if it stops puts, and the member stays away", () => {
  const { clearsAt } = setUp({ memberId: 2n });
  clearsAt(0);
  assert.equal(clearsAt(30_000, { isConnected: true }), false);
  assert.equal(clearsAt(30_001, { isConnected: false }), false);
  assert.equal(clearsAt(60_001, { usedBytes: 900 }), false);
  assert.equal(clearsAt(60_001, { usedBytes: 899 }), true);
  const scoped = setUp({ memberId: 2n, isScoped: true });
  assert.deepEqual([scoped.clearsAt(0), scoped.clearsAt(1e9)], [false, false]);
});
