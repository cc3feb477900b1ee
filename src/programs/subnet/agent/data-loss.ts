/**
 * Detects that the store has lost data, for example because it was wiped or restored from a
 * snapshot. It compares the store with the agent's cached copy of the subnet keys.
 *
 * No single sign reveals both a wipe and a restore, on both etcd and Holdfast. So it looks at the
 * epoch key and the incarnation, and for a revision that went backward or a lease that is missing
 * from the store's history.
 */
import type { Store, SubnetTable } from "#subnet-store";
import type { Cache } from "./state.ts";

export interface StoreObservation {
  readonly table: SubnetTable;
  readonly incarnation: string | undefined;
  /** Whether this process read the cached keys from the store, as opposed to the state file. */
  readonly isCacheLive: boolean;
}

/** Describes the evidence that the store has lost data; undefined if there is none. */
export async function findDataLoss(
  store: Store,
  cache: Cache,
  seen: StoreObservation,
): Promise<string | undefined> {
  const { table, incarnation } = seen;
  const { epoch } = table;
  if (epoch === undefined) return "the epoch key is missing";
  if ((incarnation ?? epoch.incarnation) !== (epoch.incarnation ?? incarnation)) {
    return "the cluster's incarnation changed";
  }
  if (cache.epoch === undefined) return undefined;
  if (epoch.id !== cache.epoch.id) {
    // The first host to detect a data loss writes a new epoch key with a higher generation. A
    // higher generation therefore means that another host has already handled the loss.
    const isNewer = epoch.generation > cache.epoch.generation;
    return isNewer ? undefined : "the epoch key was replaced by an older or unrelated one";
  }
  if (table.revision < cache.revision) {
    return `the revision went back from ${cache.revision} to ${table.revision}`;
  }
  return await findRewrittenHistory(store, cache, seen);
}

/**
 * Detects a restore from a snapshot by checking the cached leases against the store's history. The
 * revision alone may not show it, since new writes may have raised it past the cached one.
 */
async function findRewrittenHistory(
  store: Store,
  cache: Cache,
  { table, isCacheLive }: StoreObservation,
): Promise<string | undefined> {
  const changed = cache.leases
    .filter(({ key, modRevision }) => table.revisionOf(key) !== modRevision)
    .toSorted((a, b) => b.modRevision - a.modRevision);
  // Check only the lease that was written last. If the store was restored from a snapshot that
  // lacks any of these writes, it also lacks the last one.
  const [newest] = changed;
  if (newest === undefined) return undefined;
  const past = await store.readAt(newest.key, cache.revision);
  if (past !== "compacted") {
    const isIntact = past?.modRevision === newest.modRevision && past.value === newest.value;
    return isIntact ? undefined : `the store's history no longer contains ${newest.key}`;
  }
  // The history is compacted, so a lease that was deleted on purpose looks the same as a lost
  // lease. Treat a missing lease as lost, since restoring it by mistake only blocks a subnet for a
  // day. Do not do so if the cache was loaded from disk: it may be so old that the lease has simply
  // expired.
  const lost = changed.find(({ key, modRevision }) => {
    const now = table.revisionOf(key);
    return now < modRevision && (now > 0 || isCacheLive);
  });
  return lost && `${lost.key} is gone or outdated, and the store's history is compacted`;
}
