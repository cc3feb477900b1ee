/** The operations and the manual against the declaration, row by row. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { openLmdbBackend } from "#backend";
import { closing, ignoring, parentOf } from "#base";
import { SimulatedDisk } from "#fakes";
import { MemoryBackend } from "#fakes/memory-backend";
import { hostDisk, lockMemberDirectories, systemClock, systemDigests } from "#host";
import type { Disk } from "#io";
import { permitToBeginAlone, permitWithoutData } from "#lineage";
import { encodeLog } from "#wal";
import { emptyConfState } from "#wire";
import {
  bboltSnapshotBytes,
  fill,
  openDiskBackend,
  timers,
} from "../../../test/support/fixtures/datadir.ts";
import { isUndeclared } from "../../../test/support/fixtures/declared-entries.ts";
import { DataDirectoryError, findDataDirectory, openDataDirectory } from "./data-directory.ts";
import { exportEtcd } from "./etcd/export.ts";
import { finishInterrupted } from "./interrupted.ts";
import { type DataEntry, ENTRIES, entryAt, pathsOf } from "./layout.ts";
import { moveMemberAside } from "./move-aside.ts";
import { restoreSnapshot } from "./restore.ts";
import { sealed } from "./sealed-file.ts";

const paths = pathsOf("/data", "/wal");
const POINT = { index: 7, term: 2 };
const SEGMENT = encodeLog({
  metadata: { nodeId: 7n, clusterId: 9n },
  snapshot: { ...POINT, confState: emptyConfState() },
  entries: [],
  hardState: { term: 2, vote: 7n, commit: 7 },
});

function optionsOf(disk: Disk) {
  const openBackend = (directory: string) => openDiskBackend(disk, directory);
  return { disk, paths, clock: systemClock, timers, openBackend, openReadOnly: openBackend };
}

async function filesIn(disk: Disk, path = ""): Promise<string[]> {
  const names = await disk.list(path).catch(ignoring("ENOTDIR"));
  if (names === undefined) return [path];
  return (await Promise.all(names.map((name) => filesIn(disk, `${path}/${name}`)))).flat();
}

async function diskWithMember(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  await openDataDirectory(disk, paths.root, paths.wal);
  const backend = await openDiskBackend(disk, paths.store);
  fill(backend, 1, POINT);
  await backend.commit();
  await disk.makeDirectory(paths.wal);
  disk.place(`${paths.wal}/${SEGMENT.name}`, SEGMENT.bytes);
  return disk;
}

/** A file that is the entry, or is in it. */
function exampleOf({ kind, declared }: DataEntry): string {
  if (kind === "segment") return `${paths.wal}/${SEGMENT.name}`;
  const path = declared.replaceAll("*", "1").replace(/\/$/, "/example");
  return path.startsWith("<") ? path.replace(/<\w+>/, paths.wal) : `${paths.root}/${path}`;
}

/** What `operation` does with an example of the entry. All that it creates must be declared. */
async function fateOf(entry: DataEntry, disk: SimulatedDisk, operation: () => Promise<unknown>) {
  const path = exampleOf(entry);
  await disk.makeDirectory(parentOf(path));
  // The content is also a valid, empty journal.
  if (!(await disk.exists(path))) disk.place(path, sealed("[]"));
  const content = await disk.readFile(path);
  disk.onCreate = (made) => assert.ok(!isUndeclared(paths, made), `${made} is not declared`);
  try {
    await operation();
  } catch (error) {
    if (!(error instanceof DataDirectoryError)) throw error;
    assert.deepEqual(await disk.readFile(path), content);
    return "refuses";
  }
  for (const file of await filesIn(disk)) {
    if (file.endsWith(".wal") || !content.equals(await disk.readFile(file))) continue;
    return file === path ? "keeps" : "moves";
  }
  return (await disk.exists(path)) ? "is overwritten" : "removes";
}

