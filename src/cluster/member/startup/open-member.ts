/**
 * Opens a member from its data directory. A new member bootstraps a cluster or joins one; an
 * existing one resumes at its store's applied index, and Raft replays the rest of its WAL.
 */
import { parentOf } from "#base";
import { migrateAuthMode } from "#auth";
import type { Backend } from "#backend";
import { EventLog } from "#integrity";
import {
  type DataDirectory,
  EMPTY_DATA_DIRECTORY,
  finishInstall,
  formatId,
  isForceLeftOver,
  markForced,
  bootEpochPaths,
  nextBootEpoch,
  openDataDirectory,
  readPeers,
  readWatermarks,
  recordFormat,
  type Rejoin,
  resumeRejoin,
  SnapshotInbox,
  type StoredBootEpoch,
  unmarkForced,
  withLoss,
  writeBootEpoch,
  writeCompat,
  writePeers,
  writeRejoin,
  DataDirectoryError,
} from "#datadir";
import type { PeerMember } from "#io";
import { MaintenancePacer } from "#scheduler";
import { type WalOptions, walExists } from "#wal";
import { type ConfState, emptyConfState, type MemberAttributes } from "#wire";
import type { StartMode } from "../core/cluster/start-mode.ts";
import { abandonLog, checkLost, isLogLost, LogLost, knownLoss } from "./abandon-log.ts";
import { createLog } from "./create-log.ts";
import { forceNewCluster } from "./force-new-cluster.ts";
import { compressImported } from "../core/store/compress-imported.ts";
import { LocalStore } from "../core/store/local-store.ts";
import { type OpenedStore, openStore } from "./open-store.ts";
import { readRaftLog, StoreBehindLog } from "./log-recovery.ts";
import { assembleMember, type RaftMember } from "../raft-member.ts";
import type { BootState, MemberEnvironment, MemberOwner, RecoveredMember } from "../core/inputs.ts";
import { rejoinNote } from "../core/cluster/discovery.ts";
import { checkForce } from "./force-check.ts";
import { planJoinIncarnation } from "./join-incarnation.ts";

export interface OpenMemberOptions
  extends Omit<MemberEnvironment, "id" | "clusterId">,
    Omit<MemberOwner, "openStore"> {
  readonly dataDirectory: string;
  readonly walDirectory: string | undefined;
  readonly clientUrls: readonly string[];
  /** Called only if there is no WAL yet. */
  readonly startMode: () => Promise<StartMode>;
  readonly clusterToken: string;
  /** The cluster incarnation to join. Data of any other incarnation is moved aside. */
  readonly joinIncarnation?: string | undefined;
  /** Removes all other members from the cluster, keeping everything that was committed. */
  readonly forceNewCluster: boolean;
  /** Opens a store for inspection, even on a full disk. Defaults to `openBackend`. */
  readonly openReadOnly?: (directory: string) => Promise<Backend>;
  /** A directory on another volume, where this member's boot epoch is also recorded. */
  readonly witnessDirectory: string | undefined;
  /** Start even after a disk rollback, accepting the loss of the rolled-back writes. */
  readonly acceptsRollback: boolean;
}

/** Settles when the member runs: it accepts peer messages, and Raft has started. */
export async function openMember(given: OpenMemberOptions): Promise<RaftMember> {
  const { disk } = given;
  const rejoin = await resumeRejoin(disk, given.dataDirectory, given.walDirectory);
  const paths = await openDataDirectory(disk, given.dataDirectory, given.walDirectory);
  if (rejoin !== undefined && given.keptMinorVersion !== undefined) {
    await writeCompat(disk, paths.root, given.keptMinorVersion);
  }
  const options = { ...given, forceNewCluster: await isForceDue(given, paths) };
  const eventLog = await EventLog.open({ ...options, path: paths.eventLog });
  const place = { paths, rejoin, eventLog };
  try {
    return await open(options, place);
  } catch (error) {
    if (error instanceof Rejoining) {
      await eventLog.close();
      return openMember(given);
    }
    // An earlier start crashed while moving a bad WAL aside; the remaining segments are useless.
    const isLeftover =
      error instanceof StoreBehindLog && (await knownLoss(disk, paths)) !== undefined;
    // A member that is forced to run alone has no cluster to rejoin, and one that accepts a
    // rollback must keep the data that it has.
    const isForced = options.forceNewCluster || options.acceptsRollback;
    if (!(isLeftover || isLogLost(error)) || isForced) throw error;
    await abandonLog({ ...options, ...place, walOptions: walOptions(options) }, error);
    return open(options, place);
  }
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
      `joined since; remove the flag, or, to force a new cluster again, delete ${paths.forced} and restart`,
  );
  return false;
}

