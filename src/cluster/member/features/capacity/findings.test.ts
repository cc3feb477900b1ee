import assert from "node:assert/strict";
import { test } from "node:test";
import { type CapacityFacts, capacityFindings } from "./findings.ts";

const STORE = { total: 1_000, inUse: 500, quotaBytes: 5_000 };
const DISK = { totalBytes: 5_000, freeBytes: 1_200, reserveBytes: 100 };
const MEMORY = { limitBytes: 1_000, usedBytes: 700, stateShare: 0.8 };

function findingsWith(changes: Partial<CapacityFacts>) {
  return capacityFindings({
    ...{ name: "m1", place: undefined, history: { revision: 5 }, store: STORE, disk: DISK },
    ...{ memory: MEMORY, hasNoSpace: false, isDiskLow: false, slowSyncSeconds: undefined },
    refusesPuts: false,
    ...changes,
  });
}

const codesWith = (changes: Partial<CapacityFacts>) =>
  findingsWith(changes).map(({ state }) => state);

test("capacity: memory or disk run short → a warning for each, and none just before", () => {
  assert.deepEqual(codesWith({}), []);
  assert.deepEqual(codesWith({ memory: undefined, disk: undefined }), []);
  assert.deepEqual(codesWith({ memory: { ...MEMORY, usedBytes: 701 } }), ["memory-nearly-used"]);
  assert.deepEqual(codesWith({ memory: { ...MEMORY, stateShare: 0.81 } }), [
    "key-index-nearly-full",
  ]);
  assert.deepEqual(codesWith({ disk: { ...DISK, freeBytes: 1_199 } }), ["disk-nearly-full"]);
  assert.deepEqual(codesWith({ disk: { ...DISK, totalBytes: 4_999 } }), ["quota-exceeds-disk"]);
  assert.deepEqual(codesWith({ slowSyncSeconds: 0.256 }), ["slow-disk"]);
});

test("capacity: NOSPACE → every limit that is reached, and not the warnings before them", () => {
  const hasNoSpace = true;
  const [memory, store] = [
    { ...MEMORY, stateShare: 1 },
    { ...STORE, inUse: 5_000 },
  ];
  assert.deepEqual(codesWith({ hasNoSpace, memory }), ["key-index-full"]);
  assert.deepEqual(codesWith({ hasNoSpace, store }), ["quota-exceeded"]);
  const full = { hasNoSpace, isDiskLow: true, disk: { ...DISK, freeBytes: 1 } };
  assert.deepEqual(codesWith(full), ["disk-full"]);
  assert.deepEqual(codesWith({ ...full, store }), ["quota-exceeded", "disk-full"]);
});

test("capacity: the quota fills in space mode → the advice for a lower retention keeps that mode", () => {
  const history = { revision: 5, compactsForSpace: true };
  const [found] = findingsWith({ hasNoSpace: true, history, store: { ...STORE, inUse: 5_000 } });
  assert.match(found?.action ?? "", /mode=space with a lower --auto-compaction-retention/);
});

test("capacity: current values fill the quota → the advice begins with a delete, not a compaction", () => {
  const actionAt = (historyPercent: number) => {
    const history = { revision: 5, historyPercent, compactsForSpace: true };
    const store = { ...STORE, inUse: 5_000 };
    return findingsWith({ hasNoSpace: true, history, store })[0]?.action ?? "";
  };
  assert.match(actionAt(2), /^delete keys .* raise --quota-backend-bytes; only 2 % /);
  assert.doesNotMatch(actionAt(2), /retention/);
  assert.match(actionAt(10), /^discard the history for good/);
});

test("capacity: NOSPACE for this member's disk alone → a nearly used quota is not given as a cause", () => {
  const full = { hasNoSpace: true, isDiskOnlyCause: true, isDiskLow: true };
  assert.deepEqual(codesWith({ ...full, store: { ...STORE, inUse: 4_900 } }), ["disk-full"]);
  const memory = { ...MEMORY, stateShare: 0.9 };
  assert.deepEqual(codesWith({ ...full, memory }), ["key-index-nearly-full", "disk-full"]);
});

test("capacity: NOSPACE for the disk → the risk says whether puts are refused", () => {
  for (const isDiskOnlyCause of [true, false]) {
    const full = { hasNoSpace: true, isDiskLow: true, isDiskOnlyCause };
    assert.match(findingsWith(full)[0]?.risk ?? "", /^puts still work/);
    assert.match(findingsWith({ ...full, refusesPuts: true })[0]?.risk ?? "", /^puts are refused/);
  }
});

test("capacity: NOSPACE although no limit is reached → commands that end it", () => {
  const commandsAt = (isCompacted: boolean) =>
    findingsWith({ hasNoSpace: true, history: { revision: 5, isCompacted } })[0]?.commands;
  const disarm = "holdfast ctl alarm disarm";
  assert.deepEqual(commandsAt(false), ["holdfast ctl compaction --physical 5", disarm]);
  assert.deepEqual(commandsAt(true), [disarm]);
});

test("capacity: NOSPACE for the quota → names the prefixes as text, and needs no disarm", () => {
  const prefixes = [{ prefix: "/a\n/", bytes: 4_000 }];
  const [found] = findingsWith({ hasNoSpace: true, store: { ...STORE, inUse: 5_000 }, prefixes });
  assert.match(found?.problem ?? "", /"\/a\\n\/" 4\.0 kB/);
  assert.deepEqual(found?.commands, ["holdfast ctl compaction --physical 5"]);
});