async function assertColumn(
  column: keyof DataEntry,
  observe: (entry: DataEntry) => Promise<string>,
) {
  const found: string[] = [];
  for (const entry of ENTRIES) found.push(`${entry.declared} ${await observe(entry)}`);
  assert.deepEqual(
    found,
    ENTRIES.map((entry) => `${entry.declared} ${String(entry[column])}`),
  );
}

test("layout: a restore does with each entry what is declared, with and without an agent", async () => {
  const backend = new MemoryBackend();
  fill(backend, 1, POINT);
  const snapshot = await bboltSnapshotBytes(backend, true);
  const restore = async (entry: DataEntry, hasAgent: boolean): Promise<string> => {
    const disk = new SimulatedDisk();
    disk.place("/snapshot", snapshot);
    await disk.makeDirectory(paths.root);
    if (hasAgent) disk.place(paths.agentSocket, Buffer.from("socket"));
    return fateOf(entry, disk, () =>
      restoreSnapshot({
        ...optionsOf(disk),
        digests: systemDigests,
        snapshotPath: "/snapshot",
        dataDirectory: paths.root,
        walDirectory: paths.wal,
        name: "a",
        members: [{ name: "a", peerUrls: ["http://a:1"] }],
        clusterToken: "t",
        skipHashCheck: false,
        acceptsOpenAccess: false,
        revisionBump: 0,
        permit: permitToBeginAlone,
      }),
    );
  };
  await assertColumn("restore", async (entry) => {
    const fates = new Set([await restore(entry, false), await restore(entry, true)]);
    return [...fates].join().replace("refuses,keeps", "agent");
  });
});

test("layout: an export does with each entry what is declared", () =>
  assertColumn("toEtcd", async (entry) => {
    const disk = await diskWithMember();
    return fateOf(entry, disk, async () => {
      await finishInterrupted({ disk, paths });
      await findDataDirectory(disk, paths.root, paths.wal);
      await exportEtcd(optionsOf(disk));
    });
  }));

test("layout: moving aside does with each entry what is declared", () =>
  assertColumn("aside", async (entry) => {
    const disk = await diskWithMember();
    return fateOf(entry, disk, async () => {
      await finishInterrupted({ disk, paths });
      await moveMemberAside({ disk, paths }, { kind: "move", label: "T" }, permitWithoutData());
    });
  }));

test("layout: no row hides another, and other names are undeclared", () => {
  for (const { kind, path } of ENTRIES)
    assert.equal(entryAt(path.replaceAll("*", "1"))?.kind, kind);
  for (const directory of [paths.root, paths.member, paths.store, paths.snapshots, paths.wal]) {
    assert.ok(isUndeclared(paths, `${directory}/other`), directory);
  }
});

test("layout: the files of the real lock and store are declared", async (t) => {
  const root = mkdtempSync(`${tmpdir()}/holdfast-layout-`);
  t.after(() => rmSync(root, { recursive: true }));
  const real = await openDataDirectory(hostDisk, root);
  const lock = await lockMemberDirectories({ dataDirectory: root, walDirectory: undefined });
  const files = await closing(openLmdbBackend({ directory: real.store }), () =>
    filesIn(hostDisk, root),
  );
  await lock.release();
  assert.ok(files.some((file) => file.endsWith(".mdb")));
  assert.deepEqual(
    files.filter((file) => isUndeclared(real, file)),
    [],
  );
});

test("layout: the entries that the manual lists are declared", () => {
  const page = readFileSync(new URL("../../../docs/internals/storage.md", import.meta.url), "utf8");
  const cells = page.slice(0, page.indexOf("\n### ")).match(/^\| `[^|]+/gm) ?? [];
  const listed = cells.join().match(/[\w./*-]+/g) ?? assert.fail("no table");
  const undeclared = listed.filter((path) => entryAt(path.replace(/\/$/, "")) === undefined);
  assert.deepEqual(undeclared, []);
});
