/**
 * Exports a consistent view of the whole store, as a bbolt file (MA-07) or as etcd's hash (MA-05).
 */
import {
  type Backend,
  type ReadView,
  type Row,
  scanInSlices,
  scanRecords,
  type Table,
  TABLES,
} from "#backend";
import { freeBuffer } from "#base";
import { type Digests, type Timers, yieldToLoop } from "#io";
import { openBboltSnapshot } from "#datadir";
import { type BucketSource, hashBuckets } from "#snapshot";
import type { SnapshotStream } from "../common/types.ts";

/** Size of one message of the Snapshot RPC, as in etcd. */
const CHUNK_BYTES = 32 * 1024;

export interface SnapshotOptions {
  readonly backend: Backend;
  readonly timers: Timers;
  readonly digests: Digests;
  /** The storage version reported in each SnapshotResponse. */
  readonly version: string;
}

/** Streams a snapshot. Its read view stays open until the iteration ends or is abandoned. */
export function openSnapshot(options: SnapshotOptions): SnapshotStream {
  return { version: options.version, chunks: chunksOf(options) };
}

async function* chunksOf(options: SnapshotOptions): SnapshotStream["chunks"] {
  const { snapshot } = await openBboltSnapshot(options, "without checkpoints");
  const hash = options.digests.sha256();
  let remainingBytes = snapshot.sizeBytes;
  try {
    for await (const chunk of snapshot.read(0)) {
      hash.update(chunk);
      for (let lo = 0; lo < chunk.length; lo += CHUNK_BYTES) {
        const blob = chunk.subarray(lo, lo + CHUNK_BYTES);
        remainingBytes -= blob.length;
        yield { remainingBytes, blob };
      }
      // Free each chunk now. Otherwise every few dozen chunks would trigger a major GC.
      freeBuffer(chunk.buffer);
    }
    yield { remainingBytes: 0, blob: hash.digest() };
  } finally {
    snapshot.close();
  }
}

export async function hashStore(backend: Backend, timers: Timers): Promise<number> {
  const view = backend.openReadView();
  try {
    return await hashBuckets(bucketsOf(backend, view, timers));
  } finally {
    view.close();
  }
}

function bucketsOf(backend: Backend, view: ReadView, timers: Timers): BucketSource[] {
  const byName = [...TABLES].sort((a, b) => (a < b ? -1 : 1));
  const options = { pause: () => yieldToLoop(timers), prefetcher: backend };
  // The checksum runs over keys and values alike, so a slice of them can pass for one value.
  async function* joinedRecords(): AsyncGenerator<Row[], undefined> {
    for await (const { bytes, ends } of scanRecords(view, options)) {
      yield [{ key: Buffer.alloc(0), value: bytes.subarray(0, ends.at(-1)) }];
    }
  }
  const open = (table: Table) => {
    const slices = table === "key" ? joinedRecords() : scanInSlices(view, table, options);
    return { next: async () => (await slices.next()).value };
  };
  return byName.map((table) => ({ name: table, open: () => open(table) }));
}
