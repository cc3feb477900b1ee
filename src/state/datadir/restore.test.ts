import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { parentOf, Prng } from "#base";
import { systemClock as clock, systemDigests as digests } from "#host";
import { LineageRecorder, permitToBeginAlone } from "#lineage";
import { openStore } from "#mvcc";
import type { Disk } from "#io";
import { SimulatedDisk } from "#fakes";
import { walExists } from "#wal";
import { readAncestors } from "./ancestry.ts";
import { findDataDirectory, openDataDirectory } from "./data-directory.ts";
import {
  fill,
  bboltSnapshotBytes,
  openDiskBackend,
  pair,
  revisionKey,
  timers,
} from "../../../test/support/fixtures/datadir.ts";
import { loseUnsynced } from "../../../test/support/fixtures/power-loss.ts";
import { pathsOf } from "./layout.ts";
import {
  checkRestorePlace,
  discardRestore,
  restoreSnapshot,
  type RestoreOptions,
} from "./restore.ts";
import { readAuthMode } from "#auth";
import { migrateAuthMode } from "./migrations/auth-mode.ts";

const SNAPSHOT = "/s.db";

async function sample(): Promise<Buffer> {
  const backend = new MemoryBackend();
  fill(backend, 50, { index: 700, term: 9 });
  return bboltSnapshotBytes(backend, true);
}

function options(disk: Disk, given: Partial<RestoreOptions> = {}): RestoreOptions {
  return {
    disk,
    clock,
    timers,
    digests,
    openBackend: (directory) => openDiskBackend(disk, directory),
    snapshotPath: SNAPSHOT,
    dataDirectory: "/data",
    walDirectory: undefined,
    name: "a",
    members: [
      { name: "a", peerUrls: ["http://h:1"] },
      { name: "b", peerUrls: ["http://h:2"] },
      { name: "c", peerUrls: ["http://h:3"] },
    ],
    clusterToken: "t",
    skipHashCheck: false,
    acceptsOpenAccess: false,
    revisionBump: 0,
    permit: permitToBeginAlone,
    ...given,
  };
}

test("restoreSnapshot: members restored from one file share a cluster ID and applied point, with distinct IDs (UT-04)", async () => {
  const bytes = await sample();
  const seen = new Set<bigint>();
  const decisions = new Set<string>();
  const clusters = new Set<bigint>();
  for (const name of ["a", "b", "c"]) {
    const disk = new SimulatedDisk();
    disk.place(SNAPSHOT, bytes);
    const { id, clusterId, revision, members } = await restoreSnapshot(options(disk, { name }));
    seen.add(id);
    clusters.add(clusterId);
    assert.equal(revision, 51);
    assert.equal(members.length, 3);
    const backend = await openDiskBackend(disk, "/data/member/store");
    assert.deepEqual(backend.applied, { index: 3, term: 1 });
    assert.equal(backend.storedRows("key"), 50);
    assert.equal(backend.storedRows("lease"), 1);
    assert.equal(backend.storedRows("members"), 3);
    assert.equal(backend.storedRows("members_removed"), 0);
    // The rows are its lineage and its ancestors, of which etcd's snapshots name none.
    assert.equal(backend.storedRows("cluster"), 3);
    decisions.add(LineageRecorder.open(backend).current.spans[0]?.name ?? assert.fail());
    assert.deepEqual(readAncestors(backend, clusterId), []);
  }
  assert.equal(seen.size, 3);
  assert.equal(clusters.size, 1);
  assert.equal(decisions.size, 1);
});

/**
 * Regression: given a partial store and no WAL, a member bootstrapped and served the partial data.
 */
test("restoreSnapshot: power loss leaves either a complete member or a directory that is refused (UT-04)", async () => {
  const bytes = await sample();
  let whole = 0;
  for (let step = 1; whole === 0; step += 1) {
    let left = step;
    const prng = new Prng(step);
    const disk: SimulatedDisk = new SimulatedDisk({
      delay: async () => {
        left -= 1;
        if (left === 0) disk.crash(prng);
      },
    });
    disk.place(SNAPSHOT, bytes);
    await restoreSnapshot(options(disk.session())).then(
      () => (whole += 1),
      () => undefined,
    );
    left = 0;
    if (await disk.exists(pathsOf("/data").restoreMark)) {
      await assert.rejects(openDataDirectory(disk, "/data"), /was interrupted/);
      await assert.rejects(findDataDirectory(disk, "/data"), /was interrupted/);
      continue;
    }
    if (!(await disk.exists("/data/member"))) await restoreSnapshot(options(disk));
    assert.ok(await walExists(disk, "/data/member/wal"), `step ${step}`);
    const backend = await openDiskBackend(disk, "/data/member/store");
    assert.deepEqual(backend.applied, { index: 3, term: 1 }, `step ${step}`);
    assert.equal(backend.storedRows("key"), 50);
  }
});

test("restoreSnapshot: a power loss after it has resolved → the member can start (UT-04)", async () => {
  const disk = new SimulatedDisk();
  disk.place(SNAPSHOT, await sample());
  await restoreSnapshot(options(disk));
  loseUnsynced(disk);
  const { wal, store } = await openDataDirectory(disk, "/data");
  assert.ok(await walExists(disk, wal));
  assert.equal((await openDiskBackend(disk, store)).storedRows("key"), 50);
});

