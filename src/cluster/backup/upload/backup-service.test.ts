import assert from "node:assert/strict";
import { test } from "node:test";
import { hashRows } from "#mvcc";
import { BboltFile } from "#snapshot";
import { SimulatedDisk } from "#fakes";
import { emptyPutRequest } from "#wire";
import { readMeta } from "../format/snapshot-reader.ts";
import {
  DIRECTORY,
  FakeMember,
  Fixture,
  SETTINGS,
} from "../../../../test/support/fixtures/backup.ts";
import { randomRuns } from "../../../../test/support/harness/long-suite.ts";

/** The long suite runs more seeds. */
const SEEDS = Number(process.env["BACKUP_SEEDS"] ?? randomRuns(1, 20));

async function hashOf(fixture: Fixture, path: string) {
  const file = await fixture.disk.open(path, "read");
  const db = await BboltFile.open(file);
  const { compactRevision } = await readMeta(db);
  return hashRows({ open: () => db.rows("key"), revision: 0, compactRevision });
}

test("BackupService: takes and verifies a snapshot at start, then archives the WAL", async () => {
  const fixture = await Fixture.open();
  await fixture.member.write(40);
  await fixture.pass(2_000);
  const { snapshots } = await fixture.chain();
  assert.equal(snapshots.length, 1);
  assert.match(snapshots[0]?.name ?? "", /^2026-11-21T15:00:0\d\.\d{3}Z_etcd_r\d+_i41\.db$/);
  await fixture.member.write(25);
  await fixture.pass(12_000);
  const { segments } = await fixture.chain();
  assert.deepEqual(
    segments.map(({ first, last, revision }) => [first, last, revision]),
    [[42, 66, fixture.member.position.revision]],
  );
  assert.equal(fixture.service.metrics.snapshots, 1);
  assert.equal(fixture.service.metrics.segments, 1);
  assert.equal(fixture.service.metrics.archivedIndex, 66);
  assert.ok((await fixture.disk.list(DIRECTORY)).every((name) => !name.endsWith(".part")));
});

test("BackupService: every backed-up revision restores to the HashKV that the cluster had", async () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const fixture = await Fixture.open({ periodMs: 60_000 }, seed);
    for (let round = 0; round < 12; round += 1) {
      await fixture.member.write(9);
      await fixture.pass(11_000);
    }
    const { snapshots, segments } = await fixture.chain();
    assert.ok(
      snapshots.length >= 2 && segments.length >= 6,
      `${snapshots.length}, ${segments.length}`,
    );
    const oldest = snapshots[0]?.revision ?? 0;
    const newest = segments.at(-1)?.revision ?? 0;
    for (let revision = oldest; revision <= newest; revision += 1) {
      const { path, revision: restored } = await fixture.restore({ revision });
      assert.equal(restored, revision);
      const found = await hashOf(fixture, path);
      const wanted = fixture.member.hashes.get(revision);
      assert.ok(typeof found !== "string");
      assert.equal(found.hashRevision, revision);
      // The hash depends on the compaction revision, which can change without a new revision.
      if (found.compactRevision === wanted?.compactRevision) assert.equal(found.hash, wanted.hash);
    }
    const { path } = await fixture.restore({});
    assert.deepEqual(await hashOf(fixture, path), await fixture.member.maintenance.hashKv(0));
  }
});

test("BackupService: after a corrupt newest snapshot is removed, the previous one restores the latest state", async () => {
  const fixture = await Fixture.open();
  for (let round = 0; round < 3; round += 1) {
    await fixture.member.write(20);
    await fixture.pass(500_000);
  }
  const { snapshots } = await fixture.chain();
  const path = `${DIRECTORY}/${snapshots.at(-1)?.name}`;
  fixture.disk.flip(path, 5_000, 3);
  await assert.rejects(fixture.restore({}), /is corrupt/);
  await fixture.disk.remove(path);
  assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
});

test("BackupService: a restore to a given time yields the state of the last backup file up to that time", async () => {
  const fixture = await Fixture.open();
  await fixture.pass(1_000);
  const revisions: [number, number][] = [];
  for (let round = 0; round < 4; round += 1) {
    await fixture.member.write(10);
    await fixture.pass(12_000);
    revisions.push([fixture.time.wallMs(), fixture.member.position.revision]);
  }
  for (const [timeMs, revision] of revisions) {
    assert.equal((await fixture.restore({ timeMs })).revision, revision);
  }
});

