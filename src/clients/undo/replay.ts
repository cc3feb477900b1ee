/**
 * Replays the writes in a snapshot, which are in revision order, and returns the resulting
 * key-value pairs in key order. To limit memory, it uses an external merge sort: sorted runs go to
 * a temporary file (spool.ts), and the newest run wins for each key.
 */
import type { Key } from "#base";
import { bytesOfItem, type Spool } from "./spool.ts";
import type { Pair } from "./types.ts";

const RUN_BYTES = 32 * 1024 * 1024;

export interface Write extends Pair {
  readonly isDelete: boolean;
}

/** Returns the pairs that `writes` result in. They can be iterated until `spool` is closed. */
export async function replayWrites(
  writes: AsyncIterable<Write> | Iterable<Write>,
  spool: Spool,
  runBytes = RUN_BYTES,
): Promise<Iterable<Pair>> {
  const runs: Iterable<Write>[] = [];
  const latest = new Map<Key, Write>();
  let bytes = 0;
  const endRun = async (): Promise<void> => {
    runs.push(await spool.store([...latest.values()].sort((a, b) => (a.key < b.key ? -1 : 1))));
    latest.clear();
    bytes = 0;
  };
  for await (const write of writes) {
    latest.set(write.key, write);
    bytes += bytesOfItem(write);
    if (bytes >= runBytes) await endRun();
  }
  await endRun();
  return {
    *[Symbol.iterator]() {
      for (const write of mergeAll(runs)) if (!write.isDelete) yield write;
    },
  };
}

/** Merges sorted runs, keeping each key's newest write. `runs` is oldest first and not empty. */
function* mergeAll(runs: readonly Iterable<Write>[]): Generator<Write, undefined> {
  if (runs.length === 1) return void (yield* runs[0] as Iterable<Write>);
  const older = mergeAll(runs.slice(0, runs.length >> 1));
  let next = older.next().value;
  for (const write of mergeAll(runs.slice(runs.length >> 1))) {
    for (; next !== undefined && next.key <= write.key; next = older.next().value) {
      if (next.key !== write.key) yield next;
    }
    yield write;
  }
  if (next !== undefined) yield next;
  yield* older;
}
