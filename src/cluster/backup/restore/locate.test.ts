import assert from "node:assert/strict";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { hostDisk } from "#host";
import { SimulatedDisk } from "#fakes";
import { locationAt } from "../../../../test/support/fixtures/backup.ts";
import { hasBackups, locatePlan } from "./locate.ts";
import { SAFE_BUMP } from "../limits.ts";
import { nameLineageFile, nameSnapshotFile, nameSegmentFile } from "../format/names.ts";

/** Creates empty files: planning uses only their names. */
async function locationWith(files: Readonly<Record<string, readonly string[]>>) {
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/b");
  for (const [directory, names] of Object.entries(files)) {
    await disk.makeDirectory(directory);
    for (const name of names) await (await disk.open(`${directory}/${name}`, "create")).close();
  }
  return disk;
}

function snapshot(index: number, timeMs = index * 1000): string {
  return nameSnapshotFile({ timeMs, revision: index, index }).name;
}

function segment(first: number, last: number, timeMs = last * 1000): string {
  return nameSegmentFile({ timeMs, revision: last, first, last }).name;
}

const MEMBERS = {
  "/b/incarnation-1": [snapshot(100), segment(101, 130)],
  "/b/incarnation-2": [snapshot(110), segment(111, 125), "image.part"],
  "/b/incarnation-3": [],
};

test("locatePlan: picks the member whose backups reach furthest, or contain the target", async () => {
  const disk = await locationWith(MEMBERS);
  const chosen = async (target: object): Promise<string> =>
    (await locatePlan(locationAt(disk, "/b"), target)).directory;
  assert.equal(await chosen({}), "/b/incarnation-1");
  assert.equal(await chosen({ revision: 105 }), "/b/incarnation-1");
  assert.equal(await chosen({ revision: 110 }), "/b/incarnation-1");
  assert.equal(await chosen({ timeMs: 127_000 }), "/b/incarnation-2");
  assert.equal(
    (await locatePlan(locationAt(disk, "/b/incarnation-2"), {})).directory,
    "/b/incarnation-2",
  );
});

test("locatePlan: picks the member whose backups have the highest log index, even if another's have later timestamps", async () => {
  // Regression: the backups with the latest timestamp were restored, though they had fewer entries.
  const disk = await locationWith({
    "/b/incarnation-1": [snapshot(100), segment(101, 900, 500_000)],
    "/b/incarnation-3": [snapshot(100), segment(101, 500, 510_000)],
  });
  const { directory, segments } = await locatePlan(locationAt(disk, "/b"), {});
  assert.deepEqual([directory, segments.at(-1)?.last], ["/b/incarnation-1", 900]);
});

test("locatePlan: lists unrelated incarnations for the operator to choose from", async () => {
  const disk = await locationWith({
    "/b/old-1": [snapshot(100), segment(101, 900, 500_000)],
    "/b/new-1": [snapshot(10, 600_000), segment(11, 40, 610_000)],
    "/b/new-2": [snapshot(10, 600_000), segment(11, 30, 620_000)],
  });
  const listing = /incarnation old: .*08:20.000Z, revision 900,[^]*incarnation new: .*revision 40,/;
  for (const target of [{}, { revision: 500 }, { timeMs: 550_000 }]) {
    await assert.rejects(locatePlan(locationAt(disk, "/b"), target), listing);
  }
  assert.equal(
    (await locatePlan(locationAt(disk, "/b"), { incarnation: "old" })).directory,
    "/b/old-1",
  );
  const plan = await locatePlan(locationAt(disk, "/b"), { incarnation: "new" });
  assert.deepEqual([plan.directory, plan.newestRevision], ["/b/new-1", 900]);
  await assert.rejects(
    locatePlan(locationAt(disk, "/b"), { incarnation: "x" }),
    /no backups of incarnation/,
  );
});

test("locatePlan: backups of a restored cluster and of a later one that started empty are refused as unrelated", async () => {
  const restored = nameSnapshotFile({ timeMs: 1_000, revision: SAFE_BUMP + 9, index: 1 }).name;
  const disk = await locationWith({ "/b/old-1": [restored], "/b/new-1": [snapshot(1, 600_000)] });
  await assert.rejects(locatePlan(locationAt(disk, "/b"), {}), /unrelated cluster incarnations/);
});

/**
 * Regression: a member of the old cluster ran on without quorum and kept taking snapshots of its
 * old state. The next restore chose those, and lost the new cluster's acknowledged writes.
 */