/** Regression: a snapshot was dated when it was requested, but also held later writes. */
test("BackupService: a restore to a time before a snapshot finished opening excludes writes made after that time", async () => {
  const fixture = await Fixture.open({ periodMs: 60_000 });
  await fixture.member.write(20);
  await fixture.pass(15_000);
  const { member, time } = fixture;
  const openBboltSnapshot = member.openBboltSnapshot.bind(member);
  let before = { timeMs: 0, revision: 0 };
  member.openBboltSnapshot = async () => {
    before = { timeMs: time.wallMs() + 100, revision: member.position.revision };
    time.advance(200);
    await member.write(5);
    return openBboltSnapshot();
  };
  await fixture.pass(60_000);
  assert.ok(before.revision > 0);
  assert.equal((await fixture.restore({ timeMs: before.timeMs })).revision, before.revision);
});

test("BackupService: a restart continues the WAL archive without a gap or an early snapshot", async () => {
  const fixture = await Fixture.open();
  await fixture.member.write(20);
  await fixture.pass(12_000);
  await fixture.member.write(20);
  await fixture.pass(2_000);
  const closing = fixture.service.close();
  await fixture.settle();
  await closing;
  assert.equal(fixture.service.metrics.archivedIndex, 41);
  await fixture.member.write(20);
  fixture.start();
  await fixture.pass(12_000);
  assert.equal((await fixture.chain()).snapshots.length, 1);
  assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
  await fixture.pass(900_000);
  assert.equal((await fixture.chain()).snapshots.length, 2);
});

test("BackupService: the last WAL entries cannot be archived at shutdown → a warning", async () => {
  const fixture = await Fixture.open();
  await fixture.member.write(5);
  await fixture.pass(12_000);
  await fixture.member.write(5);
  await fixture.pass(1_000);
  await fixture.disk.remove(DIRECTORY);
  await fixture.service.close();
  const warning = fixture.lines.find(({ message }) => message.startsWith("stopping without"));
  assert.match(String(warning?.fields["error"]), /ENOENT/);
});

test("BackupService: if the Raft log is compacted before its entries are archived, a new snapshot closes the gap", async () => {
  const fixture = await Fixture.open();
  await fixture.member.write(20);
  await fixture.pass(12_000);
  const before = fixture.member.position.revision;
  await fixture.member.write(30);
  fixture.member.firstIndex = 45;
  await fixture.member.write(5);
  const lost = fixture.member.position.revision - 3;
  await fixture.pass(1_000);
  assert.equal(fixture.service.metrics.gaps, 1);
  await fixture.member.write(10);
  await fixture.pass(80_000);
  assert.equal((await fixture.chain()).snapshots.length, 2);
  assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
  assert.equal((await fixture.restore({ revision: before })).revision, before);
  await assert.rejects(fixture.restore({ revision: lost }), /reach revision|are missing from/);
});

test("BackupService: after a kill before the first WAL file is archived, archiving resumes from the snapshot", async () => {
  const fixture = await Fixture.open();
  await fixture.member.write(20);
  await fixture.pass(2_000);
  await fixture.member.write(20);
  fixture.killService();
  await fixture.member.write(20);
  fixture.start();
  await fixture.pass(12_000);
  const { snapshots, segments } = await fixture.chain();
  assert.deepEqual([snapshots.length, segments[0]?.first], [1, (snapshots[0]?.index ?? 0) + 1]);
  assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
});

test("BackupService: after a kill with a gap still open, a snapshot is taken soon after the restart", async () => {
  const fixture = await Fixture.open();
  await fixture.member.write(20);
  await fixture.pass(12_000);
  const { openBboltSnapshot } = fixture.member;
  fixture.member.openBboltSnapshot = () => Promise.reject(new Error("no snapshot is had"));
  await fixture.member.write(30);
  fixture.member.firstIndex = 45;
  await fixture.member.write(5);
  await fixture.pass(1_000);
  await fixture.member.write(5);
  await fixture.pass(12_000);
  assert.equal((await fixture.chain()).snapshots.length, 1);
  await assert.rejects(fixture.restore({}), /are missing from/);
  fixture.killService();
  fixture.member.openBboltSnapshot = openBboltSnapshot;
  fixture.start();
  await fixture.pass(2_000);
  assert.equal((await fixture.chain()).snapshots.length, 2);
  await fixture.member.write(5);
  await fixture.pass(12_000);
  assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
});

