import assert from "node:assert/strict";
import { test } from "node:test";
import { segmentAt, snapshotAt } from "../../../../test/support/fixtures/backup-files.ts";
import { type Chain, endOf, type RestoreTarget } from "../location/chain.ts";
import { coverageOf } from "../location/coverage.ts";
import { planTimeline } from "./timeline.ts";

const FIRST: Chain = {
  directory: "/b/x-1",
  snapshots: [snapshotAt(100)],
  segments: [segmentAt(101, 120), segmentAt(121, 140)],
};
const SECOND: Chain = {
  directory: "/b/x-2",
  snapshots: [],
  segments: [segmentAt(121, 150), segmentAt(151, 170)],
};

function ends(target: RestoreTarget, chains = [FIRST, SECOND]): number[] {
  const { snapshot, segments } = planTimeline(chains, target);
  return [snapshot, ...segments].map(endOf);
}

test("planTimeline: follows the chain into the directory of the member that took over", () => {
  assert.deepEqual(ends({}), [100, 120, 150, 170]);
  assert.deepEqual(ends({ revision: 145 }), [100, 120, 150]);
  assert.deepEqual(ends({ timeMs: 160_000 }), [100, 120, 150]);
  assert.deepEqual(ends({ timeMs: 145_000 }), [100, 120, 140]);
  assert.equal(planTimeline([FIRST, SECOND], { revision: 130 }).directory, "/b/x-1");
  assert.throws(() => ends({ timeMs: 99_000 }), /oldest backup in \/b\/x-\*/);
});

test("planTimeline: a gap between two members' files is refused, rather than restoring the older state", () => {
  const late = { ...SECOND, segments: [segmentAt(151, 170)] };
  assert.throws(() => ends({}, [FIRST, late]), /entries 141 to 150 are missing.*--to-revision 140/);
  assert.deepEqual(ends({ timeMs: 160_000 }, [FIRST, late]), [100, 120, 140]);
});

test("planTimeline: a former uploader whose clock was ahead does not hide later backups", () => {
  const ahead = { ...FIRST, segments: [segmentAt(101, 140, 9_000_000)] };
  const next = { ...SECOND, snapshots: [snapshotAt(145)] };
  assert.deepEqual(ends({ timeMs: 160_000 }, [ahead, next]), [145, 150]);
});

test("coverageOf: finds single snapshots, ranges, and files after a gap", () => {
  const { ranges, stranded } = coverageOf({
    snapshots: [10, 50, 100, 130].map((index) => snapshotAt(index)),
    segments: [segmentAt(30, 40), segmentAt(95, 120), segmentAt(121, 140), segmentAt(151, 170)],
  });
  assert.deepEqual(
    ranges.map(({ first, last, snapshots }) => [first.revision, last.revision, snapshots]),
    [
      [10, 10, 1],
      [50, 50, 1],
      [100, 140, 2],
    ],
  );
  assert.equal(stranded?.last, 170);
  assert.equal(coverageOf(FIRST).stranded, undefined);
});
