/** Reads the keys on a simulated host's disk, without the lineage that is under test. */
import { pathsOf } from "#datadir";
import { SimulatedDisk } from "#fakes";
import { MemoryBackend } from "#fakes/memory-backend";
import { readWal, walExists } from "#wal";
import { keyValueKey } from "#wire";
import { requestOf } from "../../../src/state/datadir/replay.ts";
import { type ClusterNode, DATA, STORAGE_FILE, STORE, storageIn } from "../cluster/node.ts";

/** Both are in the order of the writes. */
export interface DiskKeys {
  /** The host knows that these were committed. */
  readonly committed: Set<string>;
  /** With the rest of its WAL. */
  readonly logged: Set<string>;
}

/** Reads a copy of the disk, so the host may be running. Takes no simulated time. */
export async function keysOnDisk(node: ClusterNode): Promise<DiskKeys> {
  const image = node.image();
  const disk = new SimulatedDisk();
  disk.putBack(image.disk);
  const storage = image.storages[(await storageIn(disk, `${STORE}/${STORAGE_FILE}`)) ?? -1];
  if (storage === undefined) return { committed: new Set(), logged: new Set() };
  const store = new MemoryBackend({ storage });
  const rows = store.scan("key", Buffer.alloc(0), undefined, Number.POSITIVE_INFINITY);
  // A recovery raises the revision with an empty row.
  const puts = rows.filter(({ value }) => value.length > 0);
  const committed = new Set(puts.map(({ value }) => keyValueKey(value)));
  const logged = new Set(committed);
  const { wal } = pathsOf(DATA);
  if (!(await walExists(disk, wal))) return { committed, logged };
  const reader = await readWal(disk, wal, store.applied);
  for (const entry of (await Array.fromAsync(reader.batches())).flat()) {
    const operation = requestOf(entry)?.operation;
    if (operation?.kind !== "put") continue;
    logged.add(operation.put.key);
    if (entry.index <= reader.hardState.commit) committed.add(operation.put.key);
  }
  return { committed, logged };
}
