/**
 * A log that cannot be read has taken with it what this member promised: its votes and what it
 * acknowledged. So it may not go on under its id. It starts once more with an empty log, takes part
 * in nothing, and asks the others to be replaced (rollback-recovery.ts).
 *
 * The order, each step durable before the next: the life says that it is lost; store and log are
 * set aside; an empty log is begun. From the first step on each start ends up here again.
 */
import type { EventLog } from "../../integrity/index.ts";
import {
  type DataDirectory,
  DataDirectoryError,
  bootEpochPaths,
  readBootEpoch,
  readPeers,
  setLogAside,
  setStoreAside,
  type StoredBootEpoch,
  writeBootEpoch,
} from "../../datadir/index.ts";
import type { Clock, Disk } from "../../io/index.ts";
import { createWal, WalCorrupt, walExists, type WalOptions } from "../../wal/index.ts";
import { quorumSize } from "../../base/index.ts";

/** The log is gone, or ends before what the store has of it. */
export class LogLost extends DataDirectoryError {}

export function isLogLost(error: unknown): error is Error {
  return error instanceof WalCorrupt || error instanceof LogLost;
}

export interface AbandonLogOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly paths: DataDirectory;
  readonly walOptions: WalOptions;
  readonly eventLog: EventLog;
}

/** Rejects with `cause`, and has changed nothing, where nobody else could take this member back. */
export async function abandonLog(options: AbandonLogOptions, cause: Error): Promise<void> {
  const { disk, clock, paths, walOptions, eventLog } = options;
  const known = await readPeers(disk, paths);
  const voters = known?.members.filter(({ isLearner }) => !isLearner) ?? [];
  const others = voters.filter(({ id }) => id !== known?.id);
  if (known === undefined || others.length < quorumSize(voters.length)) throw cause;
  const at = bootEpochPaths(paths);
  const life = await lifeOf(disk, at.life, clock);
  const lost = life.lost ?? cause.message;
  await writeBootEpoch(disk, at.life, { ...life, lost });
  eventLog.note({
    kind: "damage",
    found: lost,
    why: "without its WAL, this member's votes and acknowledgements are unknown",
    done: "moving store and WAL aside, and asking the leader to replace this member",
  });
  if (await disk.exists(paths.store)) await setStoreAside(disk, paths);
  await setLogAside(disk, paths);
  const metadata = { nodeId: known.id, clusterId: known.clusterId };
  await (await createWal(disk, paths.wal, metadata, walOptions)).close();
}

/** Where that cannot be read either: later than any life that others can know of. */
async function lifeOf(disk: Disk, path: string, clock: Clock): Promise<StoredBootEpoch> {
  const epoch = Math.floor(clock.wallMs() / 1_000);
  return (await readBootEpoch(disk, path)) ?? { epoch, nonce: 0, base: 0 };
}

/** A member that was lost has no log that it might found a cluster with. */
export async function checkLost(disk: Disk, paths: DataDirectory): Promise<void> {
  const lost = await knownLoss(disk, paths);
  if (lost === undefined || (await walExists(disk, paths.wal))) return;
  throw new LogLost(lost);
}

/** Why this member takes part in nothing, as an earlier start found. */
export async function knownLoss(disk: Disk, paths: DataDirectory): Promise<string | undefined> {
  return (await readBootEpoch(disk, bootEpochPaths(paths).life))?.lost;
}
