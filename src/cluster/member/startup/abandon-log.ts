/**
 * Handles a corrupt or lost WAL. The member has lost its votes and acknowledgements, so it must not
 * continue under its ID. It starts with an empty WAL, stays out of Raft, and asks to be replaced
 * (rollback-recovery.ts).
 *
 * Each step is durable before the next: record the loss in the boot epoch file, move store and WAL
 * aside, create an empty WAL. After a crash between the steps, the next start repeats them.
 */
import {
  type DataDirectory,
  inspectStoredWrites,
  type KnownPeers,
  readBootEpoch,
  setLogAside,
  setStoreAside,
  type StoredBootEpoch,
  writeBootEpoch,
} from "#datadir";
import type { Clock, Disk } from "#io";
import { permitOnRecord } from "#lineage";
import { createWal } from "#wal";
import type { Opening } from "./options.ts";

export async function abandonLog(options: Opening, known: KnownPeers, cause: Error): Promise<void> {
  const { disk, clock, paths, walOptions, eventLog } = options;
  const bootEpoch = await bootEpochOf(disk, paths.bootEpoch, clock);
  const lost = bootEpoch.lost ?? cause.message;
  // Record the store's writes, so that only a leader that has them all can replace this member.
  const hasStore = await disk.exists(paths.store);
  const found = hasStore ? await inspectStoredWrites(options, options.openBackend) : undefined;
  const heldWrites = bootEpoch.heldWrites ?? found?.committed;
  await writeBootEpoch(disk, paths.bootEpoch, { ...bootEpoch, lost, heldWrites });
  eventLog.note({
    kind: "damage",
    found: lost,
    why: "without its WAL, this member's votes and acknowledgements are unknown",
    done: "moving store and WAL aside, and asking the leader to replace this member",
  });
  const permit = permitOnRecord(heldWrites);
  if (hasStore) await setStoreAside(disk, paths, permit, found?.committed);
  await setLogAside(disk, paths, permit, found?.committed);
  const metadata = { nodeId: known.id, clusterId: known.clusterId };
  await (await createWal(disk, paths.wal, metadata, walOptions)).close();
}

/**
 * Reads the boot epoch file. If that yields no epoch, uses the Unix time in seconds, which is
 * higher than any epoch that peers have seen from this member.
 */
async function bootEpochOf(disk: Disk, path: string, clock: Clock): Promise<StoredBootEpoch> {
  const epoch = Math.floor(clock.wallMs() / 1_000);
  return (await readBootEpoch(disk, path)) ?? { epoch, nonce: 0, base: 0 };
}

/**
 * Returns the description of a data loss that an earlier start recorded in the boot epoch file, if
 * any.
 */
export async function knownLoss(disk: Disk, paths: DataDirectory): Promise<string | undefined> {
  return (await readBootEpoch(disk, paths.bootEpoch))?.lost;
}
