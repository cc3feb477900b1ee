import assert from "node:assert/strict";
import { test } from "node:test";
import { Fixture } from "../../../../test/support/fixtures/backup.ts";
import { segmentAt, snapshotAt } from "../../../../test/support/fixtures/backup-files.ts";
import { lastFileOf } from "../location/chain.ts";
import { locatePlan } from "../restore/locate.ts";
import { shortfallOf } from "../restore/shortfall.ts";
import { type Mark, LogMarks } from "./log-marks.ts";

function markAt(second: number): Mark {
  return { index: second, term: 1, revision: second, timeMs: second * 1000, atMs: second * 1000 };
}

test("LogMarks: a backlog of any length is cut into a bounded number of evenly spaced files", () => {
  const logMarks = new LogMarks(10_000);
  for (let second = 1; second <= 100_000; second += 1) logMarks.record(markAt(second), 0);
  const steps: number[] = [];
  for (let index = 0; ;) {
    const end = logMarks.overdueAfter(index, Infinity);
    if (end === undefined) break;
    steps.push(end.index - index);
    index = end.index;
  }
  assert.ok(steps.length > 500 && steps.length <= 1_024, `${steps.length} files`);
  assert.equal(Math.max(...steps), 160);
});

test("LogMarks: entries that are archived in time are not cut", () => {
  const logMarks = new LogMarks(10_000);
  for (let second = 1; second <= 100; second += 1) {
    const archivedIndex = Math.max(0, second - 12);
    logMarks.record(markAt(second), archivedIndex);
    assert.equal(logMarks.overdueAfter(archivedIndex, second * 1000), undefined);
  }
});

const OUTAGES: Record<string, (fixture: Fixture) => () => unknown> = {
  full: ({ disk }) => {
    disk.capacityBytes = 0;
    return () => (disk.capacityBytes = Number.MAX_SAFE_INTEGER);
  },
  unreachable: ({ disk }) => {
    const { list } = disk;
    disk.list = () => Promise.reject(new Error("the server does not respond"));
    return () => (disk.list = list);
  },
};

for (const [outage, begin] of Object.entries(OUTAGES)) {
  test(`LogArchiver: the location was ${outage} for minutes → a restore to a time in between is at most a log period early`, async () => {
    const fixture = await Fixture.open();
    // The regular listing fails first, while a WAL file is open.
    await fixture.pass(27_000);
    const end = begin(fixture);
    const states: { timeMs: number; revision: number }[] = [];
    for (let round = 0; round < 12; round += 1) {
      await fixture.member.write(10);
      await fixture.pass(12_000);
      states.push({ timeMs: fixture.time.wallMs(), revision: fixture.member.position.revision });
    }
    end();
    await fixture.pass(30_000);
    for (const { timeMs, revision } of states) {
      const plan = await locatePlan(fixture.location, { timeMs });
      assert.deepEqual([lastFileOf(plan).revision, plan.shortfall], [revision, undefined]);
      assert.equal((await fixture.restore({ timeMs }, plan)).revision, revision);
    }
  });
}

test("LogArchiver: a file takes longer to store than the log period → the backups do not fall ever further behind", async () => {
  const fixture = await Fixture.open({ logPeriodMs: 1_000 });
  const { disk, member, time } = fixture;
  await fixture.pass(2_000);
  const list = disk.list.bind(disk);
  disk.list = async (path) => {
    for (let second = 0; second < 3; second += 1) {
      await member.write(1);
      time.advance(1_000);
    }
    return list(path);
  };
  const endMs = time.wallMs() + 300_000;
  while (time.wallMs() < endMs) {
    await member.write(1);
    await fixture.pass(1_000);
  }
  const lagMs = time.wallMs() - fixture.service.metrics.archivedTimeMs;
  assert.ok(lagMs < 30_000, `${lagMs} ms behind`);
  disk.list = list;
  await fixture.pass(3_000);
  assert.equal((await fixture.restore({})).revision, member.position.revision);
});

test("shortfallOf: names the time reached if writes from well before the target may be missing", () => {
  const reached = segmentAt(101, 110);
  const chain = {
    directory: "/b/x-1",
    snapshots: [snapshotAt(100)],
    segments: [reached, segmentAt(111, 900)],
  };
  assert.equal(shortfallOf(reached, chain, 120_000), undefined);
  assert.match(
    shortfallOf(reached, chain, 800_000) ?? "",
    /of 1970-01-01T00:01:50.000Z \(revision 110\), 690 s before --to-time.*00:15:00.000Z \(revision 900\)/,
  );
  assert.match(shortfallOf(reached, { ...chain, segments: [reached] }, 800_000) ?? "", /end there/);
  const idle = { ...chain, snapshots: [snapshotAt(100), snapshotAt(110, 850_000)] };
  assert.equal(shortfallOf(reached, idle, 800_000), undefined);
});