test("BackupService: partial files left by a kill are removed at the next start", async () => {
  const fixture = await Fixture.open();
  await fixture.member.write(20);
  await fixture.pass(2_000);
  fixture.killService();
  for (const name of ["image.part", "log.part"]) {
    await (await fixture.disk.open(`${DIRECTORY}/${name}`, "create")).close();
  }
  fixture.start();
  await fixture.pass(2_000);
  assert.ok((await fixture.disk.list(DIRECTORY)).every((name) => !name.endsWith(".part")));
  assert.equal((await fixture.chain()).snapshots.length, 1);
  const removed = fixture.lines.filter(({ message }) => message === "removed an incomplete backup");
  assert.deepEqual(
    removed.map(({ fields }) => fields["path"]),
    [`${DIRECTORY}/image.part`, `${DIRECTORY}/log.part`],
  );
});

test("BackupService: expired snapshots and their WAL files are removed, but never the newest snapshot", async () => {
  const fixture = await Fixture.open({ periodMs: 60_000, retentionMs: 150_000 });
  for (let round = 0; round < 10; round += 1) {
    await fixture.member.write(5);
    await fixture.pass(50_000);
  }
  const { snapshots, segments } = await fixture.chain();
  assert.ok(snapshots.length >= 2 && snapshots.length <= 4, `${snapshots.length} snapshots`);
  assert.ok(segments.every(({ last }) => last > (snapshots[0]?.index ?? 0)));
  fixture.member.hashKv = () => Promise.reject(new Error("no new snapshot is had"));
  await fixture.pass(400_000);
  assert.equal((await fixture.chain()).snapshots.length, 1);
});

test("BackupService: a full location is reported, leaves no partial file, and is caught up once it has space", async () => {
  const fixture = await Fixture.open();
  await fixture.member.write(20);
  await fixture.pass(12_000);
  const names = await fixture.disk.list(DIRECTORY);
  fixture.disk.capacityBytes = 0;
  await fixture.member.write(20);
  await fixture.pass(930_000);
  assert.deepEqual(await fixture.disk.list(DIRECTORY), names);
  assert.ok(fixture.service.metrics.snapshotFailures > 1);
  assert.ok(fixture.service.metrics.segmentFailures > 1);
  assert.ok(
    fixture.lines.some(({ level, message }) => level === "error" && /archive/.test(message)),
  );
  fixture.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await fixture.pass(60_000);
  assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
  const { revision } = fixture.member.position;
  const target = { revision: revision - 4 };
  assert.equal((await fixture.restore(target)).revision, revision - 4);
});

test("BackupService: a snapshot whose HashKV differs from the store's is discarded and reported", async () => {
  const fixture = await Fixture.open();
  await fixture.member.write(20);
  const { hashKv } = fixture.member;
  fixture.member.hashKv = () => Promise.resolve({ hash: 1, compactRevision: -1, hashRevision: 1 });
  await fixture.pass(2_000);
  assert.deepEqual((await fixture.chain()).snapshots, []);
  assert.equal(fixture.service.metrics.snapshotMismatches, 1);
  assert.ok(fixture.lines.some(({ fields }) => /HashKV/.test(String(fields["error"]))));
  fixture.member.hashKv = hashKv;
  await fixture.pass(20_000);
  assert.equal((await fixture.chain()).snapshots.length, 1);
});

test("BackupService: a quarantined member is not backed up, and backups resume when the quarantine ends", async () => {
  const fixture = await Fixture.open();
  await fixture.member.write(20);
  await fixture.pass(12_000);
  const names = await fixture.disk.list(DIRECTORY);
  fixture.member.isQuarantined = true;
  await fixture.member.write(20);
  await fixture.pass(930_000);
  assert.deepEqual(await fixture.disk.list(DIRECTORY), names);
  assert.ok(fixture.lines.some(({ fields }) => /quarantined/.test(String(fields["error"]))));
  fixture.member.isQuarantined = false;
  assert.equal(fixture.service.metrics.wasQuarantined, true);
  await fixture.pass(60_000);
  assert.equal(fixture.service.metrics.wasQuarantined, false);
  assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
});