/** Regression: the mark was gone and the WAL was back, so the next start had a WAL but no store. */
test("discardRestore: the WAL is on another disk, and the power fails afterwards → a new restore is accepted", async () => {
  for (const walDirectory of ["/wal", undefined]) {
    const disk = new SimulatedDisk();
    disk.place(SNAPSHOT, await sample());
    const place = options(disk, { walDirectory });
    const paths = pathsOf("/data", walDirectory);
    await restoreSnapshot(place);
    await disk.makeDirectory(`${paths.wal}/lost+found`);
    disk.place(paths.restoreMark, Buffer.alloc(0));
    await discardRestore(place);
    // Only the data directory's disk has written its changes.
    await disk.syncDirectory("/data");
    loseUnsynced(disk);
    await checkRestorePlace(place);
  }
});

test("restoreSnapshot: a disk error leaves nothing behind", async () => {
  const disk = new SimulatedDisk();
  disk.place(SNAPSHOT, await sample());
  disk.failNext("write", "EIO", 2);
  await assert.rejects(restoreSnapshot(options(disk)), { code: "EIO" });
  assert.deepEqual(await disk.list("/data"), []);
  await restoreSnapshot(options(disk));
});

test("restoreSnapshot: the revision bump is added to the compact revision if compaction removed the newest records (UT-03)", async () => {
  // As etcd 3.4 leaves it: 50 keys put, 49 deleted (revisions 52 to 100), compacted at 100.
  const source = new MemoryBackend();
  source.put("key", revisionKey(2), pair("k0", 2));
  source.put("meta", Buffer.from("scheduledCompactRev"), revisionKey(100));
  source.put("meta", Buffer.from("finishedCompactRev"), revisionKey(100));
  source.setApplied({ index: 500, term: 2 });
  const disk = new SimulatedDisk();
  disk.place(SNAPSHOT, await bboltSnapshotBytes(source, true));
  const { revision } = await restoreSnapshot(options(disk, { revisionBump: 20 }));
  assert.equal(revision, 120);
  const backend = await openDiskBackend(disk, "/data/member/store");
  const yieldToLoop = () => Promise.resolve();
  assert.equal((await openStore(backend, { yieldToLoop })).currentRevision, 120);
});

for (const [acceptsOpenAccess, mode] of [
  [false, "on"],
  [true, "off"],
] as const) {
  test(`restoreSnapshot: a snapshot with authentication on, restored with --without-auth=${acceptsOpenAccess}, has authentication ${mode}`, async () => {
    const source = new MemoryBackend();
    fill(source, 5, { index: 9, term: 1 });
    source.put("auth", Buffer.from("authEnabled"), Buffer.of(1));
    const disk = new SimulatedDisk();
    disk.place(SNAPSHOT, await bboltSnapshotBytes(source, true));
    await restoreSnapshot(options(disk, { acceptsOpenAccess }));
    const backend = await openDiskBackend(disk, "/data/member/store");
    migrateAuthMode(backend);
    assert.equal(readAuthMode(backend), mode);
  });
}

test("restoreSnapshot: the snapshot has an unfinished compaction → its records are deleted", async () => {
  const source = new MemoryBackend();
  const store = await openStore(source, { yieldToLoop: () => Promise.resolve() });
  for (let count = 0; count < 20; count += 1) {
    const tx = store.begin();
    tx.put("a", Buffer.from("value"), 0n);
    tx.end();
  }
  store.compact(store.currentRevision);
  await source.commit();
  const disk = new SimulatedDisk();
  disk.place(SNAPSHOT, await bboltSnapshotBytes(source, true));
  assert.equal((await restoreSnapshot(options(disk))).revision, 21);
  assert.equal((await openDiskBackend(disk, "/data/member/store")).storedRows("key"), 1);
});

test("restoreSnapshot: the checksum is computed meanwhile and is wrong → that is the error, and nothing is left (UT-03)", async () => {
  const intact = await sample();
  // The import accepts the first change, and refuses the second.
  for (const at of [intact.indexOf("xxxx"), 3 * 4096 + 8, undefined]) {
    const disk = new SimulatedDisk();
    const bytes = Buffer.from(intact);
    if (at !== undefined) bytes[at] = 0x79;
    disk.place(SNAPSHOT, bytes);
    const opened = Promise.withResolvers<void>();
    const restored = restoreSnapshot(
      options(disk, {
        openBackend: (directory) => openDiskBackend(disk, directory).finally(opened.resolve),
        sha256OfFile: async (_, count) => {
          await opened.promise;
          return createHash("sha256").update(bytes.subarray(0, count)).digest();
        },
      }),
    );
    if (at === undefined) {
      assert.equal((await restored).keys, 50);
      continue;
    }
    await assert.rejects(restored, /expected sha256 \[.*\], got \[/);
    assert.deepEqual(await disk.list("/data"), []);
  }
});

test("restoreSnapshot: beside an agent's certificates and the data that it moved aside → restores, and keeps them", async () => {
  const disk = new SimulatedDisk();
  disk.place(SNAPSHOT, await sample());
  const own = [
    "/data/agent.sock",
    "/data/fixtures/peer/cert.pem",
    "/data/before-disaster-T/member/format",
    "/wal/0.wal.quarantine-T",
  ];
  for (const path of own) {
    await disk.makeDirectory(parentOf(path));
    disk.place(path, Buffer.from("x"));
  }
  await restoreSnapshot(options(disk, { walDirectory: "/wal" }));
  assert.ok(await walExists(disk, "/wal"));
  for (const path of own) assert.ok(await disk.exists(path), path);
});

test("checkRestorePlace: --wal-dir is the data directory → what a restore keeps there is accepted", async () => {
  const disk = new SimulatedDisk();
  await disk.makeDirectory("/d/restore.scratch");
  const place = { disk, dataDirectory: "/d", walDirectory: "/d" };
  await checkRestorePlace(place);
  disk.place("/d/0000000000000000-0000000000000000.wal", Buffer.from("old"));
  await assert.rejects(checkRestorePlace(place), /not empty/);
});
