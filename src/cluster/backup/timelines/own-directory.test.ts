import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { ManualTime, SimulatedDisk } from "#fakes";
import {
  DIRECTORY,
  FakeMember,
  Fixture,
  INCARNATION,
  locationAt,
  recordingLogger,
  SETTINGS,
} from "../../../../test/support/fixtures/backup.ts";
import { endOf, lastFileOf } from "../location/chain.ts";
import { readInventory } from "../restore/inventory.ts";
import { CHECK_MS } from "../limits.ts";
import { locatePlan } from "../restore/locate.ts";
import { nameSnapshotFile, nameSegmentFile, plainNameOf } from "../format/names.ts";
import { OwnDirectory } from "./own-directory.ts";

const SECOND = "/backups/00112233445566aa.2-8e9e";
const IN_FIRST = { incarnation: `${INCARNATION}.1` };
const IN_SECOND = { incarnation: `${INCARNATION}.2` };
const ASKS = /forked timelines[^]*incarnation \w+\.1: [^]*incarnation \w+\.2: [^]*--incarnation/;

/** A member with 20 writes that are the same for every `seed`, then `count` that depend on it. */
async function grown(seed: number, count: number): Promise<FakeMember> {
  const member = await FakeMember.open(1);
  await member.write(20);
  for (let at = 0; at < count; at += 1) {
    await member.apply({
      kind: "leaseCheckpoint",
      checkpoints: [{ id: BigInt(seed), remainingTtlSeconds: 1 }],
    });
  }
  return member;
}

/**
 * Regression: a member was restored from a disk copy to undo a change. Its new timeline went into
 * the old directory, whose log was longer, so the next restore brought the change back and lost the
 * later writes.
 */
test("OwnDirectory: a member restored from a disk copy gets a new directory, and a restore asks", async () => {
  for (const countSince of [5, 40]) {
    const undone = new Fixture(await grown(1, 20), SETTINGS);
    await undone.pass(2_000);
    await undone.member.apply({ kind: "leaseCheckpoint", checkpoints: [] });
    await undone.pass(12_000);
    undone.killService();
    const back = new Fixture(await grown(2, countSince), SETTINGS, undone.disk);
    back.time.advance(60_000);
    await back.pass(12_000);
    await back.member.write(3);
    await back.pass(12_000);
    assert.deepEqual(await back.disk.list("/backups"), [DIRECTORY, SECOND].map(nameOf));
    await assert.rejects(locatePlan(back.location, {}), ASKS);
    assert.equal((await locatePlan(back.location, IN_SECOND)).directory, SECOND);
    back.killService();
    back.start();
    await back.pass(12_000);
    assert.equal((await back.disk.list("/backups")).length, 2, "it goes on there");
  }
});

/**
 * Regression: all members were restored from disk copies, one by one. The first waited long for
 * quorum, and then archived its new timeline into the old directory.
 */
test("OwnDirectory: a restored member gets a new directory even if quorum returns much later", async () => {
  const undone = new Fixture(await grown(1, 20), SETTINGS);
  await undone.pass(2_000);
  await undone.member.apply({ kind: "leaseCheckpoint", checkpoints: [] });
  await undone.pass(12_000);
  undone.killService();
  const member = await grown(2, 5);
  const met = Promise.withResolvers<boolean>();
  member.published = met.promise;
  const back = new Fixture(member, SETTINGS, undone.disk);
  back.time.advance(60_000);
  back.start();
  for (let second = 0; second < 60; second += 1) {
    back.time.advance(1_000);
    await back.settle();
  }
  met.resolve(true);
  await member.write(3);
  await back.pass(24_000);
  const plan = await locatePlan(back.location, IN_SECOND);
  assert.equal(plan.directory, SECOND);
  assert.equal(plan.segments.at(-1)?.last ?? plan.snapshot.index, member.position.applied.index);
});

