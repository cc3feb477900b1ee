/**
 * Starts a new boot epoch, which is a counter on disk that grows at each start of the member. Peers
 * remember it, so they notice if this member's disk is rolled back.
 */
import { ignoring, parentOf } from "#base";
import {
  EMPTY_DATA_DIRECTORY,
  nextBootEpoch,
  readWalWrites,
  readWatermarks,
  readWhole,
  type StoredBootEpoch,
  withLoss,
  writeBootEpoch,
  writeRejoin,
  writeWhole,
} from "#datadir";
import { type Lineage, permitWithoutData } from "#lineage";
import { type JoinMode, rejoinNote } from "#recovery";
import type { BootState } from "../core/repair/rollback-recovery.ts";
import type { Gathered } from "./gather.ts";
import type { RaftLogFound } from "./log-recovery.ts";
import type { Opening, Recovery } from "./options.ts";

/** Starts a new boot epoch, and makes it durable before any peer can learn of it. */
export async function beginBootEpoch(
  { recovery: opening, log, own }: Gathered,
  join: JoinMode | undefined,
): Promise<BootState> {
  const { disk, paths, clock, entropy, logger, forceNewCluster } = opening;
  const nonce = Math.max(1, entropy.bytes(4).readUInt32LE(0));
  const wallMs = clock.wallMs();
  const { bootEpoch: next, isDamaged } = await nextBootEpoch(
    disk,
    paths.bootEpoch,
    {
      nonce,
      wallMs,
    },
    logDiskError(opening, paths.bootEpoch),
  );
  if (isDamaged)
    logger.warn("cannot read the boot epoch file; starting a new epoch", { path: paths.bootEpoch });
  const epoch = forceNewCluster ? withNewBase(next, wallMs) : next;
  let { rejoin } = opening;
  // Releases before 0.9.0 could begin a rejoin under the old ID, and record no loss for it.
  const isStillEmpty = own === undefined && rejoin?.recovery === "replace";
  const isLost = join?.recovery === "replace" || (isStillEmpty && epoch.lost === undefined);
  const stored = isLost ? withLoss(epoch, EMPTY_DATA_DIRECTORY) : epoch;
  if (rejoin === undefined && join?.replaces !== undefined) {
    rejoin = { ...rejoinNote(join, "empty"), stage: "joining" };
    await writeRejoin(
      disk,
      paths.root,
      rejoin,
      permitWithoutData(),
      opening.local.machine.lineage.current,
    );
  }
  await writeBootEpoch(disk, paths.bootEpoch, stored);
  const watermarks = await readWatermarks(
    disk,
    paths.watermarks,
    logDiskError(opening, paths.watermarks),
  );
  if (watermarks === undefined) {
    logger.warn("cannot read the peer watermark file; rebuilding it from peers", {
      path: paths.watermarks,
    });
  }
  const witness = await openWitness(opening);
  const walWrites = isDamaged ? undefined : await orphanedWrites(opening, next, log);
  const copyBirth = await birthOfCopy(opening);
  const found = { watermarks: watermarks ?? [], witness, walWrites, copyBirth };
  return { paths, stored, rejoin, ...found };
}

/**
 * Returns the creation time of `member/` if it differs from the recorded one, which shows that the
 * directory is a copy. Records it at the first start, and with --force-new-cluster.
 */
async function birthOfCopy({
  disk,
  paths,
  logger,
  forceNewCluster,
}: Opening): Promise<string | undefined> {
  const birth = await disk.birthOf?.(paths.member);
  if (birth === undefined) return undefined;
  const recorded = (await readWhole(disk, paths.birth))?.toString();
  if (recorded === birth) return undefined;
  if (recorded && !forceNewCluster) {
    logger.info("this data directory is a copy; its peers must confirm that it is current");
    return birth;
  }
  // A member must start on a full disk, so that space can be freed.
  await writeWhole(disk, paths.birth, Buffer.from(birth)).catch(ignoring("ENOSPC"));
  return undefined;
}

function logDiskError({ logger }: Opening, path: string): (error: string) => void {
  return (error) => logger.warn("the disk fails to read a file", { path, error });
}

/**
 * Returns the writes in a WAL that is older than its data directory, as when only the WAL's volume
 * survived. They are returned at every start until a leader has appended to that WAL.
 */
async function orphanedWrites(
  { disk, paths, local, loss }: Recovery,
  { boots: [first] = [] }: StoredBootEpoch,
  log: RaftLogFound | undefined,
): Promise<Lineage | undefined> {
  const { applied } = local.backend;
  const last = log?.entries.at(-1) ?? loss?.base ?? applied;
  const isUnchanged =
    first === undefined ? applied.index === 0 : first.epoch === 1 && first.lastIndex === last.index;
  const writes = log && isUnchanged ? await readWalWrites(disk, paths.wal) : undefined;
  return writes?.spans.length === 0 ? undefined : writes;
}

/**
 * Reads this member's witness file, which records its Raft progress outside the data directory to
 * detect a disk rollback. The file is named after the member, because members may share the
 * directory.
 */
async function openWitness(opening: Opening): Promise<BootState["witness"]> {
  const { disk, name, witnessDirectory, logger } = opening;
  if (witnessDirectory === undefined) return undefined;
  await disk.makeDirectory(witnessDirectory, 0o700);
  await disk.syncDirectory(parentOf(witnessDirectory));
  const path = `${witnessDirectory}/${name}.witness`;
  const watermarks = await readWatermarks(disk, path, logDiskError(opening, path));
  if (watermarks === undefined)
    logger.warn("cannot read the rollback witness file; recreating it", { path });
  return { path, watermarks: watermarks ?? [] };
}

/**
 * Returns a boot epoch above any that peers have seen, and makes it the new `base`. A new base
 * makes peers forget the votes and log positions that they recorded for this member, so they do not
 * report a rollback.
 */
function withNewBase({ epoch, nonce }: StoredBootEpoch, wallMs: number): StoredBootEpoch {
  const later = Math.max(epoch, Math.floor(wallMs / 1_000));
  return { epoch: later, nonce, base: later };
}
