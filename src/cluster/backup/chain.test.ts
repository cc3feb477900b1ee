import assert from "node:assert/strict";
import { test } from "node:test";
import { type Chain, planRestore, reachOf, type RestoreTarget } from "./chain.ts";
import { SEGMENTS_KEPT_MAX } from "./limits.ts";
import { nameSnapshotFile, nameSegmentFile } from "./names.ts";
import { expiredFiles } from "./retention.ts";

/** In these files the revision is the index minus 10, and the time in seconds equals the index. */
function snapshot(index: number) {
  return nameSnapshotFile({ timeMs: index * 1000, revision: index - 10, index });
}

function segment(first: number, last: number) {
  return nameSegmentFile({ timeMs: last * 1000, revision: last - 10, first, last });
}

const CHAIN: Chain = {
  directory: "/backups/a",
  snapshots: [snapshot(100), snapshot(200)],
  segments: [
    segment(90, 120),
    segment(121, 150),
    segment(121, 140),
    segment(151, 190),
    segment(191, 230),
  ],
};

function plan(target: RestoreTarget, chain = CHAIN): unknown {
  const { snapshot: chosen, segments } = planRestore(chain, target);
  return [chosen.index, ...segments.map(({ first, last }) => [first, last])];
}

test("planRestore: picks the newest snapshot at or before the target, and the WAL files up to it", () => {
  assert.deepEqual(plan({}), [200, [191, 230]]);
  assert.deepEqual(plan({ revision: 190 }), [200]);
  assert.deepEqual(plan({ revision: 191 }), [200, [191, 230]]);
  assert.deepEqual(plan({ revision: 130 }), [100, [90, 120], [121, 150]]);
  assert.deepEqual(plan({ timeMs: 150_000 }), [100, [90, 120], [121, 150]]);
  assert.deepEqual(plan({ timeMs: 189_999 }), [100, [90, 120], [121, 150]]);
  assert.equal(planRestore(CHAIN, { revision: 95 }).newestRevision, 220);
});

/** Regression: with daily snapshots and ten days of retention, each start blocked for seconds. */
test("reachOf and planRestore: handle the maximum number of archived WAL files quickly", () => {
  const segments = Array.from({ length: SEGMENTS_KEPT_MAX }, (_, at) =>
    segment(at + 101, at + 101),
  );
  const chain = { directory: "/b", snapshots: [snapshot(100)], segments };
  const before = process.cpuUsage();
  assert.equal(reachOf(chain), segments.at(-1));
  assert.equal(planRestore(chain, {}).segments.length, SEGMENTS_KEPT_MAX);
  // Measures CPU time, which ignores load: about 10 ms, or 10 s with a quadratic search.
  assert.ok(process.cpuUsage(before).user < 1_000_000);
});

test("planRestore: a target outside the backups is refused, with the range that they cover", () => {
  assert.throws(
    () => plan({ revision: 89 }),
    /oldest backup .*_r90_i100\.db.* later than revision 89/,
  );
  assert.throws(() => plan({ timeMs: 99_000 }), /later than 1970-01-01T00:01:39/);
  assert.throws(() => plan({ revision: 221 }), /reach revision 220, wanted 221/);
  const empty = { directory: "/backups/b", snapshots: [], segments: CHAIN.segments };
  assert.throws(() => plan({}, empty), /\/backups\/b holds no snapshot/);
});

test("planRestore: a missing WAL file is reported, unless the target is before the gap", () => {
  const holed = { ...CHAIN, snapshots: [snapshot(100)], segments: CHAIN.segments.toSpliced(3, 1) };
  const message =
    /entries 151 to 190 are missing from \/backups\/a: .*_i191-230\.wal .*--to-revision 140/;
  assert.throws(() => plan({}, holed), message);
  assert.throws(() => plan({ revision: 200 }, holed), message);
  assert.deepEqual(plan({ revision: 140 }, holed), [100, [90, 120], [121, 150]]);
  assert.deepEqual(plan({ timeMs: 200_000 }, holed), [100, [90, 120], [121, 150]]);
});

/** Regression: with retention equal to the period, each new snapshot removed all earlier files. */
test("expiredFiles: keeps the newest snapshot that is at least retentionMs old, and expires all earlier files", () => {
  const names = (nowMs: number): string[] => expiredFiles(CHAIN, { nowMs, retentionMs: 60_000 });
  // The state at time 199 s must still be restorable, which needs the first snapshot.
  assert.deepEqual(names(259_999), []);
  const first = [CHAIN.snapshots[0]?.name, ...CHAIN.segments.slice(0, 4).map(({ name }) => name)];
  assert.deepEqual(names(260_000), first);
  assert.deepEqual(names(9_000_000), first);
});

const DAY_MS = 86_400_000;

/** Log indices of the snapshots that one day of retention keeps, of ten days at four an hour. */
function keptOf(timeMsOf: (at: number) => number): number[] {
  const snapshots = Array.from({ length: 960 }, (_, at) =>
    nameSnapshotFile({ timeMs: timeMsOf(at), revision: at, index: at + 1 }),
  );
  const segments = snapshots.map(({ index }) => segment(index, index));
  const chain = { directory: "/b", snapshots, segments };
  const gone = new Set(expiredFiles(chain, { nowMs: 960 * 900_000, retentionMs: DAY_MS }));
  const isGone = ({ name }: { readonly name: string }): boolean => gone.has(name);
  assert.equal(segments.filter(isGone).length, snapshots.filter(isGone).length + 1);
  return snapshots.filter((file) => !isGone(file)).map(({ index }) => index);
}

/** Regression: one snapshot dated a year ahead kept all later WAL files from expiring. */
test("expiredFiles: one snapshot with a wrong time does not affect the others", () => {
  const wanted = Array.from({ length: 96 }, (_, at) => 865 + at);
  const right = (at: number): number => at * 900_000;
  assert.deepEqual(keptOf(right), wanted);
  assert.deepEqual(
    keptOf((at) => (at === 0 ? 365 * DAY_MS : right(at))),
    wanted,
  );
  assert.deepEqual(
    keptOf((at) => (at === 900 ? 1 : right(at))),
    wanted,
  );
});

/** Regression: with 30 days of retention, archiving stopped on the twelfth day. */
test("expiredFiles: above the WAL file limit, the oldest snapshot and its WAL files expire", () => {
  const segments = Array.from({ length: SEGMENTS_KEPT_MAX + 2 }, (_, at) =>
    segment(at + 2, at + 2),
  );
  const snapshots = [snapshot(1), snapshot(11), snapshot(21)];
  const chain = { directory: "/b", snapshots, segments };
  const gone = expiredFiles(chain, { nowMs: 30_000, retentionMs: 30 * DAY_MS });
  assert.deepEqual(
    gone,
    [snapshots[0], ...segments.slice(0, 10)].map((file) => file?.name),
  );
});
