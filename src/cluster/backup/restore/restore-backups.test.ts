import assert from "node:assert/strict";
import { test } from "node:test";
import { type Backend, TABLES } from "#backend";
import { readAncestors, restoreSnapshot, writeAncestors } from "#datadir";
import { MemoryBackend, StableStorage } from "#fakes/memory-backend";
import { systemDigests, systemTimers } from "#host";
import { coverage, LineageRecorder } from "#lineage";
import { openStore } from "#mvcc";
import { Fixture, INCARNATION } from "../../../../test/support/fixtures/backup.ts";
import type { RestoreTarget } from "../location/chain.ts";
import { SAFE_BUMP } from "../limits.ts";
import { locatePlan } from "./locate.ts";
import { materialize } from "./materialize.ts";
import { restoreBackups } from "./restore-backups.ts";
import { permitToRestore } from "./restore-permit.ts";

async function backedUp(): Promise<Fixture> {
  const fixture = await Fixture.open();
  for (let round = 0; round < 3; round += 1) {
    await fixture.member.write(15);
    await fixture.pass(12_000);
  }
  return fixture;
}

const MEMBER = {
  acceptsOpenAccess: false,
  dataDirectory: "/new/",
  walDirectory: undefined,
  name: "a",
  members: [{ name: "a", peerUrls: ["http://h:1"] }],
  clusterToken: "t",
};

/** The fixture's disk and backups, with stores in memory. */
function partsOf({ disk, time, location }: Fixture) {
  const storages = new Map<string, StableStorage>();
  const openBackend = (directory: string) => {
    const storage = storages.get(directory) ?? new StableStorage();
    storages.set(directory, storage);
    return Promise.resolve(new MemoryBackend({ storage }));
  };
  return { disk, clock: time, timers: systemTimers, digests: systemDigests, openBackend, location };
}

async function restore(fixture: Fixture, target: RestoreTarget, revisionBump?: number) {
  const parts = partsOf(fixture);
  const told: number[] = [];
  const restored = await restoreBackups({
    ...parts,
    ...MEMBER,
    target,
    revisionBump,
    onPlan: () => undefined,
    onState: (state) => told.push(state.revision, state.revisionBump),
  });
  const backend = await parts.openBackend("/new//member/store");
  const store = await openStore(backend, { yieldToLoop: () => Promise.resolve() });
  return { restored, told, store, backend };
}

test("restoreBackups: by default bumps the revision beyond all backups and marks it compacted", async () => {
  const fixture = await backedUp();
  const newest = fixture.member.position.revision;
  const { restored, told, store } = await restore(fixture, { revision: newest - 7 });
  assert.deepEqual(told, [newest - 7, 7 + SAFE_BUMP]);
  assert.equal(restored.revision, newest + SAFE_BUMP);
  assert.equal(store.currentRevision, newest + SAFE_BUMP);
  assert.equal(store.compactRevision, newest + SAFE_BUMP);
  assert.equal(await fixture.disk.exists("/new/restore.scratch"), false);
  assert.equal(await fixture.disk.exists("/new/member/wal"), true);
});

test("restoreBackups: the new cluster records its parent, and that one's ancestors", async () => {
  for (const hasWal of [false, true]) {
    const fixture = await Fixture.open();
    writeAncestors(fixture.member.backend, fixture.member.clusterId, ["aa"]);
    await fixture.member.write(5);
    await fixture.pass(2_000);
    if (hasWal) await fixture.member.write(2);
    await fixture.pass(12_000);
    const { backend, restored } = await restore(fixture, {});
    assert.deepEqual(readAncestors(backend, restored.clusterId), [INCARNATION, "aa"]);
  }
});

test("restoreBackups: a bump of 0 restores the exact state, with the same HashKV", async () => {
  const fixture = await backedUp();
  const { store } = await restore(fixture, {}, 0);
  assert.deepEqual(await store.hashKv(0), await fixture.member.maintenance.hashKv(0));
});