/** Regression: a member that joined a rolled-back cluster archived into the old log's directory. */
test("OwnDirectory: a member that joins members restored from disk copies uses the same numbered directory suffix", async () => {
  const disk = new SimulatedDisk();
  const put = async (directory: string, names: readonly { readonly name: string }[]) => {
    await disk.makeDirectory(directory);
    for (const { name } of names) await (await disk.open(`${directory}/${name}`, "create")).close();
  };
  const snapshot = (index: number, timeMs: number) =>
    nameSnapshotFile({ timeMs, revision: index, index });
  const segment = (first: number, last: number, timeMs: number) =>
    nameSegmentFile({ timeMs, revision: last, first, last });
  await put(DIRECTORY, [snapshot(100, 100), segment(101, 900, 500)]);
  await put(SECOND, [snapshot(100, 600), segment(101, 300, 700)]);
  const source = Object.assign(await FakeMember.open(), { id: 0x4n });
  const location = locationAt(disk, "/backups");
  await source.write(309);
  const [clock, logger] = [new ManualTime(0), recordingLogger([])];
  const parts = { source, location, clock, logger, entropy: new Prng(1), settings: {} };
  const own = `/backups/${await new OwnDirectory(parts, { timelineConflict: undefined }).update()}`;
  await put(own, [snapshot(250, 650), segment(251, 310, 710)]);
  const { directory, segments } = await locatePlan(location, IN_SECOND);
  assert.deepEqual([directory, segments.at(-1)?.last], [own, 310]);
});

test("OwnDirectory: a member joins by a snapshot, beside a copy's backups → continues its cluster's timeline", async () => {
  const kept = new Fixture(await grown(1, 0), SETTINGS);
  await kept.pass(12_000);
  kept.killService();
  await kept.disk.makeDirectory(SECOND);
  const { name } = nameSnapshotFile({ timeMs: 100, revision: 900, index: 900 });
  await (await kept.disk.open(`${SECOND}/${name}`, "create")).close();
  await kept.member.write(5);
  const firstIndex = kept.member.position.applied.index + 1;
  const source = Object.assign(await kept.member.clone(1), { id: 0x4n, firstIndex });
  const [{ location, time: clock }, logger] = [kept, recordingLogger([])];
  const parts = { source, location, clock, logger, entropy: new Prng(1), settings: {} };
  const directory = await new OwnDirectory(parts, { timelineConflict: undefined }).update();
  assert.equal(directory, `${INCARNATION}-4`);
});

test("OwnDirectory: a copy's directory gets its first file late → the next check reports it", async () => {
  for (const emptyChecks of [1, 6]) {
    const [disk, clock] = [new SimulatedDisk(), new ManualTime(0)];
    const metrics: { timelineConflict: { own: string; others: readonly string[] } | undefined } = {
      timelineConflict: undefined,
    };
    const [source, location] = [await grown(1, 0), locationAt(disk, "/backups")];
    const [logger, entropy] = [recordingLogger([]), new Prng(1)];
    const parts = { source, location, clock, logger, entropy, settings: {} };
    const own = new OwnDirectory(parts, metrics);
    const check = async () => {
      clock.advance(CHECK_MS);
      await own.update();
      return metrics.timelineConflict?.others;
    };
    await disk.makeDirectory(SECOND);
    for (let count = 0; count < emptyChecks; count += 1) assert.equal(await check(), undefined);
    const { name } = nameSnapshotFile({ timeMs: 100, revision: 900, index: 900 });
    await (await disk.open(`${SECOND}/${name}`, "create")).close();
    assert.deepEqual(await check(), [`/backups/${INCARNATION}.2-*`]);
  }
});

/** An idle member whose writes are all archived. */
async function archived(settings = {}, coding: Fixture["coding"] = {}): Promise<Fixture> {
  const fixture = await Fixture.open(settings);
  fixture.coding = coding;
  await fixture.pass(2_000);
  await fixture.member.write(20);
  await fixture.pass(12_000);
  return fixture;
}

async function cloneOf(original: Fixture): Promise<Fixture> {
  const clone = new Fixture(await original.member.clone(7), original.settings, original.disk);
  clone.coding = original.coding;
  clone.time.advance(original.time.wallMs() - clone.time.wallMs());
  return clone;
}

async function passTogether(fixtures: readonly Fixture[], seconds: number, writes = 0) {
  for (let second = 0; second < seconds; second += 1) {
    for (const fixture of fixtures) await fixture.member.write(writes);
    await Promise.all(fixtures.map((fixture) => fixture.pass(1_000)));
  }
}

/** Restores from the timeline that the member reports as its own, or from the only one. */
async function assertRestoresOwn(fixture: Fixture): Promise<void> {
  const own = /(\w+)(\.\d+)?-\*$/.exec(fixture.service.metrics.timelineConflict?.own ?? "");
  const target = own === null ? {} : { incarnation: `${own[1]}${own[2] ?? ".1"}` };
  const plan = await locatePlan(fixture.location, target);
  assert.equal(endOf(lastFileOf(plan)), fixture.member.position.applied.index);
  assert.equal((await fixture.restore({}, plan)).revision, fixture.member.position.revision);
}

