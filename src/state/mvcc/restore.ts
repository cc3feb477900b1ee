/** Opens a store by rebuilding its revision counters and key index (DB-01, DB-04). */
import { type Backend, isStoreDamage, scanRecords } from "#backend";
import { decodeKeyValue } from "#wire";
import type { Logger } from "#io";
import { CheckpointFile, type CheckpointPlace, type LoadedIndex } from "./checkpoint.ts";
import { Compaction } from "./compaction.ts";
import { KeyIndex } from "./key-index.ts";
import { RecordSizes } from "./record-sizes.ts";
import { isTombstoneKey, lowestKey, mainOf, subOf } from "./revision.ts";
import { MvccStore } from "./store.ts";

const SLICE_BYTES = 4 * 1024 * 1024;

export interface OpenStoreOptions {
  /** Called periodically while the index is built, to let the event loop run. */
  yieldToLoop(): Promise<void>;
  /** Where checkpoints of the key index are kept; without it every start reads every record. */
  readonly checkpoint?: CheckpointPlace;
  readonly logger?: Logger;
  /** Whether `recordSizes` must be known, even if that takes reading every record. */
  readonly needsSize?: boolean;
}

/** The number of records differs from the stored row count. Checksums cannot detect this. */
export class RecordsMissing extends Error {
  readonly found: number;
  readonly wanted: number;

  constructor(found: number, wanted: number) {
    super(
      `the store is corrupt: table "key" has ${found} records, expected ${wanted}; a member of a ` +
        "healthy cluster repairs itself, a single member must be restored from a backup",
    );
    this.name = "RecordsMissing";
    this.found = found;
    this.wanted = wanted;
  }
}

interface Restored {
  readonly index: KeyIndex;
  readonly compaction: Compaction;
  readonly lastRevision: number;
  readonly recordsRead: number;
  /** Of all records; undefined if only those after a checkpoint were read. */
  readonly recordSizes: RecordSizes | undefined;
}

/** Opens the store and builds its key index. Throws CorruptRecord or RecordsMissing on damage. */
export async function openStore(backend: Backend, options: OpenStoreOptions): Promise<MvccStore> {
  const { yieldToLoop, checkpoint: place, logger } = options;
  const file = place === undefined ? undefined : new CheckpointFile(backend, place, yieldToLoop);
  const { restored, reason } = await restore(backend, file, yieldToLoop);
  await file?.removeOthers();
  const { index, compaction } = restored;
  logger?.info("restored the key index", {
    "checkpoint-revision": file?.revision ?? -1,
    ...(reason === undefined ? {} : { "no-checkpoint-because": reason }),
    "records-read": restored.recordsRead,
    keys: index.liveKeys,
    "last-revision": restored.lastRevision,
    "compact-revision": compaction.revision,
  });
  const currentRevision = Math.max(1, restored.lastRevision, compaction.revision);
  let recordSizes = restored.recordSizes;
  if (recordSizes === undefined) {
    recordSizes = new RecordSizes();
    if (!recordSizes.load(backend, currentRevision) && options.needsSize === true) {
      recordSizes = (await countRecords(backend, options)) ?? recordSizes;
    }
  }
  return new MvccStore({
    recordSizes,
    backend,
    index,
    compaction,
    checkpoint: file,
    currentRevision,
    tailRecords: restored.recordsRead,
    yieldToLoop,
  });
}

/**
 * Builds the key index, from the checkpoint if one exists and matches the store. Otherwise it reads
 * all records, and `reason` says why the checkpoint was not used.
 */