test("restoreBackups: replaying WAL files gives the rows that a snapshot of that revision gives", async () => {
  const rowsOf = ({ backend }: { backend: Backend }) =>
    [...TABLES, "local" as const].map((table) =>
      backend.scan(table, Buffer.alloc(0), undefined, Infinity),
    );
  const [replayed, direct] = [await backedUp(), await backedUp()];
  const target = { revision: replayed.member.position.revision - 7 };
  const plan = await locatePlan(direct.location, target);
  assert.ok(plan.segments.length > 0);
  const { path } = await materialize({ ...partsOf(direct), plan, target, scratch: "/scratch" });
  const parts = { ...partsOf(direct), ...MEMBER, revisionBump: 5, skipHashCheck: false };
  await restoreSnapshot({
    ...parts,
    permit: (restored) => permitToRestore(restored, plan.timelines, true).permit,
    snapshotPath: path,
  });
  const backend = await parts.openBackend("/new//member/store");
  assert.deepEqual(rowsOf(await restore(replayed, target, 5)), rowsOf({ backend }));
});

/** The service's user may be able to write only inside its data directory. */
test("restoreBackups: writes only inside the data directory, and refuses a non-empty one at once", async () => {
  const fixture = await backedUp();
  const { disk } = fixture;
  await disk.makeDirectory("/new");
  const makeDirectory = disk.makeDirectory.bind(disk);
  disk.makeDirectory = async (path) => {
    assert.match(path, /^\/new\//);
    await makeDirectory(path);
  };
  await restore(fixture, {});
  disk.open = () => assert.fail("no file of a backup is read before the place is looked at");
  await assert.rejects(restore(fixture, {}), /data-dir "\/new\/" not empty/);
});

test("restoreBackups: a refused restore leaves nothing behind", async () => {
  const fixture = await backedUp();
  await assert.rejects(restore(fixture, { revision: 100_000 }), /reach revision/);
  const { segments } = await fixture.chain();
  const path = `${(await fixture.chain()).directory}/${segments.at(-1)?.name}`;
  fixture.disk.flip(path, 200, 3);
  await assert.rejects(restore(fixture, {}), new RegExp(segments.at(-1)?.name ?? "?"));
  assert.equal(await fixture.disk.exists("/new/restore.scratch"), false);
  assert.equal(await fixture.disk.exists("/new/member"), false);
});

test("restoreBackups: uses newer files if retention removes the chosen ones meanwhile", async () => {
  const fixture = await backedUp();
  const { disk } = fixture;
  const { directory, snapshots } = await fixture.chain();
  const makeDirectory = disk.makeDirectory.bind(disk);
  // restoreBackups creates its scratch directory after choosing the backup files: prune them then.
  disk.makeDirectory = async (path) => {
    disk.makeDirectory = makeDirectory;
    await fixture.member.write(5);
    await fixture.pass(fixture.settings.periodMs);
    for (const { name } of snapshots) await disk.remove(`${directory}/${name}`);
    await makeDirectory(path);
  };
  const { store } = await restore(fixture, {}, 0);
  assert.deepEqual(await store.hashKv(0), await fixture.member.maintenance.hashKv(0));
  assert.equal(await disk.exists("/new/restore.scratch"), false);
});

test("restoreBackups: the new cluster holds the restored writes, and discards those after a target", async () => {
  for (const [back, wanted] of [
    [0, "holds"],
    [7, "discarded"],
  ] as const) {
    const fixture = await backedUp();
    const old = fixture.member.lineageRecorder.current;
    const { backend, restored } = await restore(
      fixture,
      back ? { revision: old.revision - back } : {},
    );
    const lineage = LineageRecorder.open(backend).current;
    assert.deepEqual([coverage(lineage, old), coverage(old, lineage)], [wanted, "lacks"]);
    assert.equal(lineage.revision, restored.revision);
  }
});
