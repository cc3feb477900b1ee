/**
 * Produces a snapshot of the whole store in bbolt format, as etcd does. It reads from one
 * consistent view while writes continue.
 *
 * `snapshotOfView` works for any backend, and runs on the main thread. The LMDB backend normally
 * uses a worker thread instead (lmdb-snapshot.ts).
 */
import { unlessMalformed } from "#base";
import { BboltPlanner, BboltWriter, type BboltPlan } from "#snapshot";
import {
  decodeLeaseRecord,
  encodeHiddenLease,
  encodeLeaseRecord,
  marshal,
  optionalAlarmIn,
} from "#wire";
import { withStorageVersion } from "./storage-version.ts";
import {
  type BboltSnapshot,
  CLUSTER_VERSION,
  type ReadView,
  type SnapshotContent,
  type Table,
  TABLES,
} from "./types.ts";
import { scanAll, scanInSlices } from "./scan.ts";

/** etcd's buckets in the byte order of their names. Excludes the `local` table. */
export const BUCKETS: readonly Table[] = [...TABLES].sort((a, b) => (a < b ? -1 : 1));
/** Size of the chunks in which a snapshot is read. */
export const SNAPSHOT_CHUNK_BYTES = 1024 * 1024;

const NOTHING = Buffer.alloc(0);

/**
 * Makes a bbolt snapshot of `view`, and takes ownership of the view. `pause` yields to the event
 * loop between slices.
 */
export async function snapshotOfView(
  view: ReadView,
  pause: () => Promise<void>,
  content: SnapshotContent = "exact",
): Promise<BboltSnapshot> {
  try {
    const planner = new BboltPlanner();
    let revision = 1;
    for (const table of BUCKETS) {
      planner.beginBucket(table);
      for await (const rows of slices(view, table, pause)) {
        for (const { key, value } of rows) {
          if (isOmitted(content, table, key)) continue;
          planner.row(
            key.length,
            (changedValue(content, view.applied.index, table, value) ?? value).length,
          );
          revision = Math.max(revision, revisionIn(table, key, value));
        }
      }
    }
    const plan = planner.finish();
    return {
      applied: view.applied,
      revision,
      sizeBytes: plan.sizeBytes,
      read: (offset) => chunksFrom(offset, fileOf(view, plan, pause, content)),
      close: () => view.close(),
    };
  } catch (error) {
    view.close();
    throw error;
  }
}

/**
 * Whether a snapshot that etcd may read leaves out this row. etcd would take an optional alarm for
 * one of an unknown type, which fails its health check and returns after every restart.
 */
export function isOmitted(content: SnapshotContent, table: Table, key: Buffer): boolean {
  return content !== "exact" && table === "alarm" && optionalAlarmIn(key) !== undefined;
}

/**
 * Hides or removes the checkpoint (remaining TTL) in a lease row, as `content` requires. The row's
 * value is the first `length` bytes of `bytes`, and `index` is the snapshot's applied index.
 * Returns the new value, or undefined if the row goes into the snapshot unchanged.
 */
export function changedValue(
  content: SnapshotContent,
  index: number,
  table: Table,
  bytes: Uint8Array,
  length = bytes.length,
): Buffer | undefined {
  if (content === "exact" || table !== "lease") return undefined;
  const lease = unlessMalformed(() => decodeLeaseRecord(Buffer.from(bytes.subarray(0, length))));
  if (lease === undefined || lease.remainingTtlSeconds === 0) return undefined;
  if (content === "hidden checkpoints") return marshal(encodeHiddenLease, { ...lease, index });
  return marshal(encodeLeaseRecord, { ...lease, remainingTtlSeconds: 0 });
}

/**
 * The revision of a record in table `key`, or of a compaction row in table `meta`; 0 for any other
 * row. `value` is needed only for `meta`.
 */
export function revisionIn(table: Table, key: Buffer, value: Buffer = NOTHING): number {
  const isCompaction = table === "meta" && key.latin1Slice().endsWith("CompactRev");
  const bytes = table === "key" ? key : isCompaction ? value : NOTHING;
  return bytes.length < 8 ? 0 : bytes.readUInt32BE(0) * 2 ** 32 + bytes.readUInt32BE(4);
}

async function* fileOf(
  view: ReadView,
  plan: BboltPlan,
  pause: () => Promise<void>,
  content: SnapshotContent,
): AsyncGenerator<Buffer, void, void> {
  const writer = new BboltWriter(plan, SNAPSHOT_CHUNK_BYTES);
  for (const table of BUCKETS) {
    writer.beginBucket(table);
    for await (const rows of slices(view, table, pause)) {
      for (const { key, value } of rows) {
        if (isOmitted(content, table, key)) continue;
        writer.row(key, changedValue(content, view.applied.index, table, value) ?? value);
      }
      yield* writer.takeFull();
    }
  }
  yield* writer.finish();
}

function slices(view: ReadView, table: Table, pause: () => Promise<void>) {
  if (table !== "meta") return scanInSlices(view, table, { pause });
  return [withStorageVersion([...scanAll(view, table)], view.get("cluster", CLUSTER_VERSION))];
}

/** Skips the first `offset` bytes, since the file can only be generated from its start. */
export async function* chunksFrom(
  offset: number,
  chunks: AsyncIterable<Buffer> | Iterable<Buffer | undefined>,
): AsyncGenerator<Buffer, void, void> {
  let left = offset;
  for await (const chunk of chunks) {
    if (chunk === undefined) continue;
    // Use the length before yielding: moving a chunk to another thread empties it.
    const skipped = Math.min(left, chunk.length);
    left -= skipped;
    if (skipped < chunk.length) yield chunk.subarray(skipped);
  }
}