test("locatePlan: never prefers an old incarnation that runs on without quorum to a newer one", async () => {
  const raised = SAFE_BUMP + 900;
  const idle = [900_000, 1_800_000].map((timeMs) => snapshot(130, timeMs));
  const files = {
    "/b/old-1": [snapshot(100), segment(101, 130), ...idle],
    "/b/new-1": [nameSnapshotFile({ timeMs: 600_000, revision: raised, index: 1 }).name],
  };
  assert.equal(
    (await locatePlan(locationAt(await locationWith(files), "/b"), {})).directory,
    "/b/new-1",
  );
  // Without the old cluster's early backups, nothing shows that the new cluster continues it.
  const pruned = { ...files, "/b/old-1": idle };
  await assert.rejects(locatePlan(locationAt(await locationWith(pruned), "/b"), {}), /unrelated/);
  // They also look unrelated if the new incarnation was restored without a revision bump.
  const same = { ...files, "/b/new-1": [snapshot(10, 600_000), segment(11, 40, 610_000)] };
  await assert.rejects(locatePlan(locationAt(await locationWith(same), "/b"), {}), /unrelated/);
});

test("locatePlan: an incarnation's snapshot and newest WAL are from two members → lists both", async () => {
  const disk = await locationWith({
    "/b/aa-1": [snapshot(100)],
    "/b/aa-2": [segment(101, 130)],
    "/b/bb-1": [snapshot(10, 600_000)],
  });
  await assert.rejects(locatePlan(locationAt(disk, "/b"), {}), ({ message }) => {
    assert.match(message, /in \/b\/aa-2, \/b\/aa-1\n/);
    assert.doesNotMatch(message, /no snapshot/);
    return true;
  });
});

test("locatePlan: a recorded parent decides, whatever the revisions and the clocks suggest", async () => {
  const located = async (files: Record<string, string[]>): Promise<string> => {
    const disk = await locationWith({ "/b/aa-1": [snapshot(100, 500_000)], ...files });
    return (await locatePlan(locationAt(disk, "/b"), {})).directory;
  };
  const bumped = snapshot(SAFE_BUMP + 100, 600_000);
  // Restored from another cluster's data, or from a snapshot of etcd.
  for (const marker of ["ancestors_ff", "ancestors_none"]) {
    await assert.rejects(located({ "/b/bb-1": [bumped, marker] }), /unrelated/);
  }
  // A small bump, and an incarnation in between that left no backups.
  const near = snapshot(200, 600_000);
  assert.equal(await located({ "/b/bb-1": [near, "ancestors_cc-aa"] }), "/b/bb-1");
  // A second restore from the same parent, after the first was discarded.
  const again = [snapshot(300, 700_000), "ancestors_aa"];
  assert.equal(await located({ "/b/bb-1": [near, "ancestors_aa"], "/b/cc-1": again }), "/b/cc-1");
  // The parent has run on without a quorum, and its early files have expired.
  const early = [snapshot(200, 1_000), snapshot(201, 100_000_000), "ancestors_aa"];
  assert.equal(await located({ "/b/bb-1": early }), "/b/bb-1");
  const unbumped = [snapshot(90, 600_000), "ancestors_aa"];
  await assert.rejects(located({ "/b/bb-1": unbumped }), /revisions overlap/);
});

test("locatePlan: the original cluster took writes after a restored copy began → the operator chooses", async () => {
  const copy = (timeMs: number): string =>
    nameSnapshotFile({ timeMs, revision: SAFE_BUMP + 100, index: 1 }).name;
  const original = [snapshot(100), segment(101, 130, 700_000)];
  const located = async (copies: string[], target: object): Promise<string> => {
    const disk = await locationWith({ "/b/old-1": original, "/b/new-1": copies });
    return (await locatePlan(locationAt(disk, "/b"), target)).directory;
  };
  for (const copies of [[copy(600_000)], [copy(600_000), copy(800_000)]]) {
    await assert.rejects(located(copies, {}), /ran at the same time.*\n.*incarnation old/);
    assert.equal(await located(copies, { incarnation: "old" }), "/b/old-1");
    assert.equal(await located(copies, { revision: 120 }), "/b/old-1");
  }
  assert.equal(await located([copy(600_000), copy(100_000_000)], {}), "/b/new-1");
});

test("locatePlan: a restored cluster's clock is set back later → it still succeeds the original", async () => {
  const at = (index: number, timeMs: number): string =>
    nameSnapshotFile({ timeMs, revision: SAFE_BUMP + 100, index }).name;
  const disk = await locationWith({
    "/b/old-1": [snapshot(100), segment(101, 130, 700_000)],
    "/b/new-1": [at(1, 800_000), at(2, 1_000)],
  });
  assert.equal((await locatePlan(locationAt(disk, "/b"), {})).directory, "/b/new-1");
});

