/** What an operation on the data directory reports as done is still done after a power loss. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { closing, parentOf } from "#base";
import { SimulatedDisk } from "#fakes";
import type { Disk } from "#io";
import { permitWithoutData } from "#lineage";
import { openStore } from "#mvcc";
import {
  bboltSnapshotBytes,
  fill,
  isRefusedByEtcd,
  openDiskBackend,
  timers,
} from "../../../test/support/fixtures/datadir.ts";
import { kills, loseUnsynced, powerLosses } from "../../../test/support/fixtures/power-loss.ts";
import { openDataDirectory } from "./data-directory.ts";
import { beginRenames, findEtcdStore } from "./etcd-guard.ts";
import { markForced, unmarkForced } from "./forced-file.ts";
import { importedPoint, importStore } from "./import-store.ts";
import { installStore } from "./install-store.ts";
import { finishJournal, type Journal, removeDurably, runJournal } from "./journal.ts";
import { pathsOf } from "./layout.ts";
import { openNativeSnapshot } from "./native-snapshot.ts";
import { removeRejoin, resumeRejoin, writeRejoin } from "./rejoin.ts";
import { setStoreAside } from "./set-aside.ts";
import { takeStore } from "./take-store.ts";
import { readWatermarks, writeWatermarks } from "./watermarks-file.ts";
import { readWhole, writeWhole } from "./whole-file.ts";

const ROOT = "/data";
const paths = pathsOf(ROOT, "/wal");
const POINT = { index: 90, term: 3 };
const permit = permitWithoutData();

/** A disk with a new data directory, and with these files, each of which holds its own path. */
async function newDisk(...files: string[]): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  disk.renamesAcrossDirectories = true;
  await openDataDirectory(disk, ROOT);
  for (const path of files) {
    await disk.makeDirectory(parentOf(path));
    disk.place(path, Buffer.from(path));
    for (let at = path; at !== "/"; at = parentOf(at)) await disk.syncDirectory(parentOf(at));
  }
  return disk;
}

function commit(disk: Disk, directory: string, index: number): Promise<void> {
  return closing(openDiskBackend(disk, directory), (store) => fill(store, 3, { index, term: 3 }));
}

function appliedIn(disk: Disk, directory: string): Promise<number> {
  return closing(openDiskBackend(disk, directory), ({ applied }) => applied.index);
}

test("openDataDirectory: a power loss after the first start → the store is there, and etcd is refused", async () => {
  const disk = await newDisk();
  await commit(disk, paths.store, 7);
  loseUnsynced(disk);
  assert.equal(await appliedIn(disk, paths.store), 7);
  assert.equal(await findEtcdStore(disk, ROOT), "guard");
});

test("openDataDirectory: a power loss after it has restored the guard → etcd is refused", async () => {
  const disk = await newDisk();
  await disk.remove(paths.snapshots);
  await openDataDirectory(disk, ROOT);
  loseUnsynced(disk);
  assert.equal(await findEtcdStore(disk, ROOT), "guard");
});

test("openDataDirectory: a power loss after it has removed the temporary guard → that does not return", async () => {
  const disk = await newDisk();
  await beginRenames(disk, ROOT);
  await openDataDirectory(disk, ROOT);
  loseUnsynced(disk);
  assert.equal(await disk.exists(paths.guardStandIn), false);
});

test("beginRenames: killed at any step, repeated, then a power loss → etcd is refused", async () => {
  const prepare = async (): Promise<SimulatedDisk> => {
    const disk = await newDisk();
    await disk.remove(paths.member);
    await disk.syncDirectory(ROOT);
    return disk;
  };
  for await (const disk of kills(prepare, (session) => beginRenames(session, ROOT))) {
    await beginRenames(disk, ROOT);
    loseUnsynced(disk);
    assert.ok(await isRefusedByEtcd(disk, ROOT));
  }
});

