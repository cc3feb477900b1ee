/** Deletes the store files set aside in `member/snap`, if they are copies of the current store. */
import {
  type Backend,
  CLUSTER_LINEAGE,
  CLUSTER_LINEAGE_HEAD,
  newestSequence,
  openStoreFileReadOnly,
  scanInSlices,
  storeFileOf,
  type Table,
  TABLES,
} from "#backend";
import { closing, errorText } from "#base";
import type { Disk } from "#io";
import { otherFormatOf } from "#snapshot";
import { entryName, pathsOf } from "./layout.ts";

const COMPACTED_AT = Buffer.from("scheduledCompactRev", "latin1");
/** Table `meta` describes the position in the log, and holds no data. */
const SMALL_TABLES = TABLES.filter((table) => table !== "key" && table !== "meta");

export interface OtherStore {
  readonly path: string;
  /** Why the file stays. Undefined if it was deleted. */
  readonly keptBecause: string | undefined;
}

/** `store` is the open store of `root`. `pause` is awaited between slices of the comparison. */
export async function pruneOtherStores(
  disk: Disk,
  root: string,
  store: Backend,
  pause: () => Promise<void>,
): Promise<OtherStore[]> {
  // Only a link to the store, or a copy of one, leads to such files.
  if (disk.link === undefined) return [];
  const paths = pathsOf(root);
  const sequence = newestSequence(await disk.list(paths.store));
  if (sequence === undefined || !(await disk.exists(paths.snapshots))) return [];
  const own = await disk.identify?.(storeFileOf(paths.store, sequence));
  const names = [entryName("otherStore"), entryName("strayEtcdStore")];
  const found: OtherStore[] = [];
  for (const name of await disk.list(paths.snapshots)) {
    if (!names.includes(name.replace(/\++$/, ""))) continue;
    const path = `${paths.snapshots}/${name}`;
    let keptBecause: string | undefined;
    try {
      if ((await closing(disk.open(path, "read"), otherFormatOf))?.isStore !== true) continue;
      const isHeld =
        (await disk.identify?.(path)) === own ||
        (await holdsFile(store, path, pause).finally(async () => {
          if (await disk.exists(`${path}-lock`)) await disk.remove(`${path}-lock`);
        }));
      if (isHeld) await disk.remove(path);
      else keptBecause = "it differs from the store, and may be a backup";
    } catch (error) {
      keptBecause = `it cannot be compared with the store, or deleted: ${errorText(error)}`;
    }
    found.push({ path, keptBecause });
  }
  return found;
}

/** Whether the file is at the same log entry as `store`, which serves every row of it. */
async function holdsFile(
  store: Backend,
  path: string,
  pause: () => Promise<void>,
): Promise<boolean> {
  // Opening a file for its keys reads all of it, and a file that stays is compared at each start.
  const mayHold = await closing(openStoreFileReadOnly(path, "structure"), async (other) => {
    // An earlier state is a backup: the store has its rows only as history, until a compaction.
    if (other.applied.index !== store.applied.index) return false;
    // A compaction deletes its rows some time after it has made them unreadable.
    if (!areEqual(other.get("meta", COMPACTED_AT), store.get("meta", COMPACTED_AT))) return false;
    for (const table of SMALL_TABLES) {
      if (!(await holdsTable(store, other, table, pause))) return false;
    }
    return true;
  });
  if (!mayHold) return false;
  return closing(openStoreFileReadOnly(path, "whole"), (other) =>
    holdsTable(store, other, "key", pause),
  );
}

async function holdsTable(
  store: Backend,
  other: Backend,
  table: Table,
  pause: () => Promise<void>,
): Promise<boolean> {
  for await (const rows of scanInSlices(other, table, { pause })) {
    for (const { key, value } of rows) {
      // The lineage changes with every write.
      if (table === "cluster" && (key.equals(CLUSTER_LINEAGE) || key.equals(CLUSTER_LINEAGE_HEAD)))
        continue;
      if (!areEqual(value, store.get(table, key))) return false;
    }
  }
  return true;
}

function areEqual(a: Buffer | undefined, b: Buffer | undefined): boolean {
  return a === undefined || b === undefined ? a === b : a.equals(b);
}
