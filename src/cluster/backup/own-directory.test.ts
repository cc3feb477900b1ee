import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import {
  DIRECTORY,
  FakeMember,
  Fixture,
  locationAt,
  SETTINGS,
} from "../../../test/fixtures/backup.ts";
import { locatePlan } from "./locate.ts";
import { nameSnapshotFile, nameSegmentFile } from "./names.ts";
import { ownDirectory } from "./own-directory.ts";

const SECOND = "/backups/00112233445566aa.2-8e9e";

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
 * Regression: a member was restored from a disk copy to undo a change. Its new history went into
 * the old directory, whose log was longer, so the next restore brought the change back and lost the
 * later writes.
 */
test("ownDirectory: a member restored from a disk copy gets a new directory, which restores prefer", async () => {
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
    assert.equal((await locatePlan(locationAt(back.disk, "/backups"), {})).directory, SECOND);
    back.killService();
    back.start();
    await back.pass(12_000);
    assert.equal((await back.disk.list("/backups")).length, 2, "it goes on there");
  }
});

/**
 * Regression: all members were restored from disk copies, one by one. The first waited long for
 * quorum, and then archived its new history into the old directory.
 */
test("ownDirectory: a restored member gets a new directory even if quorum returns much later", async () => {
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
  const plan = await locatePlan(locationAt(back.disk, "/backups"), {});
  assert.equal(plan.directory, SECOND);
  assert.equal(plan.segments.at(-1)?.last ?? plan.snapshot.index, member.position.applied.index);
});

/** Regression: a member that joined a rolled-back cluster archived into the old log's directory. */
test("ownDirectory: a member that joins members restored from disk copies uses the same numbered directory suffix", async () => {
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
  const own = `/backups/${await ownDirectory({ source, location, knownIndex: 250 })}`;
  await put(own, [snapshot(250, 650), segment(251, 310, 710)]);
  const { directory, segments } = await locatePlan(locationAt(disk, "/backups"), {});
  assert.deepEqual([directory, segments.at(-1)?.last], [own, 310]);
});

function nameOf(path: string): string {
  return path.replace("/backups/", "");
}
