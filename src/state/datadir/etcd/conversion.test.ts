/** Import and export on the simulated disk: what a killed etcd leaves, and crashes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { confStateOf, encodeMemberRecord, type MemberRecord } from "#apply";
import { MemoryBackend } from "#fakes/memory-backend";
import { hex16, parentOf, Prng } from "#base";
import type { Disk } from "#io";
import { SimulatedDisk } from "#fakes";
import { encodeLog, type LogContent, readWal } from "#wal";
import { ConfChangeType, encodeConfChange, type Entry, EntryType, marshal } from "#wire";
import { randomRuns } from "../../../../test/support/harness/long-suite.ts";
import { findDataDirectory, isEtcdDirectory } from "../data-directory.ts";
import {
  fill,
  bboltSnapshotBytes,
  isRefusedByEtcd,
  openDiskBackend,
  rowsOf,
  timers,
} from "../../../../test/support/fixtures/datadir.ts";
import { findEtcdStore } from "../etcd-guard.ts";
import { pathsOf } from "../layout.ts";
import { settleCompat } from "./compat-file.ts";
import { finishInterrupted } from "../interrupted.ts";
import { exportEtcd } from "./export.ts";
import { importEtcd } from "./import.ts";
import { inspectEtcd, staleMemberIn } from "./inspect.ts";
import { encodeSnapFile, encodeV2Store, snapFileName } from "./v2-store.ts";

const ROOT = "/data";
const paths = pathsOf(ROOT, "/volume/wal");
const DB = `${paths.snapshots}/db`;
const SEEDS = randomRuns(2, 20);
const SELF = memberOf(7n);
const MEMBERSHIP = { members: [SELF], removed: [5n], version: "3.5.0" };
const SNAPSHOT = { index: 10, term: 2, confState: confStateOf(MEMBERSHIP) };
const LOG: LogContent = {
  metadata: { nodeId: 7n, clusterId: 99n },
  snapshot: SNAPSHOT,
  entries: [11, 12, 13, 14].map((index) => ({ type: 0, term: 2, index, data: Buffer.alloc(0) })),
  hardState: { term: 3, vote: 7n, commit: 13 },
};

function memberOf(id: bigint, isLearner = false): MemberRecord {
  return { id, name: "a", peerUrls: [`http://127.0.0.1:${id}`], clientUrls: [], isLearner };
}

function bboltAt(index: number, version = "3.5.0"): Promise<Buffer> {
  const backend = new MemoryBackend();
  fill(backend, index, { index, term: 2 });
  backend.put("cluster", Buffer.from("clusterVersion"), Buffer.from(version));
  backend.put("members", Buffer.from("8"), Buffer.from(encodeMemberRecord(memberOf(8n, true))));
  return bboltSnapshotBytes(backend);
}

async function etcdFiles(storeIndex = 12, log = LOG): Promise<Map<string, Buffer>> {
  const segment = encodeLog(log);
  const snap = encodeSnapFile({ data: encodeV2Store(MEMBERSHIP), metadata: SNAPSHOT });
  return new Map([
    [DB, await bboltAt(storeIndex)],
    [`${paths.snapshots}/${snapFileName(SNAPSHOT)}`, snap],
    [`${paths.wal}/${segment.name}`, segment.bytes],
  ]);
}

/** Loses power after the number of operations given to `crashAfter`. */
class Machine {
  readonly disk = new SimulatedDisk({ delay: async () => this.#count() });
  #left = Number.POSITIVE_INFINITY;
  #prng = new Prng(0);

  static async with(files: ReadonlyMap<string, Buffer>): Promise<Machine> {
    const machine = new Machine();
    const { disk } = machine;
    for (const path of [ROOT, `${ROOT}/member`, paths.snapshots, "/volume", paths.wal]) {
      await disk.makeDirectory(path);
      await disk.syncDirectory(parentOf(path));
    }
    for (const [path, bytes] of files) disk.place(path, bytes);
    return machine;
  }

  #count(): void {
    this.#left -= 1;
    if (this.#left === 0) this.disk.crash(this.#prng);
  }

  /** Cuts power after `steps` disk operations. Returns false if `work` finished first. */
  async crashAfter(
    steps: number,
    prng: Prng,
    work: (disk: Disk) => Promise<void>,
  ): Promise<boolean> {
    this.#left = steps;
    this.#prng = prng;
    await work(this.disk.session()).catch((error: unknown) => {
      if (this.#left > 0) throw error;
    });
    const hasCrashed = this.#left <= 0;
    this.#left = Number.POSITIVE_INFINITY;
    return hasCrashed;
  }
}

let wallMs = 1e12;

function optionsOf(disk: Disk) {
  const openBackend = (directory: string) => openDiskBackend(disk, directory);
  const clock = { monotonicMs: () => 0, wallMs: () => (wallMs += 1) };
  return { disk, paths, clock, timers, openBackend, openReadOnly: openBackend };
}

/** Runs the conversion steps of a member's startup. */
async function start(disk: Disk): Promise<void> {
  const options = optionsOf(disk);
  await finishInterrupted(options);
  if (await isEtcdDirectory(disk, ROOT)) await importEtcd(options, await inspectEtcd(options));
}

async function goBack(disk: Disk): Promise<void> {
  await finishInterrupted({ disk, paths });
  if (!(await isEtcdDirectory(disk, ROOT))) await exportEtcd(optionsOf(disk));
}

async function stateOf(disk: Disk) {
  await findDataDirectory(disk, ROOT);
  const backend = await openDiskBackend(disk, paths.store);
  const reader = await readWal(disk, paths.wal, backend.applied);
  const indexes: number[] = [];
  for await (const batch of reader.batches()) indexes.push(...batch.map(({ index }) => index));
  const { metadata, hardState } = reader;
  const compat = await settleCompat(disk, ROOT, undefined);
  // Ignore `storageVersion`: only snapshots of etcd 3.6 and later have it.
  backend.delete("meta", Buffer.from("storageVersion"));
  return { applied: backend.applied, rows: rowsOf(backend), indexes, metadata, hardState, compat };
}

async function imported(files: ReadonlyMap<string, Buffer>) {
  const { disk } = await Machine.with(files);
  await start(disk);
  return stateOf(disk);
}

async function assertKeptAside(disk: Disk, files: ReadonlyMap<string, Buffer>): Promise<void> {
  const db = (await disk.list(paths.snapshots)).find((name) =>
    name.startsWith("db.before-import-"),
  );
  const suffix = db?.slice("db".length);
  for (const [path, bytes] of files) assert.ok((await disk.readFile(path + suffix)).equals(bytes));
}

/** Either etcd does not start, or it finds a complete set of its own files. */
async function assertSafeFromEtcd(disk: Disk): Promise<void> {
  if (await isRefusedByEtcd(disk, ROOT)) return;
  assert.ok(await isEtcdDirectory(disk, ROOT));
  assert.equal((await inspectEtcd({ disk, paths })).point.index, 12);
}

test("importEtcd: keeps the IDs, the vote and the WAL entries that the store lacks", async () => {
  const { rows, ...state } = await imported(await etcdFiles());
  const { metadata, hardState } = LOG;
  const applied = { index: 12, term: 2 };
  assert.deepEqual(state, { applied, indexes: [13, 14], metadata, hardState, compat: 5 });
  assert.equal(rows.filter((row) => row.startsWith("key ")).length, 12);
});

for (const [name, convert] of [
  ["import", start],
  ["export", goBack],
] as const) {
  test(`${name}: reaches the same state after power loss at any step, and again during the retry`, async () => {
    const files = await etcdFiles();
    const wanted = await imported(files);
    for (let seed = 0; seed < SEEDS; seed += 1) {
      let step = 0;
      for (let hasCrashed = true; hasCrashed;) {
        step += 1;
        const prng = new Prng(seed * 10_000 + step);
        const machine = await Machine.with(files);
        const { disk } = machine;
        if (name === "export") await start(disk);
        hasCrashed = await machine.crashAfter(step, prng, convert);
        await assertSafeFromEtcd(disk);
        await machine.crashAfter(1 + prng.below(40), prng, convert);
        await assertSafeFromEtcd(disk);
        await convert(disk);
        assert.equal(await isRefusedByEtcd(disk, ROOT), name === "import");
        assert.equal(await isEtcdDirectory(disk, ROOT), name === "export");
        disk.crash(prng);
        await start(disk);
        assert.deepEqual(await stateOf(disk), wanted, `seed ${seed}, step ${step}`);
        await assertKeptAside(disk, files);
      }
      assert.ok(step > 30, `${step} steps`);
    }
  });
}

test("importEtcd: if etcd ran after an interrupted import, the retry includes etcd's new writes or fails", async () => {
  const newer = await bboltAt(13);
  const seen = new Set<string>();
  for (let step = 1; ; step += 1) {
    const machine = await Machine.with(await etcdFiles());
    const { disk } = machine;
    await machine.crashAfter(step, new Prng(step), start);
    if (await disk.exists(`${ROOT}/member/store`)) break;
    const found = await findEtcdStore(disk, ROOT);
    if (found === "guard") break;
    const isUntouched = found === "file";
    disk.place(DB, newer);
    seen.add(isUntouched ? "taken" : "refused");
    if (!isUntouched) await assert.rejects(start(disk), /db was created since/);
    else assert.equal((await start(disk).then(() => stateOf(disk))).applied.index, 13);
  }
  assert.equal(seen.size, 2);
});

test("importEtcd: on a full disk, fails and leaves only etcd's files", async () => {
  const files = await etcdFiles();
  const { disk } = await Machine.with(files);
  disk.failNext("write", "ENOSPC");
  await assert.rejects(start(disk), { code: "ENOSPC" });
  assert.deepEqual(await disk.list(`${ROOT}/member`), ["snap"]);
  for (const [path, bytes] of files) assert.ok((await disk.readFile(path)).equals(bytes));
});

test("importEtcd: uses a received snapshot that etcd was killed before installing", async () => {
  const files = await etcdFiles(4);
  await assert.rejects(
    imported(files),
    /ends at index 4, but the WAL .* lacks the entries after it/,
  );
  files.set(`${paths.snapshots}/${hex16(10)}.snap.db`, await bboltAt(10));
  const { applied, indexes } = await imported(files);
  assert.deepEqual([applied.index, indexes], [10, [11, 12, 13, 14]]);
});

test("importEtcd: refuses a WAL that ends before the store", async () => {
  await assert.rejects(imported(await etcdFiles(20)), /index 20, but the WAL .* ends at index 14/);
});

test("inspectEtcd: for 3.5, takes membership from the v2 store and the WAL, not a stale bucket", async () => {
  const change = (index: number, type: number, nodeId: bigint, context: string): Entry => {
    const data = marshal(encodeConfChange, { id: 1n, type, nodeId, context: Buffer.from(context) });
    return { type: EntryType.CONF_CHANGE, term: 2, index, data };
  };
  const entries = [
    change(11, ConfChangeType.ADD_LEARNER, 8n, encodeMemberRecord(memberOf(8n, true))),
    // The cluster rejected the next two changes: a second learner, and re-adding a removed member.
    change(12, ConfChangeType.ADD_LEARNER, 9n, encodeMemberRecord(memberOf(9n, true))),
    change(13, ConfChangeType.ADD_NODE, 5n, encodeMemberRecord(memberOf(5n))),
    change(14, ConfChangeType.ADD_NODE, 8n, '{"id":8,"peerURLs":null,"isPromote":true}'),
  ];
  const { disk } = await Machine.with(await etcdFiles(14, { ...LOG, entries }));
  const { membership } = await inspectEtcd({ disk, paths });
  assert.deepEqual(membership, { ...MEMBERSHIP, members: [SELF, memberOf(8n)] });
});

test("inspectEtcd: for 3.6, the bucket has a member that Raft does not know → a reason to refuse", async () => {
  const reasonFor = async (log: Partial<LogContent>): Promise<string | undefined> => {
    const files = (await etcdFiles(12, { ...LOG, ...log })).set(DB, await bboltAt(12, "3.6.0"));
    return staleMemberIn(await inspectEtcd({ disk: (await Machine.with(files)).disk, paths }));
  };
  assert.match((await reasonFor({})) ?? "", /etcdctl member remove 8$/);
  const confState = { ...SNAPSHOT.confState, learners: [8n] };
  assert.equal(await reasonFor({ snapshot: { ...SNAPSHOT, confState } }), undefined);
  const add = { id: 1n, type: ConfChangeType.ADD_LEARNER, nodeId: 8n, context: Buffer.alloc(0) };
  const added = { type: EntryType.CONF_CHANGE, data: marshal(encodeConfChange, add) };
  const entries = LOG.entries.map((entry) => (entry.index === 11 ? { ...entry, ...added } : entry));
  assert.equal(await reasonFor({ entries }), undefined);
  // A snapshot record of etcd 3.4 has no configuration.
  assert.equal(await reasonFor({ snapshot: { index: 10, term: 2 } }), undefined);
});

test("settleCompat: an etcd compatibility version that is given once replaces the imported one for later starts", async () => {
  const { disk } = await Machine.with(await etcdFiles());
  await start(disk);
  assert.equal(await settleCompat(disk, ROOT, 7), 7);
  assert.equal(await settleCompat(disk, ROOT, undefined), 7);
  assert.equal(await settleCompat(disk, "/other", 6), undefined);
});
