import assert from "node:assert/strict";
import { test } from "node:test";
import { DamagedTable } from "#backend";
import { MemoryBackend } from "#fakes/memory-backend";
import { EventLog } from "#integrity";
import { openDataDirectory, writePeers } from "#datadir";
import { fakeLogger, ManualTime, SimulatedDisk } from "#fakes";
import { EMPTY_LINEAGE, withDecision, writeLineage } from "#lineage";
import { createWal, type Wal } from "#wal";
import { emptyConfState, emptyPutRequest, encodeRaftRequest, EntryType, marshal } from "#wire";
import { openLocalStore } from "../../../../test/support/fixtures/local-store.ts";
import { openStore } from "./open-store.ts";

const VOTERS = { ...emptyConfState(), voters: [1n, 2n, 3n] };
const DAMAGE = new DamagedTable("key", "broken");

/** A member whose store is missing or cannot be opened; `write` fills its log. */
async function setUp(write: (wal: Wal) => Promise<void>, isMissing = false) {
  const disk = new SimulatedDisk();
  const clock = new ManualTime();
  const paths = await openDataDirectory(disk, "/data");
  const options = { clock, preallocateBytes: 0, segmentBytes: 8192 };
  const wal = await createWal(disk, paths.wal, { nodeId: 1n, clusterId: 2n }, options);
  for (let index = 1; index <= 5; index += 1) {
    const entry = { type: EntryType.NORMAL, term: 1, index, data: Buffer.from("x") };
    await wal.append([entry], { term: 1, vote: 1n, commit: index });
  }
  await write(wal);
  await wal.close();
  const logger = fakeLogger();
  const eventLog = await EventLog.open({ disk, path: paths.eventLog, clock, logger });
  let opened = 0;
  const open = (forceNewCluster = false, backend = new MemoryBackend()) =>
    openStore({
      forceNewCluster,
      disk,
      paths,
      eventLog,
      openBackend: () => {
        opened += 1;
        return opened === 1 && !isMissing ? Promise.reject(DAMAGE) : Promise.resolve(backend);
      },
      openStore: openLocalStore,
    });
  return { open, eventLog, disk, paths };
}

test("openStore: a corrupt store is moved aside and rebuilt from a complete WAL", async () => {
  const { open, eventLog, disk } = await setUp(async () => {});
  const { loss } = await open();
  assert.equal(loss?.cause, DAMAGE);
  assert.equal(loss?.base, undefined);
  await eventLog.close();
  assert.equal(eventLog.rows[0]?.kind, "damage");
  assert.ok((await disk.list("/data/member")).includes("store.damaged-1"));
});

// Regression: a follower's WAL ended with an installed snapshot. Its entries had no gap, so the
// state was rebuilt from them alone.
test("openStore: a corrupt store is rebuilt from a peer if the WAL ends with an installed snapshot", async () => {
  const { open } = await setUp(async (wal) => {
    await wal.installSnapshot({ index: 9, term: 1, confState: VOTERS });
  });
  assert.equal((await open()).loss?.base?.index, 9);
});

// Regression: after a restart, an empty store that was waiting for a peer's store was treated as if
// the WAL could rebuild it, and the WAL was reported as corrupt.
test("openStore: after a restart, an empty replacement store still waits for a peer's store, and is not moved aside", async () => {
  const { open, disk } = await setUp(async (wal) => {
    await wal.installSnapshot({ index: 9, term: 1, confState: VOTERS });
  });
  await open();
  assert.equal((await open()).loss?.base?.index, 9);
  assert.ok(!(await disk.list("/data/member")).includes("store.damaged-2"));
});

test("openStore: a single member with a corrupt store and an incomplete WAL fails and moves nothing", async () => {
  const { open, disk } = await setUp(async (wal) => {
    const confState = { ...emptyConfState(), voters: [1n] };
    await wal.installSnapshot({ index: 9, term: 1, confState });
  });
  await assert.rejects(open(), DAMAGE);
  assert.ok(!(await disk.list("/data/member")).includes("store.damaged-1"));
});

// Regression: the check required two voters, so a single voter's learner failed to start.
test("openStore: a learner's corrupt store is rebuilt from the only voter", async () => {
  const { open, disk, paths } = await setUp(async (wal) => {
    const confState = { ...emptyConfState(), voters: [2n], learners: [1n] };
    await wal.installSnapshot({ index: 9, term: 1, confState });
  });
  await writePeers(disk, paths, { clusterId: 2n, id: 1n, members: [] });
  assert.equal((await open()).loss?.base?.index, 9);
});

test("openStore: a corrupt store with --force-new-cluster fails and moves nothing", async () => {
  const { open, disk } = await setUp(async (wal) => {
    await wal.installSnapshot({ index: 9, term: 1, confState: VOTERS });
  });
  await assert.rejects(open(true), DAMAGE);
  assert.ok(!(await disk.list("/data/member")).includes("store.damaged-1"));
});

test("openStore: a WAL without its data directory → refused only if its writes cannot be compared", async () => {
  const data = marshal(encodeRaftRequest, {
    header: { memberPrefix: 1, sequence: 1, username: "", authRevision: 0 },
    operation: { kind: "put", put: { ...emptyPutRequest(), key: "k" } },
  });
  const withWriteIn = (term: number) =>
    setUp(async (wal) => {
      await wal.installSnapshot({ index: 9, term: 1, confState: VOTERS });
      const entry = { type: EntryType.NORMAL, term, index: 10, data };
      await wal.append([entry], { term, vote: 1n, commit: 10 });
    }, true);
  assert.equal((await (await withWriteIn(2)).open()).loss?.base?.index, 9);

  const { open, disk, paths } = await withWriteIn(1);
  for (const start of ["first", "second"])
    await assert.rejects(open(), /the WAL in \S+ cannot be compared.*move that WAL aside/, start);
  await writePeers(disk, paths, { clusterId: 2n, id: 1n, members: [] });
  assert.equal((await open()).loss?.base?.index, 9, "the loss of only the store is repaired");
});

test("openStore: a single member has only its incomplete WAL → the error names the mount", async () => {
  const confState = { ...emptyConfState(), voters: [1n] };
  const { open } = await setUp(
    (wal) => wal.installSnapshot({ index: 9, term: 1, confState }),
    true,
  );
  await assert.rejects(open(), /the store is empty, but the WAL .* check --data-dir and its mount/);
});

test("openStore: the WAL is that of a peer → refused, and both members are named", async () => {
  const { open, disk, paths } = await setUp(async () => {}, true);
  await writePeers(disk, paths, { clusterId: 2n, id: 3n, members: [] });
  await assert.rejects(open(), /the WAL in \S+ belongs to member 1 .* to member 3 of cluster 2/);
});

test("openStore: a restored store beside the WAL from before the restore → refused", async () => {
  const { open } = await setUp(async () => {}, true);
  const restored = new MemoryBackend();
  const point = { index: 3, term: 1 };
  restored.setApplied(point);
  writeLineage(restored, withDecision(EMPTY_LINEAGE, { seed: "s", index: 3, waived: [] }), point);
  await restored.commit();
  await assert.rejects(open(false, restored), /the WAL in \S+ does not belong to the store/);
});
