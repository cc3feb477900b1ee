import assert from "node:assert/strict";
import { test } from "node:test";
import { permitToBegin } from "#lineage";
import {
  DIRECTORY,
  FakeMember,
  Fixture,
  INCARNATION,
  SETTINGS,
} from "../../../../test/support/fixtures/backup.ts";
import { CHECK_MS, SCAN_PERIOD_MS } from "../limits.ts";
import { locatePlan } from "../restore/locate.ts";

async function archive(fixture: Fixture, writes: number): Promise<Fixture> {
  await fixture.pass(2_000);
  await fixture.member.write(writes);
  await fixture.pass(12_000);
  return fixture;
}

/** A copy of the member that has elected a leader, and backs up to the same location. */
async function copyOf(
  { member, disk }: Fixture,
  fields: Partial<FakeMember> = {},
): Promise<Fixture> {
  const copy = Object.assign(await member.clone(7), { term: member.term + 1, ...fields });
  return new Fixture(copy, { ...SETTINGS, periodMs: 20_000, retentionMs: 20_000 }, disk);
}

function discard({ member }: Fixture, other: Fixture): Promise<void> {
  const shown = [other.member.lineageRecorder.current];
  const waived = JSON.stringify(
    permitToBegin(member.lineageRecorder.current, shown, shown)?.waived,
  );
  const attributes = { name: "a", clientUrls: [] };
  return member.apply({ kind: "memberAttributesSet", memberId: member.id, attributes, waived });
}

const reasonOf = ({ service }: Fixture) => service.metrics.timelineConflict?.reason;
const RECOVERED = { incarnation: "bb", ancestors: [INCARNATION] };

test("OtherTimelines: a cluster begins empty beside backups → reported at once, until they are moved", async () => {
  const { disk } = await archive(await Fixture.open(), 10);
  const member = Object.assign(await FakeMember.open(2), { incarnation: "bb" });
  const empty = new Fixture(member, SETTINGS, disk);
  await empty.pass(1_000);
  assert.equal(reasonOf(empty), "unrelated");
  await empty.pass(CHECK_MS + 1_000);
  assert.equal((await locatePlan(empty.location, {})).directory, DIRECTORY, "it has no writes yet");
  await disk.remove(DIRECTORY);
  await empty.pass(CHECK_MS + 1_000);
  assert.equal(reasonOf(empty), undefined);
});

test("OtherTimelines: a rollback that the log no longer shows → the lost writes are reported until discarded, and never pruned", async () => {
  const lost = await archive(await Fixture.open(), 10);
  const back = await copyOf(lost);
  await archive(lost, 10);
  const files = await lost.disk.list(DIRECTORY);
  await back.member.write(40);
  back.member.firstIndex = 45;
  await archive(back, 5);
  assert.equal(reasonOf(back), "missing-writes");
  await assert.rejects(locatePlan(back.location, {}), /forked timelines/);
  await discard(back, lost);
  await back.pass(1_000);
  assert.equal(reasonOf(back), undefined);
  await back.pass(70_000);
  assert.match((await locatePlan(back.location, {})).directory, /\.2-/);
  assert.deepEqual(await lost.disk.list(DIRECTORY), files);
});

for (const [writes, reason] of [
  [0, "copy"],
  [10, "missing-writes"],
] as const) {
  test(`OtherTimelines: the lost members return long after a recovery, and take ${writes} writes → reported`, async () => {
    const old = await archive(await Fixture.open(), 10);
    const recovered = await archive(await copyOf(old, RECOVERED), 5);
    await recovered.pass(2 * SCAN_PERIOD_MS);
    assert.equal(reasonOf(recovered), undefined);
    assert.equal((await locatePlan(old.location, {})).directory, "/backups/bb-8e9e");
    await old.member.write(writes);
    await old.pass(CHECK_MS + 1_000);
    await recovered.pass(SCAN_PERIOD_MS + CHECK_MS);
    assert.equal(reasonOf(recovered), reason);
    await assert.rejects(locatePlan(old.location, {}), /ran at the same time/);
  });
}

test("BackupService: a fleet learns after its first backup that it is a copy → a restore no longer prefers it", async () => {
  const original = await archive(await Fixture.open(), 10);
  const copy = await archive(await copyOf(original, RECOVERED), 5);
  copy.relations.push({ relation: "copies", timeline: INCARNATION });
  await copy.pass(CHECK_MS);
  assert.equal(reasonOf(copy), "copy");
  await assert.rejects(locatePlan(copy.location, {}), /ran at the same time/);
});