const OLD_FILES = [`${paths.member}/a`, "/wal/b"];
const MOVE: Journal = {
  kind: "conversion",
  renames: [
    { from: "<data>/member/a", to: "<data>/member/a.moved" },
    { from: "<wal>/b", to: "<wal>/b.moved" },
  ],
};

async function movedCount(disk: Disk): Promise<number> {
  let count = 0;
  for (const path of OLD_FILES) {
    const isMoved = !(await disk.exists(path));
    assert.equal(String(await disk.readFile(isMoved ? `${path}.moved` : path)), path);
    if (isMoved) count += 1;
  }
  return count;
}

test("runJournal: new files, and a power loss at any step → the next start can finish the renames", async () => {
  const prepare = async (): Promise<SimulatedDisk> => {
    const disk = await newDisk(`${paths.member}/a`, "/wal/other");
    await closing(disk.open("/wal/b", "create"), (file) =>
      file.writeDurable(Buffer.from("/wal/b"), 0),
    );
    return disk;
  };
  for await (const disk of powerLosses(prepare, (disk) => runJournal({ disk, paths }, MOVE))) {
    await finishJournal({ disk, paths });
    if (!(await disk.exists(`${paths.member}/a`))) assert.equal(await movedCount(disk), 2);
  }
});

test("finishJournal: after a kill at any step, then a power loss → all renames are done or none", async () => {
  const prepare = () => newDisk(...OLD_FILES);
  for await (const disk of kills(prepare, (disk) => runJournal({ disk, paths }, MOVE))) {
    await finishJournal({ disk, paths });
    const count = await movedCount(disk);
    loseUnsynced(disk);
    await finishJournal({ disk, paths });
    assert.notEqual(count, 1);
    assert.equal(await movedCount(disk), count);
  }
});

test("runJournal: a power loss after a rename into a new directory → the file is there", async () => {
  const disk = await newDisk("/wal/b");
  const renames = [{ from: "<wal>/b", to: "<wal>.kept/b" }] as const;
  await runJournal({ disk, paths }, { kind: "recovery", renames });
  loseUnsynced(disk);
  assert.equal(String(await disk.readFile("/wal.kept/b")), "/wal/b");
});

test("importStore: a power loss afterwards → the new store is complete", async () => {
  const disk = await newDisk();
  await commit(disk, paths.store, POINT.index);
  const openBackend = (directory: string) => openDiskBackend(disk, directory);
  disk.place("/snapshot", await bboltSnapshotBytes(await openBackend(paths.store)));
  const directory = paths.incoming;
  await importStore({ disk, timers, snapshotPath: "/snapshot", directory, openBackend });
  loseUnsynced(disk);
  assert.deepEqual(importedPoint(await openBackend(directory)), POINT);
});

test("takeStore: a power loss afterwards → the new store and its key index are complete", async () => {
  const disk = await newDisk();
  // A rename across directories would sync both.
  disk.renamesAcrossDirectories = false;
  const openBackend = (directory: string) => openDiskBackend(disk, directory);
  const yieldToLoop = () => Promise.resolve();
  await commit(disk, paths.store, POINT.index);
  const sender = { disk, directory: paths.store };
  const backend = await openBackend(paths.store);
  assert.ok(await (await openStore(backend, { yieldToLoop, checkpoint: sender })).checkpoint());
  const { snapshot } = (await openNativeSnapshot({ ...sender, backend })) ?? assert.fail();
  const chunks = await Array.fromAsync(snapshot.read(0), (chunk) => Buffer.from(chunk));
  snapshot.close();
  disk.place("/snapshot", Buffer.concat(chunks));
  const directory = paths.incoming;
  const checks = { point: POINT, digest: undefined, areRecordsChecked: false, yieldToLoop };
  await takeStore({ disk, snapshotPath: "/snapshot", directory, openBackend, ...checks });
  loseUnsynced(disk);
  assert.deepEqual(importedPoint(await openBackend(directory)), POINT);
  const index = (await disk.list(paths.store)).find((name) => !name.endsWith(".mdb"));
  const sent = await disk.readFile(`${paths.store}/${index}`);
  assert.deepEqual(await disk.readFile(`${directory}/${index}`), sent);
});