test("BackupService: waits for the cluster's incarnation ID, then names the backup directory after the cluster ID instead", async () => {
  const fixture = await Fixture.open();
  fixture.member.incarnation = undefined;
  await fixture.pass(5_000);
  assert.equal(await fixture.disk.exists(SETTINGS.location), false);
  await fixture.pass(30_000);
  assert.deepEqual(await fixture.disk.list(SETTINGS.location), ["cdf8-8e9e"]);
});

/**
 * Regression: the location was a network file system whose server was down. The snapshot stayed
 * open, so the store reused no pages and grew until the data disk was full.
 */
test("BackupService: closes the snapshot after writes to the location stall for a minute", async () => {
  let isHanging = false;
  const back = Promise.withResolvers<void>();
  const disk = new SimulatedDisk({ delay: () => (isHanging ? back.promise : Promise.resolve()) });
  const fixture = new Fixture(await FakeMember.open(), SETTINGS, disk);
  await fixture.member.write(40);
  let closed = 0;
  const { member } = fixture;
  const openBboltSnapshot = member.openBboltSnapshot.bind(member);
  member.openBboltSnapshot = async () => {
    const opened = await openBboltSnapshot();
    const close = opened.snapshot.close.bind(opened.snapshot);
    opened.snapshot.close = () => {
      closed += 1;
      close();
    };
    isHanging = true;
    return opened;
  };
  const { service } = fixture;
  const turns = async (): Promise<void> => {
    for (let turn = 0; turn < 50; turn += 1) await new Promise((resolve) => setImmediate(resolve));
  };
  for (let second = 0; second < 59 && !isHanging; second += 1) {
    fixture.time.advance(1_000);
    await turns();
  }
  fixture.time.advance(59_000);
  await turns();
  assert.equal(closed, 0);
  fixture.time.advance(1_000);
  assert.equal(closed, 1);
  back.resolve();
  isHanging = false;
  await fixture.settle();
  assert.equal(service.metrics.snapshotFailures, 1);
  assert.deepEqual((await fixture.chain()).snapshots, []);
});

/**
 * Regression: HashKV was requested only after the file was written and read back, which takes
 * minutes for 8 GiB. With frequent compaction the revision was always gone, so no snapshot passed.
 */
test("BackupService: takes snapshots of a large store that is compacted constantly", async () => {
  const fixture = await Fixture.open({ periodMs: 60_000 });
  const { member, time } = fixture;
  const put = (key: string, bytes: number): Promise<void> =>
    member.apply({ kind: "put", put: { ...emptyPutRequest(), key, value: Buffer.alloc(bytes) } });
  for (let at = 0; at < 32; at += 1) await put(`big ${at}`, 256 * 1024);
  const compact = async (): Promise<void> => {
    await put("k", 1);
    const { revision } = member.position;
    await member.apply({ kind: "compaction", compaction: { revision, physical: false } });
  };
  time.every(146, () => void compact());
  await fixture.pass(4_000);
  assert.equal(fixture.service.metrics.snapshots, 1);
});

/** Regression: the directory was created only at startup, so backups stopped until a restart. */
test("BackupService: backups continue after the disk is replaced by an empty one", async () => {
  for (const isWritten of [true, false]) {
    const fixture = await Fixture.open();
    await fixture.member.write(20);
    await fixture.pass(12_000);
    await fixture.disk.remove(SETTINGS.location);
    await fixture.disk.makeDirectory(SETTINGS.location);
    if (isWritten) {
      await fixture.member.write(5);
      await fixture.pass(30_000);
      assert.equal((await fixture.chain()).snapshots.length, 1, "at once, since the log needs it");
    }
    await fixture.pass(900_000);
    await fixture.member.write(5);
    await fixture.pass(30_000);
    assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
  }
});

test("BackupService: the WAL archive continues without a gap after the backup disk was unmounted for a while", async () => {
  const fixture = await Fixture.open();
  const { disk, member } = fixture;
  await member.write(20);
  await fixture.pass(2_000);
  await member.write(20);
  await fixture.pass(12_000);
  await disk.rename(SETTINGS.location, "/unmounted");
  await member.write(20);
  await fixture.pass(12_000);
  await disk.remove(SETTINGS.location).catch(() => undefined);
  await disk.rename("/unmounted", SETTINGS.location);
  await fixture.pass(60_000);
  assert.deepEqual(await disk.list(SETTINGS.location), [DIRECTORY.replace("/backups/", "")]);
  assert.equal((await fixture.restore({})).revision, member.position.revision);
});