/** Thrown once a rejoin is recorded on disk: startup then runs again and moves the data aside. */
class Rejoining extends Error {}

interface OpeningPlace {
  readonly paths: DataDirectory;
  readonly rejoin: Rejoin | undefined;
  readonly eventLog: EventLog;
}

async function open(
  options: OpenMemberOptions,
  { paths, rejoin, eventLog }: OpeningPlace,
): Promise<RaftMember> {
  const { disk } = options;
  await checkLost(disk, paths);
  // Before the first compressed record, or an earlier release would take the store for corrupt.
  if (options.settings.compressesValues === true) await recordFormat(disk, paths, "active");
  await finishInstall({ ...options, disk, paths });
  const inbox = await SnapshotInbox.open(options, paths.snapshots);
  const maintenancePacer = new MaintenancePacer(options.clock, options.timers);
  // Open the store before the WAL, so that a disk too small for both gives an error, not a crash.
  const opened = await openStore({
    ...options,
    paths,
    eventLog,
    openStore: (backend) => openLocalStore(options, { paths, maintenancePacer }, backend),
  });
  let start: (attributes: MemberAttributes) => RaftMember;
  try {
    const incarnation = await applyRecoveryFlags(options, opened, { paths, rejoin });
    const mode = await chooseStartMode(options, opened, { paths, rejoin });
    const boot = await beginBootEpoch(options, { paths, rejoin }, mode);
    const knownPeers = await createWalIfMissing(options, opened, paths, mode);
    const place = { ...opened, paths, knownPeers, incarnation, inbox, eventLog, boot };
    start = await recover(options, { ...place, maintenancePacer });
  } catch (error) {
    await opened.local.close(true);
    throw error;
  }
  return start({ name: options.name, clientUrls: [...options.clientUrls] });
}

/**
 * Acts on --force-new-cluster and --join-incarnation, which both depend on what the peers say.
 * Returns the incarnation of the data, which peers.json remembers when the store is lost.
 */
async function applyRecoveryFlags(
  options: OpenMemberOptions,
  { local }: OpenedStore,
  { paths, rejoin }: Pick<BootState, "paths" | "rejoin">,
): Promise<string | undefined> {
  const { disk, discovery, settings, logger, joinIncarnation: wanted } = options;
  const { machine, backend } = local;
  const known = await readPeers(disk, paths);
  const own = machine.incarnation ?? known?.incarnation;
  if (discovery === undefined) return own;
  const knownMembers = [...machine.members(), ...(known?.members ?? [])];
  const asking = { ...options, discovery, knownMembers };
  if (options.forceNewCluster) {
    const { electionTimeoutMs } = settings;
    const revisionMax = () => reachableRevision(options, paths, local);
    const { clusterId } = known ?? {};
    await checkForce({ ...asking, electionTimeoutMs, clusterId, incarnation: own, revisionMax });
  }
  // A member that awaits replacement polls its peers again: they may have lost their quorum.
  const isWaiting = rejoin?.recovery === "replace" && known !== undefined;
  const isUnderway = rejoin !== undefined && own === undefined && !isWaiting;
  if (wanted === undefined || wanted === own || isUnderway) return own;
  const hasData = backend.applied.index > 0 || own !== undefined;
  const note = await planJoinIncarnation({ ...asking, wanted, own, hasData });
  await writeRejoin(disk, paths.root, note);
  logger.warn("moving this member's data aside to join another incarnation", {
    "old-incarnation": own,
    incarnation: wanted,
    path: `${paths.root}/member.quarantine-${note.label}`,
  });
  throw new Rejoining();
}

/** An upper bound on the revision after replaying the WAL: each entry adds at most one. */
async function reachableRevision(
  { disk, logger }: OpenMemberOptions,
  { wal }: DataDirectory,
  { store, backend }: LocalStore,
): Promise<number> {
  if (!(await walExists(disk, wal))) return store.currentRevision;
  const { applied } = backend;
  const log = await readRaftLog({ disk, walDirectory: wal, applied, catchUpEntries: 0, logger });
  return store.currentRevision + log.entries.length;
}

