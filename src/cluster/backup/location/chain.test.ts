import assert from "node:assert/strict";
import { test } from "node:test";
import { type Chain, planRestore, reachOf, type RestoreTarget } from "./chain.ts";
import { SEGMENTS_KEPT_MAX } from "../limits.ts";
import { nameSnapshotFile, nameSegmentFile } from "../format/names.ts";

/** In these files the revision is the index minus 10, and the time in seconds equals the index. */
function snapshot(index: number) {
  const file = nameSnapshotFile({ timeMs: index * 1000, revision: index - 10, index });
  return { ...file, path: file.name };
}

function segment(first: number, last: number) {
  const file = nameSegmentFile({ timeMs: last * 1000, revision: last - 10, first, last });
  return Object.assign(file, { path: file.name });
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
