import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import {
  DIRECTORY,
  FakeMember,
  Fixture,
  SETTINGS,
} from "../../../../test/support/fixtures/backup.ts";
import { type ArchiveHead, ArchiveReader, ArchiveWriter } from "#wal";
import type { Entry } from "#wire";
import { locatePlan } from "./locate.ts";
import type { SegmentFileName } from "../format/names.ts";

async function backedUp(member?: FakeMember): Promise<Fixture> {
  const fixture =
    member === undefined ? await Fixture.open() : new Fixture(member, { ...SETTINGS });
  for (let round = 0; round < 4; round += 1) {
    await fixture.member.write(10);
    await fixture.pass(12_000);
  }
  return fixture;
}

async function pathsOf(fixture: Fixture): Promise<string[]> {
  const { snapshots, segments } = await fixture.chain();
  return [...snapshots, ...segments].map(({ name }) => `${DIRECTORY}/${name}`);
}

async function overwrite(fixture: Fixture, path: string, bytes: Buffer): Promise<void> {
  await fixture.disk.remove(path).catch(() => undefined);
  const file = await fixture.disk.open(path, "create");
  await file.write(bytes, 0);
  await file.close();
}

function named(path: string): (error: Error) => boolean {
  return (error) => {
    assert.ok(error.message.includes(path), `${error.message}\nshould name ${path}`);
    return true;
  };
}

test("materialize: any truncated or bit-flipped file is refused by name", async () => {
  const fixture = await backedUp();
  const prng = new Prng(5);
  const paths = await pathsOf(fixture);
  assert.ok(paths.length >= 4);
  for (const path of paths) {
    const bytes = await fixture.disk.readFile(path);
    for (let run = 0; run < 6; run += 1) {
      const flipped = Buffer.from(bytes);
      const at = prng.below(bytes.length);
      flipped[at] = (flipped[at] as number) ^ (1 << prng.below(8));
      await overwrite(fixture, path, flipped);
      await assert.rejects(fixture.restore({}), named(path));
      await overwrite(fixture, path, bytes.subarray(0, prng.below(bytes.length)));
      await assert.rejects(fixture.restore({}), named(path));
    }
    await overwrite(fixture, path, bytes);
  }
  assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
});

test("materialize: the last WAL file is corrupt → the advice works, and its absence is reported", async () => {
  const fixture = await backedUp();
  const path = (await pathsOf(fixture)).at(-1) as string;
  const revision = (await fixture.chain()).segments.at(-2)?.revision;
  await overwrite(fixture, path, (await fixture.disk.readFile(path)).subarray(0, -20));
  await assert.rejects(fixture.restore({}), new RegExp(`--to-revision ${revision}$`));
  assert.equal((await fixture.restore({ revision })).revision, revision);
  assert.equal((await locatePlan(fixture.location, {})).shortfall, undefined);
  await fixture.disk.remove(path);
  const { shortfall = "" } = await locatePlan(fixture.location, {});
  assert.match(shortfall, new RegExp(`end at revision ${revision}, but .*_lineage_`));
});

test("materialize: a file with the content of another is refused by name", async () => {
  const fixture = await backedUp();
  const { segments } = await fixture.chain();
  const path = ({ name }: SegmentFileName): string => `${DIRECTORY}/${name}`;
  const [, second, third] = segments;
  assert.ok(second && third);
  const bytes = await fixture.disk.readFile(path(third));
  await overwrite(fixture, path(second), bytes);
  await assert.rejects(fixture.restore({}), named(path(second)));
});

test("materialize: a WAL file from another incarnation or another log is refused by name", async () => {
  const changes: ((member: FakeMember) => void)[] = [
    (member) => {
      member.incarnation = "ffffffffffffffff";
    },
    (member) => {
      member.term = 3;
    },
  ];
  for (const change of changes) {
    const fixture = await backedUp();
    const other = await FakeMember.open();
    await other.write(10);
    change(other);
    const others = await backedUp(other);
    const from = others.settings.location;
    const directory = `${from}/${(await others.disk.list(from))[0]}`;
    const { segments } = await fixture.chain();
    const segment = segments[1] as SegmentFileName;
    const strange = (await others.disk.list(directory)).filter((name) => name.endsWith(".wal"));
    const bytes = await others.disk.readFile(`${directory}/${strange[1]}`);
    const path = `${DIRECTORY}/${segment.name}`;
    await overwrite(fixture, path, bytes);
    await assert.rejects(fixture.restore({}), named(path));
  }
});