async function restore(
  backend: Backend,
  file: CheckpointFile | undefined,
  yieldToLoop: () => Promise<void>,
): Promise<{ restored: Restored; reason: string | undefined }> {
  let reason = "no checkpoint directory";
  if (file !== undefined) {
    const loaded = await file.load();
    if (typeof loaded === "string") reason = loaded;
    else {
      const restored = await replayTail(backend, loaded, yieldToLoop);
      if (restored.compaction.isRunning || countOf(restored) === backend.storedRows("key")) {
        return { restored, reason: undefined };
      }
      reason = `it implies ${countOf(restored)} records, which does not match the store`;
      file.discard();
    }
  }
  const empty = { index: new KeyIndex(), revision: 0 };
  const restored = await replayTail(backend, empty, yieldToLoop);
  const wanted = backend.storedRows("key");
  if (restored.recordsRead !== wanted) throw new RecordsMissing(restored.recordsRead, wanted);
  return { restored, reason };
}

/** Undefined if a record is corrupt, which is left for a read or the scrubber to report. */
async function countRecords(
  backend: Backend,
  { yieldToLoop, logger }: OpenStoreOptions,
): Promise<RecordSizes | undefined> {
  logger?.info("reading all records to measure their size", { records: backend.storedRows("key") });
  try {
    return (await visitRecords(backend, 0, yieldToLoop, () => undefined)).recordSizes;
  } catch (error) {
    if (isStoreDamage(error)) return undefined;
    throw error;
  }
}

function countOf(restored: Restored): number {
  return restored.index.keys + restored.index.oldRevisions;
}

/** Replays the records that are newer than the loaded index. */
async function replayTail(
  backend: Backend,
  loaded: LoadedIndex,
  yieldToLoop: () => Promise<void>,
): Promise<Restored> {
  const { index, revision } = loaded;
  const compaction = new Compaction(backend, index);
  compaction.restore();
  let last = revision;
  const { records, recordSizes } = await visitRecords(
    backend,
    revision,
    yieldToLoop,
    (key, value) => {
      last = indexRecord(index, key, value);
    },
  );
  // The checkpoint may contain revisions that were compacted after it was written.
  if (revision > 0 && !compaction.isRunning) await compaction.catchUp(yieldToLoop);
  else if (!compaction.isRunning) await compaction.countKept(yieldToLoop);
  return {
    index,
    compaction,
    lastRevision: last,
    recordsRead: records,
    recordSizes: revision === 0 ? recordSizes : undefined,
  };
}

/** Calls `visit` for all records with a revision above `after`, in order, and counts them. */
async function visitRecords(
  backend: Backend,
  after: number,
  yieldToLoop: () => Promise<void>,
  visit: (key: Buffer, value: Buffer) => void,
): Promise<{ records: number; recordSizes: RecordSizes }> {
  const lo = lowestKey(after + 1);
  const scan = { pause: yieldToLoop, prefetcher: backend, lo, sliceBytes: SLICE_BYTES };
  const recordSizes = new RecordSizes();
  let records = 0;
  // Use a read view only if no write is pending, because a view sees only durable writes.
  const view = backend.overlayBytes === 0 ? backend.openReadView() : undefined;
  try {
    for await (const { bytes, ends } of scanRecords(view ?? backend, scan)) {
      for (let at = 0; at < ends.length; at += 2) {
        const key = bytes.subarray(at === 0 ? 0 : ends[at - 1], ends[at]);
        const value = bytes.subarray(ends[at], ends[at + 1]);
        visit(key, value);
        recordSizes.add(key.length, value.length);
      }
      records += ends.length / 2;
    }
  } finally {
    view?.close();
  }
  return { records, recordSizes };
}

/** Adds a record to the index and returns its main revision. Call in ascending order. */
export function indexRecord(index: KeyIndex, key: Buffer, value: Buffer): number {
  const pair = decodeKeyValue(value);
  const main = mainOf(key);
  const isTombstone = isTombstoneKey(key);
  index.restore(pair.key, {
    main,
    sub: subOf(key),
    create: isTombstone ? 0 : pair.createRevision,
    // A restore that bumps the revision leaves an empty record (UT-04), which is not a tombstone.
    version: isTombstone ? 0 : Math.max(1, pair.version),
    lease: isTombstone ? 0n : pair.lease,
  });
  return main;
}
