/**
 * The member's store as it starts, or an empty one where that cannot be used and the state can be
 * had elsewhere: from the log, if that goes back to the beginning, or from the other members.
 */
import type { Backend } from "../../backend/index.ts";
import { isDamage, type EventLog } from "../../integrity/index.ts";
import {
  type DataDirectory,
  DataDirectoryError,
  readPeers,
  setStoreAside,
} from "../../datadir/index.ts";
import type { Disk } from "../../io/index.ts";
import {
  listSegments,
  readSnapshots,
  readWal,
  WalCorrupt,
  walExists,
  type WalSnapshot,
} from "../../wal/index.ts";
import type { LocalStore } from "../state/local-store.ts";
import { checkStartMode, StoreBehindLog } from "./log-recovery.ts";

export interface OpenStoreOptions {
  readonly disk: Disk;
  readonly paths: DataDirectory;
  readonly openBackend: (directory: string) => Promise<Backend>;
  readonly openStore: (backend: Backend) => Promise<LocalStore>;
  readonly eventLog: EventLog;
  /** It goes on alone, whoever belonged to its cluster. */
  readonly forceNewCluster?: boolean;
  /** It goes on with what it has, whatever it had promised. */
  readonly acceptsRollback?: boolean;
}

export interface OpenedStore {
  readonly local: LocalStore;
  /** The store was lost. */
  readonly loss?: Loss;
}

export interface Loss {
  readonly cause: Error;
  /** What the log counts on the store for; undefined when it tells everything itself. */
  readonly base: WalSnapshot | undefined;
}

/** Rejects with what is wrong where nobody else has the state, and changes nothing then. */
export async function openStore(options: OpenStoreOptions): Promise<OpenedStore> {
  const { disk, paths, openBackend, eventLog } = options;
  try {
    const local = await open(options);
    const loss = await lostBefore(options, local);
    return loss === undefined ? { local } : { local, loss };
  } catch (cause) {
    if (!isDamage(cause) && !(cause instanceof StoreBehindLog)) throw cause;
    if (!(await walExists(disk, paths.wal))) throw cause;
    const base = (await readSnapshots(disk, paths.wal)).findLast(({ index }) => index > 0);
    const isWhole = await tellsAll(disk, paths);
    // Alone it has nobody to ask: an operator has to say what is to be done.
    if (!isWhole && !(await hasOthers(options, base))) throw cause;
    const place = await setStoreAside(disk, paths);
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
    if (hasLog) await checkStartMode(disk, paths.wal, backend.applied.index);
    const isForced = options.forceNewCluster === true || options.acceptsRollback === true;
    if (hasLog && isForced && backend.applied.index === 0) await checkWhole(options);
    return await options.openStore(backend);
  } catch (error) {
    await backend.close();
    throw error;
  }
}

/**
 * Who lost its state and is forced to go on alone would begin an empty cluster under its id; who is
 * to go on with what it has would vote as one that never had anything.
 */
async function checkWhole({ disk, paths, forceNewCluster }: OpenStoreOptions): Promise<void> {
  if (await tellsAll(disk, paths)) return;
  const [what, way] =
    forceNewCluster === true
      ? ["--force-new-cluster", "use the flag on another member"]
      : ["--accept-rollback", "start without the flag to rejoin the others"];
  throw new DataDirectoryError(
    `${what} needs data, but the store in ${paths.store} is empty and the WAL in ${paths.wal} is ` +
      `incomplete; ${way}, or put back a copy of the whole data directory (files that were moved ` +
      "aside are named *.damaged-*)",
  );
}

/**
 * An earlier start lost the store and began an empty one, into which nothing has come since: the
 * log does not tell everything, though it begins at the first entry, for a snapshot was installed
 * in it. What is damaged in the log is met by whoever reads all of it.
 */
async function lostBefore(
  options: OpenStoreOptions,
  { backend }: LocalStore,
): Promise<Loss | undefined> {
  const { disk, paths } = options;
  if (backend.applied.index > 0 || !(await walExists(disk, paths.wal))) return undefined;
  try {
    const base = (await readSnapshots(disk, paths.wal)).findLast(({ index }) => index > 0);
    if (base === undefined || !(await hasOthers(options, base))) return undefined;
    if (await tellsAll(disk, paths)) return undefined;
    const text = `the store is empty, but the WAL in ${paths.wal} needs one at index`;
    return { cause: new StoreBehindLog(`${text} ${base.index}`), base };
  } catch (error) {
    if (error instanceof WalCorrupt) return undefined;
    throw error;
  }
}

/** Whether somebody else may lead, and give this member its state. */
async function hasOthers(
  { disk, paths, forceNewCluster = false }: OpenStoreOptions,
  base: WalSnapshot | undefined,
): Promise<boolean> {
  if (forceNewCluster) return false;
  const voters = base?.confState?.voters ?? [];
  const id = (await readPeers(disk, paths))?.id;
  return voters.length > 1 || (id !== undefined && voters.some((voter) => voter !== id));
}

/** Whether the log has every entry from the first on. */
async function tellsAll(disk: Disk, { wal }: DataDirectory): Promise<boolean> {
  const [first] = await listSegments(disk, wal);
  if (first === undefined || first.firstIndex > 1) return false;
  try {
    const reader = await readWal(disk, wal, { index: 0, term: 0 });
    await reader.drain();
    return reader.lastIndex > 0;
  } catch (error) {
    // A snapshot was installed here once, and what came before it is void. Damage is met again by
    // whoever reads the log from where that begins.
    if (error instanceof WalCorrupt) return false;
    throw error;
  }
}