for (const isCompressed of [false, true]) {
  test(`OwnDirectory: a clone continues the member's directory → the member moves, and retention spares both (compressed: ${isCompressed})`, async () => {
    const real = await archived({ periodMs: 20_000, retentionMs: 20_000 }, { isCompressed });
    const clone = await cloneOf(real);
    await clone.pass(1_000);
    await clone.member.write(30);
    await clone.pass(12_000);
    const clones = await real.disk.list(DIRECTORY);
    await real.member.write(2);
    await real.pass(100_000);
    assert.deepEqual(await real.disk.list(DIRECTORY), clones);
    for (const target of [{}, { incarnation: INCARNATION }, { revision: 5 }, { revision: 1e6 }]) {
      await assert.rejects(locatePlan(real.location, target), ASKS);
    }
    const { timelines, ambiguity } = await readInventory(real.location);
    assert.deepEqual(
      timelines.map(({ id }) => ({ incarnation: id })),
      [IN_FIRST, IN_SECOND],
    );
    assert.match(ambiguity ?? "", /forked timelines/);
    await assertRestoresOwn(real);
    const plan = await locatePlan(real.location, IN_FIRST);
    assert.equal((await real.restore({}, plan)).revision, clone.member.position.revision);
    await real.disk.remove(DIRECTORY);
    await real.pass(31_000);
    assert.equal(real.service.metrics.timelineConflict, undefined, "the remedy works");
    await assertRestoresOwn(real);
  });
}

test("OwnDirectory: an operator unpacks the member's files in their directory → they are not taken for a clone's", async () => {
  const real = await archived({}, { isCompressed: true });
  await real.member.write(5);
  await real.pass(12_000);
  const { snapshots, segments } = await real.chain();
  for (const { path } of [...snapshots, ...segments]) {
    await real.location.store.write(plainNameOf(path), real.location.read(path));
  }
  await real.member.write(5);
  await real.pass(40_000);
  assert.deepEqual(await real.disk.list("/backups"), [nameOf(DIRECTORY)]);
  assert.equal(real.service.metrics.timelineConflict, undefined);
});

test("OwnDirectory: a clone of an older image → the idle member reports it, and keeps its directory at a restart", async () => {
  const real = await archived();
  const clone = await cloneOf(real);
  clone.member.term += 1;
  await real.member.write(5);
  await real.pass(12_000);
  await clone.pass(1_000);
  await clone.member.write(30);
  await clone.pass(12_000);
  const expected = {
    own: `/backups/${INCARNATION}-*`,
    others: [`/backups/${INCARNATION}.2-*`],
    reason: "missing-writes",
  };
  await real.pass(31_000);
  assert.deepEqual(real.service.metrics.timelineConflict, expected);
  real.killService();
  await real.member.write(50);
  await real.pass(12_000);
  assert.deepEqual(real.service.metrics.timelineConflict, expected);
  await assertRestoresOwn(real);
});

test("OwnDirectory: two copies run in lockstep → each ends up with a timeline of its own", async () => {
  const real = await archived({}, { isCompressed: true });
  const clone = await cloneOf(real);
  clone.time.advance(3);
  await passTogether([real, clone], 60, 1);
  await passTogether([real, clone], 40);
  assert.notEqual(
    real.service.metrics.timelineConflict?.own,
    clone.service.metrics.timelineConflict?.own,
  );
  for (const fixture of [real, clone]) await assertRestoresOwn(fixture);
});

test("locatePlan: two copies wrote to one directory unnoticed → the restore names both files", async () => {
  const real = await archived();
  const clone = new Fixture(
    await real.member.clone(7),
    { ...SETTINGS, location: "/clone" },
    real.disk,
  );
  clone.time.advance(20_000);
  await clone.pass(2_000);
  for (const [fixture, count] of [
    [clone, 30],
    [real, 3],
  ] as const) {
    await fixture.member.write(count);
    await fixture.pass(30_000);
  }
  const from = DIRECTORY.replace("/backups", "/clone");
  const name = (await real.disk.list(from)).find((one) => one.includes("_log_"));
  await real.location.store.write(
    `${nameOf(DIRECTORY)}/${name}`,
    clone.location.store.read(`${nameOf(DIRECTORY)}/${name}`),
  );
  const message = /differ at entry 24:\n.*_i22-24_e\w+\.wal.*\n.*_i22-51_e\w+\.wal/;
  await assert.rejects(locatePlan(real.location, {}), message);
  await locatePlan(real.location, { revision: 5 });
  await real.disk.remove(`${DIRECTORY}/${name}`);
  await assertRestoresOwn(real);
});

