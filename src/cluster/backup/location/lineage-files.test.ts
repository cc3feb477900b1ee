import assert from "node:assert/strict";
import { test } from "node:test";
import { Fixture } from "../../../../test/support/fixtures/backup.ts";
import { readBackupTimelines } from "../restore/locate.ts";

async function recorded({ location }: Fixture) {
  return (await readBackupTimelines(location))[0]?.lineage;
}

async function archive(fixture: Fixture) {
  await fixture.member.write(10);
  await fixture.pass(12_000);
  return fixture.member.lineageRecorder.current;
}

test("lineage files: only that of the newest complete backup counts", async () => {
  const fixture = await Fixture.open();
  const { store } = fixture.location;
  await archive(fixture);
  const [earlier, later] = [await archive(fixture), await archive(fixture)];
  assert.deepEqual(await recorded(fixture), later);
  const { segments, lineages = [] } = await fixture.chain();
  await store.remove(segments.at(-1)?.path ?? "?");
  assert.deepEqual(await recorded(fixture), earlier, "as after a crash between the two uploads");
  await store.remove(lineages.at(-2)?.path ?? "?");
  assert.equal(await recorded(fixture), undefined, "as after an upload by release 0.5.0");
});

test("lineage files: writes are applied while a snapshot is opened → its file has exactly the snapshot's", async () => {
  const fixture = await Fixture.open();
  fixture.coding = { isCompressed: true };
  const { member } = fixture;
  const open = member.openBboltSnapshot.bind(member);
  let wanted = member.lineageRecorder.current;
  member.openBboltSnapshot = async () => {
    await member.write(15);
    wanted = member.lineageRecorder.current;
    const opened = await open();
    await member.write(5);
    return opened;
  };
  await fixture.pass(3_000);
  assert.equal(wanted.spans.length, 1);
  assert.deepEqual(await recorded(fixture), wanted);
});

test("lineage files: each snapshot removes the earlier ones, also in an idle cluster", async () => {
  const fixture = await Fixture.open({ periodMs: 20_000 });
  await archive(fixture);
  const last = await archive(fixture);
  await fixture.pass(70_000);
  assert.equal((await fixture.chain()).lineages?.length, 1);
  assert.deepEqual(await recorded(fixture), last);
});
