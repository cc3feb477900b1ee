/**
 * Handles a corrupt or lost WAL. The member has lost its votes and acknowledgements, so it must not
 * continue under its ID. It starts with an empty WAL, stays out of Raft, and asks to be replaced
 * (rollback-recovery.ts).
 *
 * Each step is durable before the next: record the loss in the boot epoch file, move store and WAL
 * aside, create an empty WAL. After a crash between the steps, the next start repeats them.
 */
import type { Backend } from "#backend";
import type { EventLog } from "#integrity";
import {
  type DataDirectory,
  DataDirectoryError,
  bootEpochPaths,
  inspectHoldings,
  readBootEpoch,
  readPeers,
  setLogAside,
  setStoreAside,
  type StoredBootEpoch,
  writeBootEpoch,
} from "#datadir";
import type { Clock, Disk } from "#io";
import { permitWithoutData } from "#lineage";
import { quorumSize } from "#quorum";
import { createWal, WalCorrupt, walExists, type WalOptions } from "#wal";

/** The WAL is missing, or ends before the store's applied index. */
export class LogLost extends DataDirectoryError {}

export function isLogLost(error: unknown): error is Error {
  return error instanceof WalCorrupt || error instanceof LogLost;
}

export interface AbandonLogOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly paths: DataDirectory;
  readonly openBackend: (directory: string) => Promise<Backend>;
  readonly walOptions: WalOptions;
  readonly eventLog: EventLog;
}

/** Rejects with `cause`, changing nothing, if too few other voters exist to replace this member. */
export async function abandonLog(options: AbandonLogOptions, cause: Error): Promise<void> {
  const { disk, clock, paths, walOptions, eventLog } = options;
  const known = await readPeers(disk, paths);
  const voters = known?.members.filter(({ isLearner }) => !isLearner) ?? [];
  const others = voters.filter(({ id }) => id !== known?.id);
  if (known === undefined || others.length < quorumSize(voters.length)) throw cause;
  const at = bootEpochPaths(paths);
  const bootEpoch = await bootEpochOf(disk, at.bootEpoch, clock);
  const lost = bootEpoch.lost ?? cause.message;
  // The member is replaced only by a leader that has the writes of the store.
  const hasStore = await disk.exists(paths.store);
  const found = hasStore ? await inspectHoldings(options, options.openBackend) : undefined;
  const heldWrites = bootEpoch.heldWrites ?? found?.committed;
  await writeBootEpoch(disk, at.bootEpoch, { ...bootEpoch, lost, heldWrites });
  eventLog.note({
    kind: "damage",
    found: lost,
    why: "without its WAL, this member's votes and acknowledgements are unknown",
    done: "moving store and WAL aside, and asking the leader to replace this member",
  });
  if (hasStore) await setStoreAside(disk, paths, permitWithoutData());
  await setLogAside(disk, paths, permitWithoutData());
  const metadata = { nodeId: known.id, clusterId: known.clusterId };
  await (await createWal(disk, paths.wal, metadata, walOptions)).close();
}

/** Reads the boot epoch, or else uses the Unix time, which exceeds any epoch that peers know. */
async function bootEpochOf(disk: Disk, path: string, clock: Clock): Promise<StoredBootEpoch> {
  const epoch = Math.floor(clock.wallMs() / 1_000);
  return (await readBootEpoch(disk, path)) ?? { epoch, nonce: 0, base: 0 };
}

/** Throws LogLost if a loss is recorded and there is no WAL: the member must not bootstrap. */
export async function checkLost(disk: Disk, paths: DataDirectory): Promise<void> {
  const lost = await knownLoss(disk, paths);
  if (lost === undefined || (await walExists(disk, paths.wal))) return;
  throw new LogLost(lost);
}

/** The loss that an earlier start recorded, if any. */
export async function knownLoss(disk: Disk, paths: DataDirectory): Promise<string | undefined> {
  return (await readBootEpoch(disk, bootEpochPaths(paths).bootEpoch))?.lost;
}
