/**
 * Builds a store from a native snapshot (native-snapshot.ts): moves the file into place,
 * opens it, and drops the rows that were local to the sender.
 *
 * The file comes from a cluster member and has passed the transfer checksum. This checks what
 * opening a store checks (meta pages, row counts, all tables but `key`); key records are checked
 * when read, as in any store. The row that marks an import as finished counts only if it matches
 * the applied index, so a stale one from the sender has no effect.
 */
import { MANUAL_NOSPACE_KEY } from "#alarm";
import { type AppliedPoint, type Backend, scanAll, scanInSlices } from "#backend";
import { isDictionaryKey, META_DIGEST, STORE_FILE_NAME, TABLES } from "#backend";
import { closing, codeOf, errorText, parentOf } from "#base";
import { CHECKPOINT_KEY, RECORD_SIZES_KEY, checkpointName, checkpointNumber } from "#mvcc";
import type { Disk, OpenFile } from "#io";
import { decodeStateDigest, type StateDigest } from "#wire";
import { SnapshotRefused } from "./errors.ts";
import { commitImport } from "./import-store.ts";
import { checkRow, RowChecker } from "./row-checker.ts";
import { decodeFooter, FOOTER_BYTES, type NativeSnapshotLayout } from "./native-snapshot.ts";

const CHUNK_BYTES = 1024 * 1024;

export interface TakeStoreOptions {
  readonly disk: Disk;
  /** The received file, which is truncated and moved. */
  readonly snapshotPath: string;
  /** Where the store is built; emptied first. Must share a file system with the old store. */
  readonly directory: string;
  readonly openBackend: (directory: string) => Promise<Backend>;
  /** The applied point that the sender declared. */
  readonly point: AppliedPoint;
  /** The sender's state digest at `point`; undefined if it sent none. */
  readonly digest: StateDigest | undefined;
  /** Whether to check every key record too. About half a million are checked per second. */
  readonly areRecordsChecked: boolean;
  readonly yieldToLoop: () => Promise<void>;
}

/** Resolves when the store is complete and durable. Rejects like importStore. */
export async function takeStore(options: TakeStoreOptions): Promise<AppliedPoint> {
  const { disk, directory, snapshotPath, point } = options;
  if (await disk.exists(directory)) await disk.remove(directory);
  await disk.makeDirectory(directory, 0o700);
  const layout = await split(options);
  await move(disk, snapshotPath, `${directory}/${STORE_FILE_NAME}`);
  await closing(openReceived(options), async (backend) => {
    if (backend.compression === "inactive") {
      const reason = "the store has compressed values, but --value-compression is off here";
      throw new SnapshotRefused(snapshotPath, reason);
    }
    await checkRows(backend, options);
    const { index, term } = backend.applied;
    if (index !== point.index || term !== point.term) {
      const found = `index ${index} of term ${term}`;
      const wanted = `index ${point.index} of term ${point.term}`;
      throw new SnapshotRefused(
        snapshotPath,
        `the store holds ${found}, but its sender declared ${wanted}`,
      );
    }
    checkDigest(backend, options);
    dropLocal(backend, layout);
    await commitImport(backend, point);
  });
  await disk.syncDirectory(directory);
  await disk.syncDirectory(parentOf(directory));
  return point;
}

async function openReceived({ openBackend, directory, snapshotPath }: TakeStoreOptions) {
  try {
    return await openBackend(directory);
  } catch (error) {
    throw new SnapshotRefused(snapshotPath, errorText(error));
  }
}

/** Copies the key index into its own file, and truncates the snapshot to the store's part. */
async function split(options: TakeStoreOptions): Promise<NativeSnapshotLayout> {
  const { disk, snapshotPath, directory } = options;
  return closing(disk.open(snapshotPath, "write"), async (file) => {
    const size = await file.size();
    const footer = Buffer.alloc(FOOTER_BYTES);
    const count = await file.read(footer, Math.max(0, size - FOOTER_BYTES));
    const layout = decodeFooter(footer.subarray(0, count), size);
    if (layout === undefined) throw new SnapshotRefused(snapshotPath, "not a Holdfast store file");
    const { storeBytes, indexBytes, indexNumber } = layout;
    if (indexBytes > 0) {
      await closing(disk.open(`${directory}/${checkpointName(indexNumber)}`, "create"), (target) =>
        copy(file, target, { from: storeBytes, count: indexBytes }),
      );
    }
    await file.truncate(storeBytes);
    await file.sync();
    return layout;
  });
}

/** Renames, or copies if the two paths are on different file systems. */
async function move(disk: Disk, source: string, target: string): Promise<void> {
  try {
    return await disk.rename(source, target);
  } catch (error) {
    if (codeOf(error) !== "EXDEV") throw error;
  }
  await closing(disk.open(source, "read"), async (from) => {
    await closing(disk.open(target, "create"), async (to) =>
      copy(from, to, { from: 0, count: await from.size() }),
    );
  });
}

/**
 * Copies between files, syncing after each chunk. One large sync at the end would stall WAL writes
 * on the same disk.
 */
async function copy(
  source: OpenFile,
  target: OpenFile,
  { from, count }: { from: number; count: number },
): Promise<void> {
  const bytes = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, count));
  for (let at = 0; at < count; at += bytes.length) {
    const chunk = bytes.subarray(0, Math.min(bytes.length, count - at));
    const isWhole = (await source.read(chunk, from + at)) === chunk.length;
    if (!isWhole) throw new Error(`${source.path} was truncated while it was copied`);
    await target.writeDurable(chunk, at);
  }
}

/** Validates the rows that are decoded at open. The large table `key` is checked on request. */
async function checkRows(backend: Backend, options: TakeStoreOptions): Promise<void> {
  const checker = new RowChecker(options.snapshotPath);
  const scan = { pause: options.yieldToLoop, prefetcher: backend, sliceBytes: CHUNK_BYTES };
  for (const table of TABLES) {
    if (table === "key" && !options.areRecordsChecked) continue;
    for await (const rows of scanInSlices(backend, table, scan)) {
      for (const row of rows) checkRow(checker, table, row);
    }
  }
}

/** Compares the store's state digest with the sender's, if both exist for the same index. */
function checkDigest(backend: Backend, { digest, snapshotPath }: TakeStoreOptions): void {
  const found = decodeStateDigest(backend.get("meta", META_DIGEST));
  if (digest === undefined || found === undefined || found.index !== digest.index) return;
  if (found.a === digest.a && found.b === digest.b) return;
  throw new SnapshotRefused(
    snapshotPath,
    "the store's digest does not match the digest in the snapshot message",
  );
}

/**
 * Deletes the sender's private rows from table `local`. Keeps the compression dictionaries, which
 * are needed to read values, and the rows that describe the records' size, an operator's alarms and
 * the received key index checkpoint.
 */
function dropLocal(backend: Backend, layout: NativeSnapshotLayout): void {
  const rows = [...scanAll(backend, "local")];
  for (const { key, value } of rows) {
    if (isDictionaryKey(key) || key.equals(RECORD_SIZES_KEY)) continue;
    if (key.equals(MANUAL_NOSPACE_KEY)) continue;
    const isIndex = key.equals(CHECKPOINT_KEY) && layout.indexBytes > 0;
    if (isIndex && checkpointNumber(value) === layout.indexNumber) continue;
    backend.delete("local", key);
  }
}
