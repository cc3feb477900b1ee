/**
 * Each mutant lacks one sync. mutants.test.ts checks that every sync in `SYNCING_DIRECTORIES` has a
 * mutant, here or in another file, or is listed in `SYNCS_WITHOUT_MUTANT`.
 */
import { dirname, join } from "node:path";
import type { Mutant } from "./mutant.ts";

const WAL = "src/storage/wal";
const BACKEND = "src/storage/backend";
const DATA = "src/state/datadir";
const HOST = "src/foundation/host/files";

export const SYNCING_DIRECTORIES = [WAL, BACKEND, DATA];

/**
 * What counts as a sync. Helpers that do more than sync, such as `writeWhole` and `removeDurably`,
 * count once, where they are defined.
 */
export const SYNC =
  /\.sync\(|(?<!function )\bsync(Directory|Path|Parents)\(|\.write(Durable|Uncached)(\?\.)?\(|\bf(data)?sync(Sync)?\)?\(|\b(no|noMeta|overlapping)Sync:/g;

/**
 * `file` is relative to the test's directory. Without `replace`, the first sync in `search` is
 * removed, or becomes a plain write.
 */
type Row = readonly [name: string, file: string, search: string, replace?: string];

/** Mutants that the tests in `test` whose names match `pattern` catch. */
function caughtBy(test: string, pattern: string, story: string, ...rows: Row[]): Mutant[] {
  return rows.map(([name, file, search, replace = withoutSync(search)]) => ({
    name: `unsynced-${name}`,
    story,
    patches: [{ file: join(dirname(test), `${file}.ts`), search, replace }],
    trial: { kind: "test", file: `${test}.test.ts`, name: pattern },
  }));
}

function withoutSync(code: string): string {
  return code.replace(/await [\w.#]*sync\w*\(.*\);|writeDurable/, (found) =>
    found === "writeDurable" ? "write" : ";",
  );
}

// biome-ignore format: a table, with one mutant on each line
export const SYNCS: readonly Mutant[] = [
  ...caughtBy(`${WAL}/open`, "initial records", "A power loss takes a new WAL away.",
    ["wal-first-records", "open", "0);\n  await file.sync();"],
    ["wal-first-segment-name", "open", "await disk.syncDirectory(parentOf(draft.file));"],
    ["wal-directory-name", "open", "await disk.syncDirectory(parentOf(draft.to));"]),
  ...caughtBy(`${WAL}/open`, "syncs the directory", "A power loss takes a resumed segment away.",
    ["wal-resumed-name", "open", "await disk.syncDirectory(directory);\n  const"]),
  ...caughtBy(`${WAL}/power-loss`, "rotation", "A power loss takes acknowledged entries.",
    ["wal-append", "page-writer", "file.writeDurable(pages"],
    ["wal-direct-append", "page-writer", "file.writeUncached?.(", "(file.writeUncached && file.write)?.call(file, "],
    ["wal-rotation", "wal", "segment.path);\n    await this.#disk.syncDirectory(this.#directory);"]),
  ...caughtBy(`${WAL}/power-loss`, "torn tail", "A torn tail is cut, and its copy is lost.",
    ["wal-broken-copy", "open", "await copy.sync();"],
    ["wal-broken-name", "open", "await disk.syncDirectory(directory);\n}"]),

  ...caughtBy(`${BACKEND}/lmdb-backend`, "power fails", "A new store has a name but no header.",
    ["store-creation", "store-writer", "await syncPath(draft);\n  await rm("]),
  ...caughtBy(`${BACKEND}/lmdb-backend`, "syncs the", "A start removes the only durable store file.",
    ["store-successor-name", "lmdb-backend", "await syncPath(directory);"]),
  ...caughtBy(`${BACKEND}/power-loss`, "a draft", "A power loss takes a restored store's rows.",
    ["store-draft", "store-writer", "promisify(fdatasync)(this.file.descriptor)", "Promise.resolve()"]),
  ...caughtBy(`${BACKEND}/power-loss`, "defragment", "A defragmented store loses commits.",
    ["defragment-copy", "store-writer", "await syncPath(draft);\n        await rename"],
    ["defragment-name", "store-writer", "await syncPath(dirname(target));"],
    ["store-paths", "store-writer", "file.sync()", "file.stat()"]),

  ...caughtBy(`${DATA}/power-loss`, "first start", "A power loss undoes a part of the first start.",
    ["data-directories", "data-directory", "await disk.syncDirectory(parentOf(directory));"],
    ["guard-name", "etcd-guard", "await disk.syncDirectory(parentOf(path));"]),
  ...caughtBy(`${DATA}/power-loss`, "guard|beginRenames", "The guard against etcd is lost, or returns.",
    ["guard-parent", "etcd-guard", "await disk.syncDirectory(member);"],
    ["guard-stand-in", "etcd-guard", "await disk.syncDirectory(root);\n  else"],
    ["guard-stand-in-removal", "etcd-guard", "await disk.syncDirectory(root);\n}"]),
  ...caughtBy(`${DATA}/power-loss`, "Journal", "A conversion or recovery is left half done.",
    ["journal-sources", "journal", "await syncParents(place, journal.renames);\n  const"],
    ["journal-resumed", "journal", "await syncParents(place, journal.renames);\n  await"],
    ["journal-new-directory", "journal", "await disk.syncDirectory(parentOf(parent));"],
    ["journal-rename", "journal", "await syncParents(place, [rename]);"],
    ["journal-parents", "journal", "await place.disk.syncDirectory(parent);"]),
  ...caughtBy(`${DATA}/etcd/conversion`, "^import: reaches", "A conversion installs torn files.",
    ["converted-files", "../write-chunks", "await file.sync();"]),
  ...caughtBy(`${DATA}/power-loss`, "importStore|takeStore", "The WAL names a snapshot that is lost.",
    ["imported-store-name", "import-store", "await disk.syncDirectory(parentOf(directory));"],
    ["taken-store-name", "take-store", "await disk.syncDirectory(parentOf(directory));"],
    ["taken-key-index", "take-store", "target.writeDurable("]),
  ...caughtBy(`${DATA}/power-loss`, "installStore|Aside", "A power loss takes a store's name.",
    ["installed-store-name", "install-store", "await disk.syncDirectory(paths.member);\n  if (keeps"],
    ["kept-store-name", "set-aside", "await disk.syncDirectory(parent);"],
    ["emptied-store-name", "set-aside", "await disk.syncDirectory(paths.member);"]),
  ...caughtBy(`${DATA}/restore`, "has resolved", "A finished restore counts as interrupted.",
    ["restore-end", "restore", "await disk.syncDirectory(root);\n    return"]),
  ...caughtBy(`${DATA}/restore`, "discardRestore", "A discarded restore leaves a WAL without a store.",
    ["restore-discard", "restore", "await disk.syncDirectory(directory);"]),
  ...caughtBy(`${DATA}/power-loss`, "Rejoin|unmarkForced", "A removed file returns.",
    ["rejoin-end", "rejoin", "await disk.syncDirectory(root);"],
    ["rejoin-pruning", "rejoin", "await disk.syncDirectory(directory);"],
    ["forced-mark-removal", "forced-file", "await disk.syncDirectory(parentOf(forced));"]),
  ...caughtBy(`${DATA}/power-loss`, "writeWhole", "A small file is torn, stale, or returns.",
    ["whole-file-content", "whole-file", "file.writeDurable("],
    ["whole-file-name", "whole-file", "await disk.syncDirectory(parentOf(path));"],
    ["removal", "journal", "await disk.syncDirectory(parentOf(path));"]),
  ...caughtBy(`${DATA}/power-loss`, "writeWatermarks", "A member forgets what its peers acknowledged.",
    ["watermarks-first", "watermarks-file", "file.writeDurable(bytes, 0)"],
    ["watermarks-second", "watermarks-file", "file.writeDurable(bytes, SLOT_BYTES)"]),
  ...caughtBy(`${DATA}/write-check`, "page cache", "A disk that fails every write counts as healthy.",
    ["write-check", "write-check", "await file.sync();"]),

  ...caughtBy(`${HOST}/disk`, "power loss", "The real disk does not sync what it is asked to.",
    ["host-durable-write", "disk", " | fs.constants.O_DSYNC", ""],
    ["host-direct-write", "disk", "DURABLE | fs.constants.O_DIRECT", "fs.constants.O_WRONLY | fs.constants.O_DIRECT"],
    ["host-file", "disk", "fs.fdatasync(this.#descriptor, done)", "done(null)"],
    ["host-directory", "disk", "fs.fsync(descriptor, done)", "done(null)"]),
  ...caughtBy(`${HOST}/disk`, "missing parents", "A power loss takes a parent of the data directory.",
    ["host-parents", "disk", "await hostDisk.syncDirectory(dirname(parent));"]),
];

/** Syncs whose removal no power loss shows. `search` quotes the sync. */
export const SYNCS_WITHOUT_MUTANT: readonly { file: string; search: string; reason: string }[] = [
  {
    file: `${WAL}/wal.ts`,
    search: "await file.sync();",
    reason: "Flushes a spare segment's zeros early. Each append makes its data and size durable.",
  },
  {
    file: `${BACKEND}/lmdb-env.ts`,
    search: "overlappingSync: false",
    reason: "With `true`, every commit fails. store-commit-without-sync removes LMDB's sync.",
  },
  {
    file: `${BACKEND}/rewrite-store.ts`,
    search: "promisify(fdatasync)(to)",
    reason: "Paces write-back. The caller syncs the finished copy.",
  },
  {
    file: `${DATA}/etcd-guard.ts`,
    search: "await disk.syncDirectory(snapshots);",
    reason: "The simulated disk has no hard links. The next start renews a link that was lost.",
  },
  {
    file: `${DATA}/snapshot-inbox.ts`,
    search: "file.sync()",
    reason: "Paces write-back. takeStore syncs the file, and a start discards what was received.",
  },
  {
    file: `${DATA}/snapshot-inbox.ts`,
    search: "file.writeUncached(",
    reason: "Keeps a cold store out of the page cache. takeStore syncs the file.",
  },
  {
    file: `${DATA}/take-store.ts`,
    search: "await file.sync();",
    reason: "The commit that marks the store as complete syncs the same file.",
  },
  ...["take-store", "import-store"].map((name) => ({
    file: `${DATA}/${name}.ts`,
    search: "syncDirectory(directory)",
    reason: "Opening the backend has synced this directory, after its last file was created.",
  })),
  {
    file: `${DATA}/install-store.ts`,
    search: "paths.replaced);\n    await disk.syncDirectory(",
    reason: "Only orders two renames in one directory, which is synced after the second.",
  },
  {
    file: `${DATA}/install-store.ts`,
    search: "paths.store);\n    await disk.syncDirectory(",
    reason: "If a power loss undoes the rename, the next start repeats it.",
  },
  {
    file: `${DATA}/restore.ts`,
    search: "syncDirectory(parentOf(root))",
    reason: "prepareDataDirectory repeats it before any data is written.",
  },
  {
    file: `${DATA}/restore.ts`,
    search: "syncDirectory(root);\n    await prepare",
    reason: "prepareDataDirectory repeats it while `member` is still empty.",
  },
];
