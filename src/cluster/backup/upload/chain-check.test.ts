import assert from "node:assert/strict";
import { test } from "node:test";
import { diagnose } from "#runbook";
import { DIRECTORY, Fixture } from "../../../../test/support/fixtures/backup.ts";
import type { Chain } from "../location/chain.ts";

const LOSSES: Record<string, (chain: Chain) => readonly { readonly name: string }[]> = {
  "all files": ({ snapshots, segments }) => [...snapshots, ...segments],
  "the snapshot": ({ snapshots }) => snapshots,
  "a WAL file in the middle": ({ segments }) => segments.slice(0, 1),
  "the last WAL file": ({ segments }) => segments.slice(-1),
};

for (const [loss, filesOf] of Object.entries(LOSSES)) {
  test(`ChainCheck: the location loses ${loss} → reported until a new snapshot restores the state`, async () => {
    const fixture = await Fixture.open();
    await fixture.pass(2_000);
    for (let round = 0; round < 2; round += 1) {
      await fixture.member.write(10);
      await fixture.pass(12_000);
    }
    const { metrics } = fixture.service;
    for (const { name } of filesOf(await fixture.chain())) {
      await fixture.disk.remove(`${DIRECTORY}/${name}`);
    }
    await fixture.pass(15_000);
    assert.match(metrics.problem ?? "", /has lost its snapshots|lacks the WAL after revision/);
    await fixture.pass(25_000);
    assert.deepEqual([metrics.problem, metrics.snapshots], [undefined, 2]);
    assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
  });
}

test("ChainCheck: the newest snapshot is removed, but an older one and the WAL reach as far → no alarm", async () => {
  const fixture = await Fixture.open({ periodMs: 100_000 });
  for (let round = 0; round < 3; round += 1) {
    await fixture.pass(40_000);
    await fixture.member.write(10);
  }
  await fixture.disk.remove(`${DIRECTORY}/${(await fixture.chain()).snapshots[1]?.name}`);
  await fixture.pass(65_000);
  const { problem, snapshots } = fixture.service.metrics;
  assert.deepEqual([problem, snapshots], [undefined, 2]);
});

for (const loss of ["the snapshot", "the last WAL file"]) {
  test(`ChainCheck: ${loss} becomes empty → reported until a new snapshot restores the state`, async () => {
    const fixture = await Fixture.open();
    await fixture.pass(2_000);
    for (let round = 0; round < 2; round += 1) {
      await fixture.member.write(10);
      await fixture.pass(12_000);
    }
    const { metrics } = fixture.service;
    for (const { name } of LOSSES[loss]?.(await fixture.chain()) ?? []) {
      await fixture.disk.remove(`${DIRECTORY}/${name}`);
      await (await fixture.disk.open(`${DIRECTORY}/${name}`, "create")).close();
    }
    await fixture.pass(15_000);
    assert.match(metrics.problem ?? "", /(db|wal) is empty/);
    await fixture.pass(25_000);
    assert.deepEqual([metrics.problem, metrics.snapshots], [undefined, 2]);
    assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
  });
}

for (const isCompressed of [false, true]) {
  for (const loss of ["the snapshot", "a WAL file in the middle", "the last WAL file"]) {
    test(`ChainCheck: ${loss} is cut short while the member is down, ${isCompressed ? "compressed" : "plain"} → a new snapshot, and reported until it is removed`, async () => {
      const fixture = await Fixture.open();
      fixture.coding = { isCompressed };
      await fixture.pass(2_000);
      for (let round = 0; round < 2; round += 1) {
        await fixture.member.write(10);
        await fixture.pass(12_000);
      }
      assert.deepEqual(fixture.service.metrics.cutFiles, []);
      fixture.killService();
      const path = `${DIRECTORY}/${LOSSES[loss]?.(await fixture.chain())[0]?.name}`;
      const file = await fixture.disk.open(path, "write");
      const bytes = await file.size();
      await file.truncate(bytes - 1);
      await file.close();
      await fixture.pass(65_000);
      const { metrics } = fixture.service;
      assert.deepEqual(metrics.cutFiles, [`${path} has only ${bytes - 1} of its ${bytes} bytes`]);
      assert.deepEqual([metrics.problem, metrics.snapshots], [undefined, 1]);
      assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
      const finding = diagnose("backup-file-truncated", { name: "m", files: metrics.cutFiles });
      assert.ok(finding.problem.includes(path));
      await fixture.disk.remove(path);
      await fixture.pass(31_000);
      assert.deepEqual(metrics.cutFiles, []);
    });
  }
}