/** Regression: removing an immutable file failed before each snapshot, so none was taken. */
test("BackupService: an expired file that cannot be removed is logged and does not stop new snapshots", async () => {
  const fixture = await Fixture.open({ periodMs: 60_000, retentionMs: 100_000 });
  const { disk } = fixture;
  await fixture.member.write(20);
  await fixture.pass(2_000);
  const path = `${DIRECTORY}/${(await fixture.chain()).snapshots[0]?.name}`;
  const remove = disk.remove.bind(disk);
  disk.remove = (wanted) =>
    wanted === path ? Promise.reject(new Error("EPERM: not permitted")) : remove(wanted);
  await fixture.pass(600_000);
  assert.equal(fixture.service.metrics.snapshots, 11);
  assert.ok(fixture.lines.some(({ fields }) => fields["path"] === path && fields["error"]));
  assert.equal((await fixture.chain()).snapshots.length, 4);
});

/** Regression: a gap in the WAL archive stayed open until the next regularly scheduled snapshot. */
test("BackupService: a gap found during pruning triggers a snapshot within a minute", async () => {
  const fixture = await Fixture.open();
  const { member, disk } = fixture;
  const list = disk.list.bind(disk);
  let isSlow = true;
  disk.list = async (directory) => {
    if (isSlow && fixture.service.metrics.snapshots === 1) {
      isSlow = false;
      await member.write(30);
      member.firstIndex = member.entries.length - 2;
      while (fixture.service.metrics.gaps === 0) await new Promise((next) => setImmediate(next));
    }
    return list(directory);
  };
  await member.write(20);
  await fixture.pass(30_000);
  assert.equal(fixture.service.metrics.gaps, 1);
  await fixture.pass(60_000);
  assert.equal((await fixture.chain()).snapshots.length, 2);
});

test("BackupService: without a set period, a large store gets fewer snapshots than a small one", async () => {
  const fixture = await Fixture.open({
    periodMs: 10_000,
    logPeriodMs: 2_000,
    isPeriodBySize: true,
  });
  const { member } = fixture;
  member.storeBytes = 7 * 1024 ** 3;
  await member.write(5);
  await fixture.pass(38_000);
  const { metrics } = fixture.service;
  assert.deepEqual([metrics.snapshots, metrics.periodMs], [1, 40_000]);
  await fixture.pass(5_000);
  assert.equal(metrics.snapshots, 2);
  member.storeBytes = 1024;
  await fixture.pass(10_000);
  assert.deepEqual([metrics.snapshots, metrics.periodMs], [3, 10_000]);
});

test("BackupService: a bug makes the log skip an entry → reported, and no file has the gap", async () => {
  const fixture = await Fixture.open();
  await fixture.pass(2_000);
  const { appliedLog } = fixture.member;
  const { read } = appliedLog;
  appliedLog.read = async (lo, hi) => {
    const entries = await read(lo, hi);
    return entries === "released" ? entries : entries.filter((_, at) => at !== 2);
  };
  await fixture.member.write(10);
  await fixture.pass(12_000);
  assert.match(fixture.service.metrics.problem ?? "", /must be contiguous/);
  assert.deepEqual((await fixture.chain()).segments, []);
  appliedLog.read = read;
  await fixture.pass(30_000);
  assert.equal(fixture.service.metrics.problem, undefined);
  assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
});

test("BackupService: a bug ends a snapshot early → reported, also where files are not read back", async () => {
  const fixture = await Fixture.open();
  fixture.coding = { isCompressed: true };
  const { member } = fixture;
  const openBboltSnapshot = member.openBboltSnapshot.bind(member);
  member.openBboltSnapshot = async () => {
    const opened = await openBboltSnapshot();
    const { snapshot } = opened;
    const read = snapshot.read.bind(snapshot);
    snapshot.read = () => read(4096);
    return opened;
  };
  await fixture.pass(3_000);
  assert.match(fixture.service.metrics.problem ?? "", /must be read to its end/);
  assert.deepEqual((await fixture.chain()).snapshots, []);
});

test("BackupService: a restored cluster → its directory records its ancestors", async () => {
  const fixture = await Fixture.open();
  fixture.member.ancestors = ["bb", "aa"];
  await fixture.pass(2_000);
  assert.deepEqual((await fixture.chain()).ancestors, ["bb", "aa"]);
});
