import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "../testing/index.ts";
import { DIRECTORY, FakeMember, Fixture, SETTINGS } from "./fixture.test.ts";
import { locatePlan } from "./locate.ts";
import { nameImage, namePiece } from "./names.ts";
import { ownDirectory } from "./own-directory.ts";

const SECOND = "/backups/00112233445566aa.2-8e9e";

/** A member whose data was copied, with `count` entries that it has since. */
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
 * A member was put back from a copy of its data, to undo what somebody had done. Its new history
 * went into the directory of the old one, whose log was longer: the next restore brought back what
 * had been undone, and not what was written since.
 */
test("own directory: put back from a copy → the new history has one of its own, and is the newest", async () => {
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
    assert.equal((await locatePlan(back.disk, "/backups", {})).directory, SECOND);
    back.killService();
    back.start();
    await back.pass(12_000);
    assert.equal((await back.disk.list("/backups")).length, 2, "it goes on there");
  }
});

/**
 * All members were put back from copies, one host after the other. The first had waited long for
 * the others, and its new history went into the directory of what was to be undone.
 */
test("own directory: put back, and the others come minutes later → the new history has one of its own all the same", async () => {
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
  const plan = await locatePlan(back.disk, "/backups", {});
  assert.equal(plan.directory, SECOND);
  assert.equal(plan.pieces.at(-1)?.last ?? plan.image.index, member.position.applied.index);
});

/** One of the copies was bad, and another host took that member's place: the same again. */
test("own directory: a member that joins those that were put back → goes on in their life", async () => {
  const disk = new SimulatedDisk();
  const put = async (directory: string, names: readonly { readonly name: string }[]) => {
    await disk.makeDirectory(directory);
    for (const { name } of names) await (await disk.open(`${directory}/${name}`, "create")).close();
  };
  const image = (index: number, timeMs: number) => nameImage({ timeMs, revision: index, index });
  const piece = (first: number, last: number, timeMs: number) =>
    namePiece({ timeMs, revision: last, first, last });
  await put(DIRECTORY, [image(100, 100), piece(101, 900, 500)]);
  await put(SECOND, [image(100, 600), piece(101, 300, 700)]);
  const source = Object.assign(await FakeMember.open(), { id: 0x4n });
  const own = await ownDirectory({ disk, source, location: "/backups", knownIndex: 250 });
  await put(own, [image(250, 650), piece(251, 310, 710)]);
  const { directory, pieces } = await locatePlan(disk, "/backups", {});
  assert.deepEqual([directory, pieces.at(-1)?.last], [own, 310]);
});

function nameOf(path: string): string {
  return path.replace("/backups/", "");
}