/** Decides whether to bootstrap or join; undefined for a member that already has a WAL. */
async function chooseStartMode(
  options: OpenMemberOptions,
  { local: { backend } }: OpenedStore,
  { paths, rejoin }: Pick<BootState, "paths" | "rejoin">,
): Promise<StartMode | undefined> {
  const { disk } = options;
  if (await walExists(disk, paths.wal)) return undefined;
  if (backend.applied.index > 0) {
    throw new LogLost(
      `the store in ${paths.store} is at index ${backend.applied.index}, but there is no WAL in ` +
        `${paths.wal}; check --wal-dir, or put back the WAL or a copy of the whole data directory`,
    );
  }
  const mode: StartMode =
    rejoin === undefined ? await options.startMode() : { kind: "join", ...rejoin };
  if (mode.kind === "bootstrap") return mode;
  if (options.forceNewCluster) {
    throw new DataDirectoryError(
      `--force-new-cluster needs data, and ${paths.root} is empty; use it on a member that has data`,
    );
  }
  // Write peers.json before the WAL, so that a member with a WAL can always find its peers.
  const { clusterId, id, members, origin } = mode;
  await writePeers(disk, paths, { clusterId, id, members, origin });
  return mode;
}

/** Creates the WAL of a member that has none. Returns the members known from outside the store. */
async function createWalIfMissing(
  options: OpenMemberOptions,
  { local: { backend }, loss }: OpenedStore,
  paths: DataDirectory,
  startMode: StartMode | undefined,
): Promise<readonly PeerMember[]> {
  if (startMode === undefined) {
    if (loss === undefined && backend.applied.index > 0) return [];
    return (await readPeers(options.disk, paths))?.members ?? [];
  }
  await createLog({
    ...options,
    walDirectory: paths.wal,
    startMode,
    walOptions: walOptions(options),
  });
  return startMode.kind === "join" ? startMode.members : [];
}

function walOptions({ clock, settings }: OpenMemberOptions): WalOptions {
  const { logSegmentBytes } = settings;
  return logSegmentBytes === undefined ? { clock } : { clock, segmentBytes: logSegmentBytes };
}

interface MemberPlace extends OpenedStore {
  readonly paths: DataDirectory;
  readonly eventLog: EventLog;
  readonly knownPeers: readonly PeerMember[];
  readonly incarnation: string | undefined;
  readonly inbox: SnapshotInbox;
  readonly maintenancePacer: MaintenancePacer;
  readonly boot: BootState;
}

/** The new epoch is durable before any peer is told of it. */
async function beginBootEpoch(
  options: OpenMemberOptions,
  { paths, rejoin: found }: Pick<BootState, "paths" | "rejoin">,
  mode: StartMode | undefined,
): Promise<BootState> {
  const { disk, clock, entropy, logger, acceptsRollback, forceNewCluster } = options;
  const at = bootEpochPaths(paths);
  const nonce = Math.max(1, entropy.bytes(4).readUInt32LE(0));
  const wallMs = clock.wallMs();
  const { bootEpoch: next, isDamaged } = await nextBootEpoch(disk, at.bootEpoch, { nonce, wallMs });
  if (isDamaged)
    logger.warn("cannot read the boot epoch file; starting a new epoch", { path: at.bootEpoch });
  const join = mode?.kind === "join" ? mode : undefined;
  const isForced = acceptsRollback || forceNewCluster || join?.recovery === "accept-loss";
  const epoch = isForced ? withNewBase(next, wallMs) : next;
  const stored = join?.recovery === "replace" ? withLoss(epoch, EMPTY_DATA_DIRECTORY) : epoch;
  let rejoin = found;
  if (rejoin === undefined && join?.replaces !== undefined) {
    rejoin = { ...rejoinNote(join, "empty"), stage: "joining" };
    await writeRejoin(disk, paths.root, rejoin);
  }
  await writeBootEpoch(disk, at.bootEpoch, stored);
  const watermarks = await readWatermarks(disk, at.watermarks);
  if (watermarks === undefined) {
    logger.warn("cannot read the peer watermark file; rebuilding it from peers", {
      path: at.watermarks,
    });
  }
  const witness = await openWitness(options);
  return { paths, stored, watermarks: watermarks ?? [], rejoin, witness };
}