/** Rewrites the last WAL file with a changed header or fewer entries, and returns its path. */
async function rewriteLast(
  fixture: Fixture,
  change: (head: ArchiveHead) => ArchiveHead,
  dropped = 0,
): Promise<string> {
  const { segments } = await fixture.chain();
  const path = `${DIRECTORY}/${segments.at(-1)?.name}`;
  const file = await fixture.disk.open(path, "read");
  const reader = await ArchiveReader.open(file);
  const entries: Entry[] = [];
  for await (const batch of reader.batches()) entries.push(...batch);
  const writer = new ArchiveWriter(change(reader.head));
  writer.add(entries.slice(0, entries.length - dropped));
  writer.end();
  await overwrite(fixture, path, writer.take());
  return path;
}

test("materialize: a WAL file whose header does not continue the preceding file is refused, and the error names it", async () => {
  const otherTerm = await backedUp();
  const older = await rewriteLast(otherTerm, (head) => ({
    ...head,
    after: { ...head.after, term: 1 },
  }));
  await assert.rejects(otherTerm.restore({}), named(older));
  await assert.rejects(otherTerm.restore({}), /they belong to different logs/);
  const otherIncarnation = await backedUp();
  const strange = await rewriteLast(otherIncarnation, (head) => ({
    ...head,
    note: head.note.replace("00112233445566aa", "ffffffffffffffff"),
  }));
  await assert.rejects(otherIncarnation.restore({}), named(strange));
  await assert.rejects(otherIncarnation.restore({}), /incarnation/);
  const shorter = await Fixture.open();
  await shorter.member.write(5);
  await shorter.pass(2_000);
  await shorter.member.write(5);
  await shorter.member.apply({ kind: "leaseCheckpoint", checkpoints: [] });
  await shorter.pass(12_000);
  const cut = await rewriteLast(shorter, (head) => head, 1);
  await assert.rejects(shorter.restore({}), named(cut));
  await assert.rejects(shorter.restore({}), /ends at entry \d+, its name says \d+/);
});

test("materialize: checks the digests in the log, and names the file with a mismatch", async () => {
  const fixture = await backedUp();
  const { digestsCompared, entries } = await fixture.restore({});
  assert.ok(digestsCompared >= Math.floor(entries / 3) - 1, `${digestsCompared} of ${entries}`);
  fixture.member.isLying = true;
  await fixture.member.write(6);
  await fixture.pass(12_000);
  const { segments } = await fixture.chain();
  await assert.rejects(fixture.restore({}), named(`${DIRECTORY}/${segments.at(-1)?.name}`));
});

test("materialize: a digest from between two membership changes follows both → it restores", async () => {
  const fixture = await backedUp();
  const { member } = fixture;
  member.digestLag = 4;
  for (const id of [2, 3]) {
    await member.rejectMember(id);
    await member.write(4);
  }
  await fixture.pass(12_000);
  await member.write(12);
  await fixture.pass(12_000);
  assert.equal((await fixture.restore({})).revision, member.position.revision);
  member.isLying = true;
  await member.write(12);
  await fixture.pass(12_000);
  await assert.rejects(fixture.restore({}), /fails the state digest check/);
});

test("materialize: after a power loss at any step of a backup, every named file restores", async () => {
  const prng = new Prng(9);
  for (let run = 0; run < 25; run += 1) {
    const fixture = await Fixture.open({ periodMs: 20_000 });
    await fixture.member.write(15);
    await fixture.pass(2_000 + 1_000 * prng.below(12));
    await fixture.member.write(15);
    fixture.disk.interruptNext(prng.below(25), () => fixture.disk.crash(prng));
    await fixture.pass(30_000);
    fixture.disk.crash(prng);
    const isThere = await fixture.disk.exists(DIRECTORY);
    const snapshots = isThere ? (await fixture.chain()).snapshots : [];
    for (const { revision } of snapshots) {
      assert.equal((await fixture.restore({ revision })).revision, revision);
    }
    const newest = snapshots.length > 0 ? (await fixture.restore({})).revision : 0;
    assert.ok(newest >= (snapshots.at(-1)?.revision ?? 0));
    fixture.start();
    await fixture.pass(40_000);
    assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
  }
});