test("locatePlan: a gap in the newest incarnation is refused, rather than restoring the one before", async () => {
  const disk = await locationWith({
    "/b/old-1": [snapshot(100)],
    "/b/new-1": [snapshot(SAFE_BUMP), segment(SAFE_BUMP + 5, SAFE_BUMP + 9)],
  });
  await assert.rejects(locatePlan(locationAt(disk, "/b"), {}), /are missing from \/b\/new-1/);
  assert.equal((await locatePlan(locationAt(disk, "/b"), { revision: 100 })).directory, "/b/old-1");
});

test("locatePlan: a later incarnation without a snapshot is reported as lost", async () => {
  const orphan = segment(SAFE_BUMP + 5, SAFE_BUMP + 9);
  const later = locationAt(
    await locationWith({ "/b/old-1": [snapshot(100)], "/b/new-1": [orphan] }),
    "/b",
  );
  const { directory, lost } = await locatePlan(later, {});
  assert.equal(directory, "/b/old-1");
  assert.match(lost ?? "", /^\/b\/new-1 holds later writes, up to revision \d+, but no snapshot/);
  for (const target of [{ revision: 100 }, { timeMs: 100_000 }, { incarnation: "old" }]) {
    assert.equal((await locatePlan(later, target)).lost, undefined);
  }
  const earlier = await locationWith({
    "/b/old-1": [segment(5, 9)],
    "/b/new-1": [snapshot(SAFE_BUMP + 9)],
  });
  assert.equal((await locatePlan(locationAt(earlier, "/b"), {})).lost, undefined);
});

/** Regression: all keys were deleted at second 155, and a restore to second 150 had no keys. */
test("locatePlan: a slow clock on one member does not admit entries from after the target time", async () => {
  const archived = (behindMs: number): string[] => {
    const ends = [110, 120, 130, 140, 150, 160, 170, 180];
    const segments = ends.map((last) => segment(last - 9, last, last * 1000 - behindMs));
    return [snapshot(100, 100_000 - behindMs), ...segments];
  };
  const disk = await locationWith({
    "/b/incarnation-1": archived(0),
    "/b/incarnation-2": archived(20_000),
  });
  const at = async (timeMs: number) =>
    (await locatePlan(locationAt(disk, "/b"), { timeMs })).segments.at(-1)?.last;
  assert.equal(await at(150_000), 150);
  assert.equal(await at(900_000), 180);
});

/** Regression: a week of backups from three members gave "Maximum call stack size exceeded". */
test("locatePlan: finds an early target time among very many WAL files", async () => {
  const later = Array.from({ length: 50_000 }, (_, at) => segment(101 + at, 101 + at));
  const names = [snapshot(100), ...later];
  const disk = await locationWith({
    "/b/incarnation-1": [],
    "/b/incarnation-2": [],
    "/b/incarnation-3": [],
  });
  const list = disk.list.bind(disk);
  disk.list = (path) => (path.startsWith("/b/incarnation") ? Promise.resolve(names) : list(path));
  const { segments } = await locatePlan(locationAt(disk, "/b"), { timeMs: 103_000 });
  assert.equal(segments.at(-1)?.last, 103);
});

test("locatePlan: reports the highest revision of all backups, whichever one is restored", async () => {
  const disk = await locationWith(MEMBERS);
  assert.equal((await locatePlan(locationAt(disk, "/b"), { revision: 110 })).newestRevision, 130);
  assert.equal((await locatePlan(locationAt(disk, "/b"), { timeMs: 127_000 })).newestRevision, 130);
});

test("locatePlan: a revision outside the backups, or a location without backups, is refused with the reason", async () => {
  const disk = await locationWith(MEMBERS);
  await assert.rejects(
    locatePlan(locationAt(disk, "/b"), { revision: 131 }),
    /incarnation-\* reach revision 130/,
  );
  await assert.rejects(
    locatePlan(locationAt(disk, "/b"), { revision: 99 }),
    /oldest backup in \/b\/incarnation-\*/,
  );
  await assert.rejects(
    locatePlan(locationAt(disk, "/b/incarnation-3"), {}),
    /\/b\/incarnation-3 holds no backups/,
  );
  await assert.rejects(
    locatePlan(locationAt(disk, "/c"), {}),
    /backup location \/c does not exist/,
  );
  assert.equal(await hasBackups(locationAt(disk, "/b")), true);
  assert.equal(await hasBackups(locationAt(disk, "/b/incarnation-3")), false);
  assert.equal(await hasBackups(locationAt(disk, "/c")), false);
});

