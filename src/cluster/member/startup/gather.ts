/**
 * The first step of a start: opens the files and queries the peers for the inputs of `decideStart`.
 */
import type { Backend } from "#backend";
import {
  type DataDirectory,
  DataDirectoryError,
  finishInstall,
  isForceLeftOver,
  type KnownPeers,
  openDataDirectory,
  readStoredWrites,
  readPeers,
  readWalWrites,
  recordFormat,
  resumeRejoin,
  SnapshotInbox,
  unmarkForced,
  writeCompat,
  migrateAuthMode,
} from "#datadir";
import { EventLog } from "#integrity";
import type { PeerReport } from "#peer-api";
import {
  bestReport,
  type DiskFacts,
  type EmptyStartFacts,
  type ForeignWalFacts,
  hasServed,
  haveOthersQuorum,
  isElectionSettled,
  type LostWalFacts,
  type ReadableFacts,
  worksWithout,
} from "#recovery";
import { MaintenancePacer } from "#scheduler";
import { WalCorrupt, walExists } from "#wal";
import { compressImported } from "../core/store/compress-imported.ts";
import { LocalStore } from "../core/store/local-store.ts";
import { knownLoss } from "./abandon-log.ts";
import { ForeignWal } from "./foreign-wal.ts";
import { LogLost, type RaftLogFound, readRaftLog, StoreBehindLog } from "./log-recovery.ts";
import { openStore } from "./open-store.ts";
import type { Opening, OpenMemberOptions, Recovery } from "./options.ts";
import { queryPeersUntil } from "./query-peers.ts";
import { linkStoreAtStart, renewStoreLink } from "./store-link.ts";

const NO_RESPONSES: EmptyStartFacts = { related: [], bootstrap: undefined };

/** The inputs of `decideStart`, with the open store and the WAL that they were read from. */
export interface Gathered extends ReadableFacts {
  readonly recovery: Recovery;
  readonly log: RaftLogFound | undefined;
}

/** Opens the data directory, first finishing any rejoin that an earlier start has recorded. */
export async function openDirectory(
  options: OpenMemberOptions,
  keptEvents: EventLog | undefined,
): Promise<Opening> {
  const { disk, clock, dataDirectory, walDirectory, keptMinorVersion } = options;
  const rejoin = await resumeRejoin(disk, dataDirectory, walDirectory);
  const paths = await openDataDirectory(disk, dataDirectory, walDirectory);
  if (rejoin !== undefined && keptMinorVersion !== undefined) {
    await writeCompat(disk, paths.root, keptMinorVersion);
  }
  const isForced = await isForceDue(options, paths);
  const eventLog = keptEvents ?? (await EventLog.open({ ...options, path: paths.eventLog }));
  const { logSegmentBytes: segmentBytes } = options.settings;
  const walOptions = segmentBytes === undefined ? { clock } : { clock, segmentBytes };
  return { ...options, forceNewCluster: isForced, paths, rejoin, eventLog, walOptions };
}

async function isForceDue(
  { disk, logger, forceNewCluster }: OpenMemberOptions,
  paths: DataDirectory,
): Promise<boolean> {
  if (!forceNewCluster) {
    await unmarkForced(disk, paths);
    return false;
  }
  if (!(await isForceLeftOver(disk, paths))) return true;
  logger.warn(
    "ignoring --force-new-cluster: it has already taken effect here, and other members have " +
      `joined since; remove the flag, or, to force a new cluster again, delete ${paths.forced} ` +
      "and restart",
  );
  return false;
}

