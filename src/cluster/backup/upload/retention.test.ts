import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { segmentAt, snapshotAt } from "../../../../test/support/fixtures/backup-files.ts";
import { randomRuns } from "../../../../test/support/harness/long-suite.ts";
import {
  type Chain,
  lastFileOf,
  endOf,
  type SegmentFile,
  type SnapshotFile,
} from "../location/chain.ts";
import { planTimeline } from "../timelines/timeline.ts";
import { SEGMENTS_KEPT_MAX, SNAPSHOTS_MAX } from "../limits.ts";
import { expiredFiles, type Now, type RetentionPolicy } from "./retention.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const DAY: RetentionPolicy = { retentionMs: DAY_MS, periodMs: 900_000 };
const TIERS: RetentionPolicy = {
  ...DAY,
  retentionTiers: [
    { every: "hourly", keepMs: 7 * DAY_MS },
    { every: "daily", keepMs: 30 * DAY_MS },
  ],
};
const SEEDS = randomRuns(8, 300);

/** The time for a member that has just started. */
const atTime = (wallMs: number): Now => ({ wallMs, knownMs: () => 0 });
/** The time for a member that has run for a period, with a correct clock. */
const running = (wallMs: number): Now => ({ wallMs, knownMs: () => 900_000 });

/** Regression: with retention equal to the period, each new snapshot removed all earlier files. */
test("expiredFiles: keeps the newest snapshot that is at least retentionMs old, and expires all earlier files", () => {
  const snapshots = [snapshotAt(100), snapshotAt(200)];
  const segments = [segmentAt(90, 120), segmentAt(121, 190), segmentAt(191, 230)];
  const expired = (nowMs: number) => [
    ...expiredFiles([{ snapshots, segments }], { ...DAY, retentionMs: 60_000 }, running(nowMs)),
  ];
  // The state at time 199 s must still be restorable, which needs the first snapshot.
  assert.deepEqual(expired(259_999), []);
  assert.deepEqual(expired(260_000), [snapshots[0], segments[0], segments[1]]);
  assert.deepEqual(expired(9_000_000), expired(260_000));
});

/** Log indices of the snapshots that one day of retention keeps, of ten days at four an hour. */
function keptOf(timeMsOf: (at: number) => number): number[] {
  const snapshots = Array.from({ length: 960 }, (_, at) => snapshotAt(at + 1, timeMsOf(at)));
  const segments = snapshots.map(({ index }) => segmentAt(index, index));
  const gone = expiredFiles([{ snapshots, segments }], DAY, running(960 * 900_000));
  const isGone = (file: SnapshotFile | SegmentFile): boolean => gone.has(file);
  assert.equal(segments.filter(isGone).length, snapshots.filter(isGone).length + 1);
  return snapshots.filter((file) => !isGone(file)).map(({ index }) => index);
}

/** Regression: one snapshot dated a year ahead kept all later WAL files from expiring. */
test("expiredFiles: one snapshot with a wrong time keeps at most one more", () => {
  const wanted = Array.from({ length: 96 }, (_, at) => 865 + at);
  const right = (at: number): number => at * 900_000;
  assert.deepEqual(keptOf(right), wanted);
  assert.deepEqual(
    keptOf((at) => (at === 0 ? 365 * DAY_MS : right(at))),
    wanted,
  );
  assert.deepEqual(
    keptOf((at) => (at === 900 ? 1 : right(at))),
    [864, ...wanted],
  );
});

/** Regression: with 30 days of retention, archiving stopped on the twelfth day. */
test("expiredFiles: above the WAL file limit, the oldest snapshot and its WAL files expire", () => {
  const one = segmentAt(1, 1);
  const segments = Array.from({ length: SEGMENTS_KEPT_MAX + 2 }, (_, at) => ({
    ...one,
    first: at + 2,
    last: at + 2,
  }));
  const snapshots = [snapshotAt(1), snapshotAt(11), snapshotAt(21)];
  const policy = { ...DAY, retentionMs: 30 * DAY_MS };
  const gone = expiredFiles([{ snapshots, segments }], policy, atTime(30_000));
  assert.deepEqual([...gone], [snapshots[0], ...segments.slice(0, 10)]);
});

