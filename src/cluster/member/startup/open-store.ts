/**
 * Opens the store at startup. An unusable store is replaced with an empty one if the state can be
 * rebuilt, either from a WAL that goes back to the first entry or from a peer.
 */
import { isDamage } from "#integrity";
import {
  type DataDirectory,
  DataDirectoryError,
  readPeers,
  readWalWrites,
  setStoreAside,
} from "#datadir";
import type { Disk } from "#io";
import { permitWithoutData } from "#lineage";
import {
  listSegments,
  readSnapshots,
  readWal,
  WalCorrupt,
  walExists,
  type WalSnapshot,
} from "#wal";
import type { LocalStore } from "../core/store/local-store.ts";
import { refuseForeignWal } from "./foreign-wal.ts";
import { checkStoreReachesWal, StoreBehindLog } from "./log-recovery.ts";
import type { MemberOwner } from "../core/inputs.ts";
import type { Loss, OpenedStore, Opening } from "./options.ts";

type OpenStoreOptions = Opening & Pick<MemberOwner, "openStore">;

/**
 * Opens the store, or replaces an unusable store with an empty one. If the state could not be
 * rebuilt, rejects with the original error instead and changes nothing.
 */
export async function openStore(options: OpenStoreOptions): Promise<OpenedStore> {
  const { disk, paths, openBackend, eventLog } = options;
  try {
    const local = await open(options);
    const loss = await earlierLoss(options, local);
    return loss === undefined ? { local } : { local, loss };
  } catch (cause) {
    if (!isDamage(cause) && !(cause instanceof StoreBehindLog)) throw cause;
    if (!(await walExists(disk, paths.wal))) throw cause;
    const base = (await readSnapshots(disk, paths.wal)).findLast(({ index }) => index > 0);
    const isWhole = await isWalComplete(disk, paths);
    // If neither the WAL nor a peer can rebuild the store, fail and leave it to an operator.
    if (!isWhole && !(await hasOthers(options, base))) throw cause;
    const place = await setStoreAside(disk, paths, permitWithoutData(), undefined);
    eventLog.note({
      kind: "damage",
      found: cause.message,
      why: "the store cannot be opened, or does not match the WAL",
      done: `moved the store to ${place}; rebuilding it from ` + (isWhole ? "the WAL" : "a peer"),
    });
    const local = await options.openStore(await openBackend(paths.store));
    return { local, loss: { cause, base: isWhole ? undefined : base } };
  }
}

async function open(options: OpenStoreOptions): Promise<LocalStore> {
  const backend = await options.openBackend(options.paths.store);
  try {
    const { disk, paths } = options;
    const hasLog = await walExists(disk, paths.wal);
    if (hasLog) await refuseForeignWal(options, backend);
    if (hasLog && backend.applied.index === 0) await refuseUncomparableWal(options);
    if (hasLog) await checkStoreReachesWal(disk, paths.wal, backend.applied.index);
    if (hasLog && options.forceNewCluster && backend.applied.index === 0) await checkWhole(options);
    return await options.openStore(backend);
  } catch (error) {
    await backend.close();
    throw error;
  }
}

/**
 * Refuses to start if only the WAL has survived and it has no lineage spans, so that its writes
 * cannot be compared with the cluster's. Starting would replace the member and move the WAL aside,
 * with no proof that the cluster has those writes.
 */
async function refuseUncomparableWal({ disk, paths }: OpenStoreOptions): Promise<void> {
  if ((await disk.exists(paths.bootEpoch)) || (await disk.exists(paths.peers))) return;
  const writes = await readWalWrites(disk, paths.wal);
  // `writes` is undefined for a corrupt WAL, which log recovery reports later.
  if (writes === undefined || writes.spans.length > 0 || writes.unnamedUpTo === 0) return;
  throw new DataDirectoryError(
    `the store is empty, but the WAL in ${paths.wal} cannot be compared with the data of other ` +
      "members; check --data-dir and its mount, or, if that data is lost for good and other " +
      "members have its writes, move that WAL aside",
  );
}

/**
 * Refuses a forced start with an empty store and an incomplete WAL. --force-new-cluster would start
 * an empty cluster under the old ID.
 */
async function checkWhole({ disk, paths }: OpenStoreOptions): Promise<void> {
  if (await isWalComplete(disk, paths)) return;
  throw new DataDirectoryError(
    `--force-new-cluster needs data, but the store in ${paths.store} is empty and the WAL in ` +
      `${paths.wal} is incomplete; use the flag on another member, or put back a copy of the ` +
      "whole data directory (files that were moved aside are named *.damaged-*)",
  );
}

/**
 * Detects that an earlier start replaced a lost store with an empty one, which has not been
 * refilled and cannot be rebuilt from the WAL. Even a WAL that begins at the first entry is
 * incomplete if a snapshot was installed later. WAL corruption is left for log recovery to report.
 */
async function earlierLoss(
  options: OpenStoreOptions,
  local: LocalStore,
): Promise<Loss | undefined> {
  const { disk, paths } = options;
  if (local.backend.applied.index > 0 || !(await walExists(disk, paths.wal))) return undefined;
  try {
    const base = (await readSnapshots(disk, paths.wal)).findLast(({ index }) => index > 0);
    if (base === undefined || (await isWalComplete(disk, paths))) return undefined;
    const text = `the store is empty, but the WAL in ${paths.wal} needs one at index`;
    if (await hasOthers(options, base))
      return { cause: new StoreBehindLog(`${text} ${base.index}`), base };
    if (await disk.exists(paths.bootEpoch)) return undefined;
    await local.close(true);
    throw new DataDirectoryError(
      `${text} ${base.index}; check --data-dir and its mount, or, if that data is lost for good ` +
        "and other members have its writes, move that WAL aside",
    );
  } catch (error) {
    if (error instanceof WalCorrupt) return undefined;
    throw error;
  }
}

/** Whether there is another voter, which could lead and send this member its store. */
async function hasOthers(
  { disk, paths, forceNewCluster }: OpenStoreOptions,
  base: WalSnapshot | undefined,
): Promise<boolean> {
  if (forceNewCluster) return false;
  const voters = base?.confState?.voters ?? [];
  const id = (await readPeers(disk, paths))?.id;
  return voters.length > 1 || (id !== undefined && voters.some((voter) => voter !== id));
}

/** Whether the log has every entry from the first on. */
async function isWalComplete(disk: Disk, { wal }: DataDirectory): Promise<boolean> {
  const [first] = await listSegments(disk, wal);
  if (first === undefined || first.firstIndex > 1) return false;
  try {
    const reader = await readWal(disk, wal, { index: 0, term: 0 });
    await reader.drain();
    return reader.lastIndex > 0;
  } catch (error) {
    // An installed snapshot invalidates the entries before it, which reads as corruption here. Real
    // corruption is found again when log recovery reads the WAL.
    if (error instanceof WalCorrupt) return false;
    throw error;
  }
}
