/**
 * Uses the key history in etcd's store to rebuild the state before a given WAL entry.
 *
 * That needs the entry's revision. The WAL holds no revisions, and counting them in a replay would
 * rely on the code under test. Instead, if only one entry writes a certain value to a key, the
 * stored record with that key and value gives the entry's revision.
 */
import { importStore } from "#datadir";
import { decodeKeyValue, encodeLeaseRecord, marshal } from "#wire";
import { alarmsIn, type EtcdStore, revisionOf } from "./etcd-store.ts";
import type { WalScan } from "./wal-scan.ts";
import type { Workshop } from "./workshop.ts";

/**
 * How many initial ties to ignore. A tie matches a stored record to the WAL entry that wrote it.
 * The first ties may be false: the record may be older than the WAL, and the entry only a failed
 * retry of the same write.
 */
const TIES_SKIPPED = 2;

/** A replay begins with the entry `index`, on a store at `revision`. */
export interface Start {
  readonly index: number;
  readonly revision: number;
}

export const EMPTY_START: Start = { index: 1, revision: 1 };

/**
 * Finds the earliest point after the entry `after` at which a replay can begin. Undefined if no
 * entry's revision is known for certain.
 */
export async function findStart(
  {
    db,
    compactRevision,
  }: Pick<EtcdStore, "compactRevision"> & { db: Pick<EtcdStore["db"], "rows"> },
  scan: Pick<WalScan, "writerOf">,
  after: number,
): Promise<Start | undefined> {
  let start: Start | undefined;
  let last = { index: 0, revision: 0 };
  let ties = 0;
  for await (const page of db.rows("key")) {
    for (const row of page) {
      const revision = revisionOf(row);
      if (revision <= compactRevision || revision === last.revision) continue;
      const { key, value, version } = decodeKeyValue(row.value);
      const index = version === 0 ? undefined : scan.writerOf(key, value);
      if (index === undefined) continue;
      // An entry creates at most one revision. If the revision advanced more than the index, the
      // earlier records were matched to the wrong entries, so start over.
      if (index - last.index < revision - last.revision) [start, ties] = [undefined, 0];
      last = { index, revision };
      ties += 1;
      if (ties > TIES_SKIPPED && index > after) start ??= { index, revision: revision - 1 };
    }
  }
  return start;
}

/**
 * Creates a store in `directory` with the state that etcd had just before the entry `start.index`.
 * That entry must come after both `scan.limit` and `scan.rebuildLimit`.
 */
export async function rebuild(
  shop: Workshop,
  from: { readonly path: string; readonly etcd: EtcdStore; readonly scan: WalScan },
  start: Start,
  directory: string,
): Promise<void> {
  const { etcd, scan } = from;
  const refusesGrants = alarmsIn(etcd.rows.alarm).length > 0;
  const mayBeGranted = (id: bigint): boolean =>
    !refusesGrants && (scan.grants.get(id) ?? 0) >= start.index;
  const isInDoubt = (id: bigint): boolean =>
    (scan.mentions.get(id) ?? 0) >= start.index && !mayBeGranted(id);
  // A lease that etcd has since deleted must be recreated if a key was attached to it at `start` or
  // later. Other deleted leases do not affect the replay.
  const leaseOfKey = new Map<string, bigint>();
  const usedLater = new Set<bigint>();
  await importStore({
    ...shop.host,
    snapshotPath: from.path,
    directory,
    newPoint: { index: start.index - 1, term: 1 },
    keeps: (table, row) => {
      if (start === EMPTY_START) return false;
      if (table === "lease") return !mayBeGranted(row.key.readBigInt64BE(0));
      if (table !== "key") return true;
      const { key, lease } = decodeKeyValue(row.value);
      const isEarlier = revisionOf(row) <= start.revision;
      if (isEarlier) leaseOfKey.delete(key);
      if (!isInDoubt(lease)) return isEarlier;
      if (isEarlier) leaseOfKey.set(key, lease);
      else usedLater.add(lease);
      return isEarlier;
    },
    finish: (backend) => {
      for (const id of new Set([...leaseOfKey.values(), ...usedLater])) {
        const key = Buffer.alloc(8);
        key.writeBigInt64BE(id);
        if (backend.get("lease", key) !== undefined) continue;
        const lease = { id, ttlSeconds: 1, remainingTtlSeconds: 0 };
        backend.put("lease", key, marshal(encodeLeaseRecord, lease));
      }
    },
  });
}