/** Collects the facts for `decideStart`. The store stays open only if their kind is "readable". */
export async function gather(
  opening: Opening,
  isWalNew: boolean,
): Promise<Gathered | LostWalFacts | ForeignWalFacts> {
  const { disk, paths, name, discovery, queryForEmptyStart, clock } = opening;
  const recordedLoss = await knownLoss(disk, paths);
  let recovery: Recovery | undefined;
  try {
    // An earlier start crashed while replacing the WAL. Treat the WAL as lost, so that the member
    // does not bootstrap a new cluster.
    if (recordedLoss !== undefined && !(await walExists(disk, paths.wal)))
      throw new LogLost(recordedLoss);
    // Open the store before the WAL, so that a disk too small for both gives an error, not a crash.
    recovery = await withStore(opening);
    const found = await readDiskFacts(recovery);
    const log = await readLogOf(recovery, found);
    const restoredAs = isFirstRunOfRestore(found) ? log?.metadata.clusterId : undefined;
    const mustAsk = found.isForced || restoredAs !== undefined;
    const reports = mustAsk ? await askPeers(recovery, found) : [];
    const isEmpty = !found.hasWal && found.rejoin === undefined;
    const responses = isEmpty && queryForEmptyStart ? await queryForEmptyStart() : NO_RESPONSES;
    const known = found.known ?? (log && (await peersInPlaceOfFile(recovery, log)));
    const self = { name, restoredAs, peerUrls: discovery?.peerUrls ?? [], wallMs: clock.wallMs() };
    return { kind: "readable", ...found, ...responses, ...self, known, reports, recovery, log };
  } catch (cause) {
    await recovery?.local.close(true);
    if (cause instanceof ForeignWal) return gatherForeignWal(opening, cause);
    // An earlier start crashed while moving a bad WAL aside; the remaining segments are useless.
    const isLeftover = cause instanceof StoreBehindLog && recordedLoss !== undefined;
    if (!(isLeftover || cause instanceof WalCorrupt || cause instanceof LogLost)) throw cause;
    // Do not replace the member under --force-new-cluster, which leaves no cluster to rejoin.
    const mayReplace = !opening.forceNewCluster && !isWalNew;
    const known = await readPeers(disk, paths);
    const mayReturn = cause instanceof LogLost && recordedLoss === undefined;
    const reports =
      mayReplace && mayReturn && known !== undefined && haveOthersQuorum(known)
        ? await queryPeersUntil(opening, known.members, (all) => worksWithout(known, all))
        : [];
    return { kind: "wal-lost", cause, known, mayReplace, mayReturn, reports };
  }
}

/**
 * Whether this is the first start of a restored multi-member cluster. It is if peers.json is
 * missing, so this member has never run, and none of the members in the store has ever served.
 */
function isFirstRunOfRestore({ known, knownMembers }: DiskFacts): boolean {
  return known === undefined && knownMembers.length > 1 && !knownMembers.some(hasServed);
}

async function gatherForeignWal(opening: Opening, cause: ForeignWal): Promise<ForeignWalFacts> {
  const { disk, paths, discovery, clock } = opening;
  const { mismatch } = cause;
  const hasLeader = (all: readonly PeerReport[]): boolean => all.some(({ isLeader }) => isLeader);
  return {
    kind: "wal-foreign",
    cause,
    ...mismatch,
    walWrites: await readWalWrites(disk, paths.wal),
    peerUrls: discovery?.peerUrls ?? [],
    wallMs: clock.wallMs(),
    reports: await queryPeersUntil(opening, mismatch.known.members, hasLeader),
  };
}

async function withStore(opening: Opening): Promise<Recovery> {
  const { disk, paths } = opening;
  // Record the format before any compressed record is written. The format file must never claim
  // less than the store holds.
  if (opening.settings.compressesValues === true) await recordFormat(disk, paths, "active");
  await finishInstall(opening);
  const inbox = await SnapshotInbox.open(opening, paths.snapshots);
  const maintenancePacer = new MaintenancePacer(opening.clock, opening.timers);
  const opener = (link: typeof linkStoreAtStart) => (backend: Backend) =>
    openLocalStore(opening, maintenancePacer, backend, link);
  const parts = { ...opening, inbox, maintenancePacer };
  const opened = await openStore({ ...parts, openStore: opener(linkStoreAtStart) });
  return { ...parts, openStore: opener(renewStoreLink), ...opened };
}