/** Adds the first snapshot of a cluster that was restored from the backups. */
async function addRestored({ disk, time }: Fixture, laterMs = 0): Promise<void> {
  const { name } = nameSnapshotFile({ timeMs: time.wallMs() + laterMs, revision: 1e9, index: 5 });
  await disk.makeDirectory("/backups/ffff-1");
  await (await disk.open(`/backups/ffff-1/${name}`, "create")).close();
}

test("OwnDirectory: a restored copy backs up beside an idle cluster → reported, and a restore asks until the copy has run alone for a day", async () => {
  const real = await archived();
  await addRestored(real);
  await real.pass(31_000);
  assert.deepEqual(real.service.metrics.timelineConflict?.others, ["/backups/ffff-*"]);
  await assert.rejects(locatePlan(real.location, {}), /ran at the same time/);
  await addRestored(real, 25 * 3_600_000);
  assert.equal((await locatePlan(real.location, {})).directory, "/backups/ffff-1");
});

test("OwnDirectory: a member without a quorum does not take the cluster that replaced it for a copy", async () => {
  const old = await archived();
  old.member.readIndex = (waiter) => waiter.refused(new Error("no leader"));
  await addRestored(old);
  await old.pass(31_000);
  assert.equal(old.service.metrics.timelineConflict, undefined);
  assert.equal((await locatePlan(old.location, {})).directory, "/backups/ffff-1");
});

for (const isRestarted of [false, true]) {
  test(`OwnDirectory: the cluster gets its incarnation after the first backups → they are one history (restarted: ${isRestarted})`, async () => {
    const fixture = new Fixture(await FakeMember.empty(), SETTINGS);
    const { member } = fixture;
    member.incarnation = undefined;
    await member.write(5);
    await fixture.pass(35_000);
    await member.write(10);
    const early = member.position.revision;
    await fixture.pass(12_000);
    if (isRestarted) fixture.killService();
    await member.apply({ kind: "clusterVersionSet", version: "3.7.0", incarnation: INCARNATION });
    member.incarnation = INCARNATION;
    await member.write(10);
    await fixture.pass(40_000);
    assert.deepEqual(await fixture.disk.list("/backups"), [nameOf(DIRECTORY), "cdf8-8e9e"]);
    assert.equal(fixture.service.metrics.timelineConflict, undefined);
    const { timelines, ambiguity } = await readInventory(fixture.location);
    assert.deepEqual([timelines.map(({ id }) => id), ambiguity], [[INCARNATION], undefined]);
    await assertRestoresOwn(fixture);
    const target = { revision: early - 1 };
    const plan = await locatePlan(fixture.location, target);
    assert.equal((await fixture.restore(target, plan)).revision, early - 1);
  });
}

test("OwnDirectory: a cluster with the same cluster ID that started empty is not linked to the backups from before", async () => {
  const before = new Fixture(await FakeMember.empty(), SETTINGS);
  before.member.incarnation = undefined;
  await before.member.write(30);
  await before.pass(35_000);
  const empty = new Fixture(await FakeMember.open(2), SETTINGS, before.disk);
  await empty.member.write(3);
  empty.time.advance(60_000);
  await empty.pass(2_000);
  await assert.rejects(locatePlan(empty.location, {}), /unrelated cluster incarnations/);
});

test("OwnDirectory: the uploader lacks the log of the backups from before the incarnation → linked only if it has imported writes", async () => {
  for (const isImported of [true, false]) {
    const before = new Fixture(await FakeMember.empty(), SETTINGS);
    before.member.incarnation = undefined;
    await before.member.write(30);
    await before.pass(35_000);
    before.killService();
    const repaired = await FakeMember.open(2);
    await repaired.write(50);
    repaired.firstIndex = repaired.position.applied.index;
    const spans = [{ name: "abc", index: repaired.firstIndex, writes: 10 }];
    const current = { spans, waived: [], unnamedUpTo: isImported ? 40 : 0, revision: 51 };
    Object.defineProperty(repaired, "lineageRecorder", { value: { current } });
    const after = new Fixture(repaired, SETTINGS, before.disk);
    after.time.advance(60_000);
    await after.pass(2_000);
    const names = await after.disk.list(DIRECTORY);
    assert.equal(names.includes("continues_cdf8"), isImported);
  }
});

function nameOf(path: string): string {
  return path.replace("/backups/", "");
}