test("expiredFiles: the snapshot limit holds for each directory, and not at all for 'forever'", () => {
  const chain = () => ({
    snapshots: Array.from({ length: SNAPSHOTS_MAX + 1 }, (_, at) => snapshotAt(at + 1)),
    segments: [],
  });
  const indices = [...expiredFiles([chain(), chain()], DAY, atTime(HOUR_MS))].map(endOf);
  assert.deepEqual(indices, [1, 1]);
  assert.equal(expiredFiles([chain()], { ...DAY, retentionMs: Infinity }, atTime(HOUR_MS)).size, 0);
});

/** Members that take turns to back up one log, and prune after every snapshot. */
class Archive {
  chains: { directory: string; snapshots: SnapshotFile[]; segments: SegmentFile[] }[] = [
    1, 2, 3,
  ].map((id) => ({ directory: `/b/x-${id}`, snapshots: [], segments: [] }));
  nowMs = Date.parse("2026-01-01T00:07:00Z");
  index = 0;
  readonly #policy: RetentionPolicy;

  constructor(policy: RetentionPolicy) {
    this.#policy = policy;
  }

  get snapshots(): SnapshotFile[] {
    return this.chains.flatMap(({ snapshots }) => snapshots).sort((a, b) => a.index - b.index);
  }

  /** One period passes, in which `member` uploads. */
  step(member = 0, hasSnapshot = true): void {
    const chain = this.chains[member] ?? assert.fail();
    this.nowMs += this.#policy.periodMs;
    chain.segments.push(segmentAt(this.index + 1, this.index + 10, this.nowMs));
    if (hasSnapshot) chain.snapshots.push(snapshotAt(this.index + 5, this.nowMs));
    this.index += 10;
    const gone = expiredFiles(this.chains, this.#policy, atTime(this.nowMs));
    for (const one of this.chains) {
      one.snapshots = one.snapshots.filter((file) => !gone.has(file));
      one.segments = one.segments.filter((file) => !gone.has(file));
    }
  }

  run(ms: number): void {
    for (let left = ms; left > 0; left -= this.#policy.periodMs) this.step();
  }

  reach(target: { readonly revision?: number }): number {
    return endOf(lastFileOf(planTimeline(this.chains as Chain[], target)));
  }
}

test("expiredFiles: tiers keep the first snapshot of each hour for a week, and of each day for a month", () => {
  const archive = new Archive({ ...TIERS, periodMs: HOUR_MS / 2 });
  archive.run(33 * DAY_MS);
  const between = (youngDays: number, oldDays: number): string[] =>
    archive.snapshots
      .filter(({ timeMs }) => timeMs < archive.nowMs - youngDays * DAY_MS)
      .filter(({ timeMs }) => timeMs >= archive.nowMs - oldDays * DAY_MS)
      .map(({ name }) => name.slice(11, 16));
  assert.equal(between(0, 1).length, 48);
  assert.equal(between(1, 7).length, 6 * 24);
  assert.ok(between(1, 7).every((time) => time.endsWith(":07")));
  assert.deepEqual(between(7, 99), Array(23).fill("00:07"));
  assert.equal(archive.chains[0]?.segments.length, 49);
});

test("expiredFiles: weeks start on Monday, and months on the first", () => {
  const retentionTiers = [
    { every: "weekly", keepMs: 14 * DAY_MS },
    { every: "monthly", keepMs: 80 * DAY_MS },
  ] as const;
  const archive = new Archive({ retentionMs: 1, periodMs: DAY_MS, retentionTiers });
  archive.run(200 * DAY_MS);
  assert.deepEqual(
    archive.snapshots.map(({ name }) => name.slice(5, 10)),
    ["05-01", "06-01", "07-01", "07-06", "07-13", "07-19", "07-20"],
  );
});

test("expiredFiles: a clock jump or a long outage does not empty the tiers", () => {
  const archive = new Archive({ ...TIERS, periodMs: 6 * HOUR_MS });
  archive.run(32 * DAY_MS);
  const days = (): number => new Set(archive.snapshots.map(({ name }) => name.slice(0, 10))).size;
  for (const jumpMs of [400 * DAY_MS, -400 * DAY_MS, -5_000 * DAY_MS, 5_060 * DAY_MS]) {
    archive.nowMs += jumpMs;
    archive.run(DAY_MS);
    assert.ok(days() >= 28, `${days()} days after a jump of ${jumpMs} ms`);
  }
  archive.run(35 * DAY_MS);
  assert.ok(days() <= 32, `${days()} days: the misdated snapshots expire too`);
});

test("expiredFiles: the clock is wrong for a few periods → no snapshot goes earlier than with a right clock", () => {
  const retentionTiers = [{ every: "weekly", keepMs: 21 * DAY_MS }] as const;
  for (const jumpMs of [2 * DAY_MS, 400 * DAY_MS, -400 * DAY_MS]) {
    const policy = { retentionMs: DAY_MS, periodMs: 4 * HOUR_MS, retentionTiers };
    const [right, wrong] = [new Archive(policy), new Archive(policy)];
    for (const archive of [right, wrong]) archive.run(30 * DAY_MS);
    for (let step = 0; step < 30; step += 1) {
      wrong.nowMs += step === 0 ? jumpMs : step === 3 ? -jumpMs : 0;
      for (const archive of [right, wrong]) archive.step();
      const kept = new Set(wrong.snapshots.map(endOf));
      const lost = right.snapshots.filter((file, at, all) => {
        const isInWindow = file.timeMs >= right.nowMs - DAY_MS;
        return (isInWindow || file === all[0] || at === 1) && !kept.has(file.index);
      });
      assert.deepEqual(lost, [], `step ${step} after a jump of ${jumpMs} ms`);
    }
  }
});

test("expiredFiles: the clock jumps by a period just after a snapshot → the one before is kept", () => {
  const chain = { snapshots: [snapshotAt(1, 0), snapshotAt(2, DAY_MS)], segments: [] };
  const now = { wallMs: 9 * DAY_MS, knownMs: () => 60_000 };
  assert.equal(expiredFiles([chain], { ...DAY, periodMs: DAY_MS }, now).size, 0);
});

test("expiredFiles: no snapshot succeeds → files expire once both clocks say so", () => {
  const chain = { snapshots: [snapshotAt(1), snapshotAt(2)], segments: [] };
  const count = (wallMs: number, knownMs: number): number =>
    expiredFiles([chain], DAY, { wallMs, knownMs: () => knownMs }).size;
  assert.equal(count(2 * DAY_MS, HOUR_MS), 0);
  assert.equal(count(HOUR_MS, 2 * DAY_MS), 0);
  assert.equal(count(2 * DAY_MS, 2 * DAY_MS), 1);
});

test("expiredFiles: whoever uploads and whatever the clocks do, the newest state stays restorable", () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const prng = new Prng(seed);
    const hasJumps = seed % 2 === 0;
    const policy = {
      ...(prng.below(2) === 0 ? DAY : TIERS),
      periodMs: (1 + prng.below(9)) * HOUR_MS,
    };
    const archive = new Archive(policy);
    const times: { readonly timeMs: number; readonly revision: number }[] = [];
    let member = 0;
    let failures = 0;
    archive.step();
    for (let step = 0; step < 200; step += 1) {
      if (prng.below(10) === 0) member = prng.below(3);
      if (prng.below(40) === 0) failures = prng.below(30);
      if (hasJumps && prng.below(20) === 0) archive.nowMs += (prng.below(800) - 400) * DAY_MS;
      archive.step(member, failures <= 0);
      failures -= 1;
      assert.equal(archive.reach({}), archive.index, `seed ${seed}`);
      if (hasJumps) continue;
      times.push({ timeMs: archive.nowMs, revision: archive.index });
      const oldest = times.find(({ timeMs }) => timeMs >= archive.nowMs - DAY_MS);
      assert.equal(archive.reach(oldest ? { revision: oldest.revision } : {}), oldest?.revision);
      const ageMs = archive.nowMs - (archive.snapshots[0]?.timeMs ?? 0);
      if (policy.retentionTiers === undefined) assert.ok(ageMs <= DAY_MS + 90 * policy.periodMs);
    }
  }
});