async function openLocalStore(
  options: Opening,
  maintenancePacer: MaintenancePacer,
  backend: Backend,
  link: typeof linkStoreAtStart,
): Promise<LocalStore> {
  const { paths } = options;
  await compressImported(backend, options.logger);
  migrateAuthMode(backend);
  const onRewritten = async (): Promise<void> => {
    await recordFormat(options.disk, paths, backend.compression);
    await renewStoreLink(options);
  };
  await recordFormat(options.disk, paths, backend.compression);
  // If the store is lost, the link may be its last copy. Leave it until the member can start.
  if (backend.applied.index > 0) await link(options, backend);
  if (backend.compression === "active") options.logger.info("value compression is on");
  else if (backend.compression === "inactive") {
    options.logger.info("value compression is off; old values stay compressed until a defrag");
  }
  const directory = paths.store;
  return LocalStore.open(backend, { ...options, maintenancePacer, directory, onRewritten });
}

async function readDiskFacts(recovery: Recovery): Promise<DiskFacts> {
  const { disk, paths, rejoin, forceNewCluster: isForced } = recovery;
  const { backend, machine, store } = recovery.local;
  const known = await readPeers(disk, paths);
  const lineage = isForced
    ? (await readStoredWrites(disk, paths.wal, backend, store.currentRevision)).logged
    : machine.lineage.current;
  return {
    hasWal: await walExists(disk, paths.wal),
    appliedIndex: backend.applied.index,
    known,
    knownMembers: [...machine.members(), ...(known?.members ?? [])],
    own: machine.incarnation ?? known?.incarnation,
    lineage,
    rejoin,
    isForced,
  };
}

async function readLogOf(
  recovery: Recovery,
  { hasWal, appliedIndex }: DiskFacts,
): Promise<RaftLogFound | undefined> {
  const { paths } = recovery;
  if (hasWal) return readLog(recovery);
  if (appliedIndex === 0) return undefined;
  throw new LogLost(
    `the store in ${paths.store} is at index ${appliedIndex}, but there is no WAL in ` +
      `${paths.wal}; check --wal-dir, or put back the WAL or a copy of the whole data directory`,
  );
}

export function readLog(recovery: Recovery): Promise<RaftLogFound> {
  const { disk, logger, settings, paths, local, loss } = recovery;
  const applied = loss?.base ?? local.backend.applied;
  const catchUpEntries = settings.snapshotCatchUpEntries;
  return readRaftLog({ disk, walDirectory: paths.wal, applied, catchUpEntries, logger });
}

/**
 * Fetches the member list from the peers when peers.json and the store are lost and the WAL cannot
 * rebuild the store. In that case nothing on disk has the peers' URLs.
 */
async function peersInPlaceOfFile(
  recovery: Recovery,
  { metadata: { clusterId, nodeId: id } }: RaftLogFound,
): Promise<KnownPeers | undefined> {
  if (recovery.loss?.base === undefined) return undefined;
  const isOwn = (report: PeerReport): boolean =>
    report.clusterId === clusterId && report.members.length > 0;
  const reports = await queryPeersUntil(recovery, [], (all) => all.some(isOwn));
  const report = bestReport(reports.filter(isOwn));
  if (report !== undefined) return { clusterId, id, members: report.members };
  throw new DataDirectoryError(
    `${recovery.loss.cause.message}, and no other member responds; check --data-dir and its ` +
      "mount, or, if that data is lost for good, start the other members first",
  );
}

function askPeers(recovery: Recovery, found: DiskFacts): Promise<PeerReport[]> {
  const { knownMembers, known, isForced } = found;
  const isEnough = (all: readonly PeerReport[]): boolean =>
    !isForced || isElectionSettled(all, known?.clusterId);
  return queryPeersUntil(recovery, knownMembers, isEnough);
}