/**
 * Regression: a member's directory is readable only by its owner. Another user saw no backups, so
 * --initial-restore-from started an empty cluster in place of the lost one.
 */
test("locatePlan: an unreadable directory is refused with its path, not skipped", async () => {
  const disk = await locationWith({ ...MEMBERS, "/b/lost+found": [] });
  const unreadable = new Set(["/b/lost+found"]);
  const list = disk.list.bind(disk);
  disk.list = (path) => {
    if (!unreadable.has(path)) return list(path);
    return Promise.reject(Object.assign(new Error("permission denied"), { code: "EACCES" }));
  };
  assert.equal(await hasBackups(locationAt(disk, "/b")), true);
  unreadable.add("/b/incarnation-2");
  const message =
    /^\/b\/incarnation-2 cannot be read \(EACCES\), .*: run as its owner, give this user read/;
  await assert.rejects(hasBackups(locationAt(disk, "/b")), { name: "BackupRefused", message });
  await assert.rejects(locatePlan(locationAt(disk, "/b"), {}), { name: "BackupRefused", message });
});

/** Runs `change` once, between the listing of `directory` and whatever is done with the result. */
function afterListing(disk: SimulatedDisk, directory: string, change: () => Promise<void>): void {
  const list = disk.list.bind(disk);
  disk.list = async (path) => {
    const names = await list(path);
    if (path !== directory) return names;
    disk.list = list;
    await change();
    return names;
  };
}

test("locatePlan: tolerates a file that is renamed or removed after the listing", async () => {
  const own = "/b/incarnation-2";
  const changes = [
    (disk) => disk.rename(`${own}/image.part`, `${own}/${snapshot(125)}`),
    (disk) => disk.remove(`${own}/${snapshot(90)}`),
    (disk) => disk.remove(`${own}/.nfs0001`),
  ];
  for (const change of changes) {
    const disk = await locationWith({ [own]: [snapshot(90), ...MEMBERS[own], ".nfs0001"] });
    afterListing(disk, own, () => change(disk));
    assert.equal(
      (await locatePlan(locationAt(disk, own), { revision: 120 })).snapshot.name,
      snapshot(110),
    );
  }
});

test("locatePlan: uses the other members' backups if one member's directory is removed after it was listed", async () => {
  const disk = await locationWith(MEMBERS);
  afterListing(disk, "/b", () => disk.remove("/b/incarnation-1"));
  assert.equal((await locatePlan(locationAt(disk, "/b"), {})).directory, "/b/incarnation-2");
});

test("locatePlan: a link to an unmounted volume is refused, not skipped", async (t) => {
  const location = mkdtempSync(join(tmpdir(), "holdfast-locate-"));
  t.after(() => rmSync(location, { recursive: true }));
  symlinkSync(join(location, "volume", "incarnation-1"), join(location, "incarnation-1"));
  const message = /incarnation-1 cannot be read \(ENOENT\)/;
  await assert.rejects(hasBackups(locationAt(hostDisk, location)), {
    name: "BackupRefused",
    message,
  });
});

test("locatePlan: a time before all backups, with a restore in between → names the oldest of all", async () => {
  const disk = await locationWith({
    "/b/aa-1": [snapshot(100)],
    "/b/bb-1": [snapshot(SAFE_BUMP + 100, 200_000)],
  });
  await assert.rejects(
    locatePlan(locationAt(disk, "/b"), { timeMs: 50_000 }),
    /the oldest backup in \/b\/aa-1 /,
  );
});

test("locatePlan: another timeline's lineage cannot be read → only a named incarnation is restored", async () => {
  const disk = await locationWith({
    "/b/aa-1": [snapshot(100), nameLineageFile(100_000, 100)],
    "/b/bb-1": [snapshot(10, 600_000)],
  });
  const open = disk.open.bind(disk);
  const failure = Object.assign(new Error("input/output error"), { code: "EIO" });
  disk.open = (path, mode) =>
    path.includes("lineage") ? Promise.reject(failure) : open(path, mode);
  await assert.rejects(locatePlan(locationAt(disk, "/b"), {}), { code: "EIO" });
  assert.equal(
    (await locatePlan(locationAt(disk, "/b"), { incarnation: "bb" })).directory,
    "/b/bb-1",
  );
});