async function withIncoming(): Promise<SimulatedDisk> {
  const disk = await newDisk();
  await disk.makeDirectory(paths.incoming);
  await commit(disk, paths.incoming, POINT.index);
  await disk.syncDirectory(paths.member);
  return disk;
}

test("installStore: there was no old store, and the power fails later → the new store has its commits", async () => {
  const disk = await withIncoming();
  await disk.remove(paths.store);
  await installStore({ disk, paths }, { permit, data: undefined });
  await commit(disk, paths.store, 91);
  loseUnsynced(disk);
  assert.equal(await appliedIn(disk, paths.store), 91);
});

test("installStore: the old store is to be kept, and the power fails later → it is kept", async () => {
  const disk = await withIncoming();
  await commit(disk, paths.store, 7);
  await installStore({ disk, paths }, { permit, data: undefined, keepsReplaced: true });
  loseUnsynced(disk);
  assert.equal(await appliedIn(disk, `${paths.store}.damaged-1`), 7);
});

test("setStoreAside: a power loss later → the new store has its commits", async () => {
  const disk = await newDisk();
  await setStoreAside(disk, paths, permit, undefined);
  await commit(disk, paths.store, 7);
  loseUnsynced(disk);
  assert.equal(await appliedIn(disk, paths.store), 7);
});

function beginRejoin(disk: Disk, label: string): Promise<void> {
  const ids = { clusterId: 9n, oldId: 1n, id: 2n };
  return writeRejoin(
    disk,
    ROOT,
    { stage: "moving", label, ...ids, members: [] },
    permit,
    undefined,
  );
}

test("resumeRejoin: a power loss afterwards → the WAL copy that it deleted does not return", async () => {
  const copies = [1, 2, 3, 4].map((label) => `0.wal.quarantine-${label}`);
  const disk = await newDisk("/wal/0.wal", ...copies.slice(0, 3).map((name) => `/wal/${name}`));
  await beginRejoin(disk, "4");
  await resumeRejoin(disk, ROOT, "/wal");
  loseUnsynced(disk);
  assert.deepEqual(await disk.list("/wal"), copies.slice(1));
});

test("removeRejoin: a power loss afterwards → the next start does not rejoin again", async () => {
  const disk = await newDisk();
  await beginRejoin(disk, "1");
  await resumeRejoin(disk, ROOT, undefined);
  await removeRejoin(disk, ROOT);
  loseUnsynced(disk);
  assert.equal(await resumeRejoin(disk, ROOT, undefined), undefined);
});

test("unmarkForced: a power loss afterwards → the mark does not return", async () => {
  const disk = await newDisk();
  await markForced(disk, paths);
  await unmarkForced(disk, paths);
  loseUnsynced(disk);
  assert.equal(await disk.exists(paths.forced), false);
});

test("writeWhole, removeDurably: a power loss afterwards → the last content is read", async () => {
  const disk = await newDisk();
  for (const text of ["a", "b", undefined]) {
    if (text === undefined) await removeDurably(disk, paths.birth);
    else await writeWhole(disk, paths.birth, Buffer.from(text));
    loseUnsynced(disk);
    assert.equal((await readWhole(disk, paths.birth))?.toString(), text);
  }
});

test("writeWatermarks: a power loss afterwards, and either copy is damaged → the other is current", async () => {
  const path = paths.watermarks;
  const at = (match: number) => {
    const terms = { term: 4, votedTerm: 4, ackTerm: 4 };
    return [{ id: 5n, epoch: 3, nonce: 9, base: 0, ...terms, match, stable: match }];
  };
  for (const damaged of [0, 1]) {
    const disk = await newDisk();
    for (const match of [17, 20]) await writeWatermarks(disk, path, at(match));
    loseUnsynced(disk);
    disk.flip(path, (damaged * (await disk.readFile(path)).length) / 2 + 4, 0);
    assert.deepEqual(await readWatermarks(disk, path), at(20));
  }
});