/** Opens this member's rollback-detection file in a directory that other members may share. */
async function openWitness({
  disk,
  name,
  witnessDirectory,
  logger,
}: OpenMemberOptions): Promise<BootState["witness"]> {
  if (witnessDirectory === undefined) return undefined;
  await disk.makeDirectory(witnessDirectory, 0o700);
  await disk.syncDirectory(parentOf(witnessDirectory));
  const path = `${witnessDirectory}/${name}.witness`;
  const watermarks = await readWatermarks(disk, path);
  if (watermarks === undefined)
    logger.warn("cannot read the rollback witness file; recreating it", { path });
  return { path, watermarks: watermarks ?? [] };
}

/** An epoch above any that peers have seen, which makes them drop their older watermarks. */
function withNewBase({ epoch, nonce }: StoredBootEpoch, wallMs: number): StoredBootEpoch {
  const later = Math.max(epoch, Math.floor(wallMs / 1_000));
  return { epoch: later, nonce, base: later };
}

/** Replays the WAL into memory and builds the member. Returns the function that starts it. */
async function recover(
  options: OpenMemberOptions,
  place: MemberPlace,
): Promise<(attributes: MemberAttributes) => RaftMember> {
  const { paths, local, loss, knownPeers, inbox, eventLog, boot } = place;
  const { disk, logger, settings } = options;
  const base = loss?.base ?? local.backend.applied;
  const found = await readRaftLog({
    disk,
    walDirectory: paths.wal,
    applied: base,
    catchUpEntries: settings.snapshotCatchUpEntries,
    logger,
  });
  const isLogEmpty = found.entries.length === 0;
  const isAbandoned = boot.stored.lost !== undefined && isLogEmpty;
  const confState = loss?.base?.confState ?? confStateOf(local, isAbandoned ? knownPeers : []);
  const wal = await found.resume(walOptions(options));
  const log = options.forceNewCluster
    ? await forceNewCluster({ found, local, confState, wal, logger })
    : found;
  if (options.forceNewCluster) await markForced(disk, paths);
  const applied = base.index;
  const { nodeId: id, clusterId } = found.metadata;
  const { serverVersion, clock, timers, entropy, digests } = options;
  const { core, start } = assembleMember(
    { id, clusterId, serverVersion, settings, disk, clock, timers, entropy, digests, logger },
    {
      paths,
      local,
      maintenancePacer: place.maintenancePacer,
      storeLoss: loss?.base === undefined ? undefined : loss.cause,
      wal,
      log: { ...log, confState, applied },
      snapshotIndex: found.snapshot?.index ?? 0,
      inbox,
      eventLog,
      boot,
      knownPeers,
      incarnation: place.incarnation,
      origin: log.entries[0]?.index === 1 ? "empty" : (await readPeers(disk, paths))?.origin,
    },
    { ...options, openStore: (backend) => openLocalStore(options, place, backend) },
  );
  logger.info("recovered", {
    "local-member-id": formatId(id),
    "cluster-id": formatId(clusterId),
    "store-index": applied,
    "commit-index": log.hardState.commit,
    "log-index": core.storage.lastIndex(),
  });
  return start;
}

async function openLocalStore(
  options: OpenMemberOptions,
  { paths, maintenancePacer }: Pick<RecoveredMember, "paths" | "maintenancePacer">,
  backend: Backend,
): Promise<LocalStore> {
  await compressImported(backend, options.logger);
  migrateAuthMode(backend);
  const onRewritten = (): Promise<void> => recordFormat(options.disk, paths, backend.compression);
  await onRewritten();
  if (backend.compression === "active") options.logger.info("value compression is on");
  else if (backend.compression === "inactive") {
    options.logger.info("value compression is off; old values stay compressed until a defrag");
  }
  const directory = paths.store;
  return LocalStore.open(backend, { ...options, maintenancePacer, directory, onRewritten });
}

/**
 * The initial Raft configuration; empty if the WAL will replay the membership from the start. A
 * member that lost its store and WAL uses `others`, the peers that it asks to replace it.
 */
function confStateOf({ machine, backend }: LocalStore, others: readonly PeerMember[]): ConfState {
  const stored = machine.confState();
  if (stored !== undefined) return stored;
  // Stores from before clustering was supported have no ConfState: derive it from the members.
  const members = backend.applied.index === 0 ? others : machine.members();
  const ids = (isLearner: boolean) =>
    members.filter((member) => member.isLearner === isLearner).map(({ id }) => id);
  return { ...emptyConfState(), voters: ids(false), learners: ids(true) };
}
