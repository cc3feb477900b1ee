/**
 * Loads the state of a snapshot or a stopped member, as a member that started on that data would
 * have it. The WAL is applied to a temporary copy of the store, because even opening the original
 * would write to it.
 */
import { existsSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import type { Machine } from "#apply";
import { type Backend, newestSequence, openLmdbBackend, storeFileOf } from "#backend";
import { assert } from "#base";
import { CliError } from "#cli";
import {
  type DataDirectory,
  entryName,
  finishInstall,
  importEtcd,
  importStore,
  inspectEtcd,
  pathsOf,
  Replay,
  requireSpaceForStore,
} from "#datadir";
import { hostDisk as disk, systemClock, systemTimers as timers } from "#host";
import { yieldToLoop } from "#io";
import type { Store } from "#mvcc";
import type { UndoRange } from "#undo";
import { readWal } from "#wal";
import { decodeKeyValue, type KeyValue } from "#wire";
import { refusePipe, withPlainSnapshot } from "../restore-input.ts";
import { withScratch } from "../scratch.ts";
import { copyStoreFile } from "../store-file.ts";
import { hasValidChecksum } from "../stored-state.ts";
import { type MemberFiles, type Source, withMemberFiles } from "./member-files.ts";

const BATCH = { records: 1_000, bytes: 4 * 1024 * 1024 };

export interface LocalState {
  readonly store: Store;
  readonly machine: Machine;
  readonly backend: Backend;
  /**
   * The last revision known to be committed. Later ones come from WAL entries that the member did
   * not know to be committed.
   */
  readonly committedRevision: number;
}

const openBackend = (directory: string): Promise<Backend> => openLmdbBackend({ directory });
const pause = (): Promise<void> => yieldToLoop(timers);

export function inScratch<T>(use: (scratch: string) => Promise<T>): Promise<T> {
  const remedy = "set TMPDIR to a directory with space for a copy of the store";
  return withScratch({ parent: tmpdir(), name: "inspect", remedy }, use);
}

/** Loads the state of `source` and calls `use`. The state is valid until that call settles. */
export function withLocalState<T>(
  source: Source,
  use: (state: LocalState) => Promise<T>,
): Promise<T> {
  return inScratch(async (scratch) => {
    const copy = pathsOf(scratch);
    let backend: Backend | undefined;
    const open = async (): Promise<Replay> => {
      await requireSpaceForStore(disk, scratch);
      backend = await openBackend(copy.store);
      return await Replay.open(backend, pause);
    };
    try {
      if (statSync(source.path).isDirectory()) {
        const state = await withMemberFiles(source, scratch, async (files) => {
          const wal = await copyMember(files, copy);
          const replay = await open();
          const applied = await applyWal(replay, wal);
          if (replay.backend.applied.index === 0) refuseEmptied(files.paths);
          return applied;
        });
        return await use(state);
      }
      await copySnapshot(source.path, copy);
      const replay = await open();
      return await use(stateOf(replay, replay.revision));
    } finally {
      await backend?.close();
    }
  });
}

/**
 * Throws if the store is empty because of a repair. A member that has lost its WAL moves its store
 * aside and continues with an empty one.
 */
function refuseEmptied({ member }: DataDirectory): void {
  const aside = readdirSync(member).filter((name) => name.startsWith(entryName("damagedStore")));
  if (aside.length === 0) return;
  throw new CliError(
    `the store of ${member} is empty, because a repair moved its data aside; give the .mdb file ` +
      `in its ${aside.join(" or ")} instead`,
  );
}

/** Imports a snapshot into `copy`. It may lack a checksum, as etcd's member/snap/db does. */
function copySnapshot(path: string, copy: DataDirectory): Promise<void> {
  refusePipe(path);
  return withPlainSnapshot(path, copy.root, async (snapshotPath) => {
    await hasValidChecksum(snapshotPath);
    await importStore({ disk, timers, openBackend, snapshotPath, directory: copy.store });
  });
}

/** Copies the member's store. Returns the directory of the WAL to replay on top of the copy. */
async function copyMember({ paths, isEtcd }: MemberFiles, copy: DataDirectory): Promise<string> {
  if (isEtcd) {
    const state = await inspectEtcd({ disk, paths });
    for (const path of [copy.snapshots, copy.wal]) mkdirSync(path, { recursive: true });
    await importEtcd({ disk, paths: copy, clock: systemClock, timers, openBackend }, state);
    return copy.wal;
  }
  for (const name of ["store", "incoming", "replaced"] as const) {
    const sequence = existsSync(paths[name]) ? newestSequence(readdirSync(paths[name])) : undefined;
    if (sequence === undefined) continue;
    await copyStoreFile(storeFileOf(paths[name], sequence), storeFileOf(copy[name], sequence));
  }
  // An interrupted snapshot install leaves two stores. The WAL determines which is valid.
  await finishInstall({ disk, paths: { ...copy, wal: paths.wal }, openBackend });
  if (existsSync(copy.store)) return paths.wal;
  throw new CliError(`there is no store in ${paths.store}; dump --wal lists what the WAL holds`);
}

function stateOf({ store, machine, backend }: Replay, committedRevision: number): LocalState {
  return { store, machine, backend, committedRevision };
}

async function applyWal(replay: Replay, wal: string): Promise<LocalState> {
  const { applied } = replay.backend;
  const reader = await readWal(disk, wal, applied);
  let committedRevision = replay.revision;
  for await (const batch of reader.batches()) {
    await replay.apply(batch);
    // Advance the committed revision only if every entry of this batch is committed.
    if (replay.backend.applied.index <= reader.hardState.commit)
      committedRevision = replay.revision;
  }
  if (reader.lastIndex >= applied.index) return stateOf(replay, committedRevision);
  throw new CliError(
    `the WAL in ${wal} ends at index ${reader.lastIndex}, and the store holds index ` +
      `${applied.index}; give the WAL that belongs to this store`,
  );
}

/** Yields the store's current key-value pairs in the range, in key order. */
export async function* pairsOf(store: Store, { from, to }: UndoRange): AsyncGenerator<KeyValue> {
  const query = { revision: 0, limit: 0, countOnly: false, keysOnly: false };
  const cursor = store.openRange({ ...query, key: from, rangeEnd: to || "\0" });
  assert(typeof cursor === "object", "the newest revision can be read");
  try {
    while (!cursor.isAtEnd) {
      await (cursor.prepare() ?? pause());
      const records = cursor.next(BATCH.records, BATCH.bytes);
      assert(records !== "compacted", "nothing compacts the copy");
      for (const record of records) yield decodeKeyValue(record);
    }
  } finally {
    cursor.close();
  }
}
