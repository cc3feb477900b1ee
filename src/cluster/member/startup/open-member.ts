/**
 * Opens a member from its data directory. A new member bootstraps a cluster or joins one; an
 * existing one resumes at its store's applied index, and Raft replays the rest of its WAL.
 */
import { assert, parentOf } from "#base";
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
  readCurrentAt,
  readHoldings,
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
import { type Permit, permitToBegin, permitWithoutData } from "#lineage";
import type { PeerMember } from "#peer-api";
import { MaintenancePacer } from "#scheduler";
import { type WalOptions, walExists } from "#wal";
import { type ConfState, emptyConfState, type MemberAttributes } from "#wire";
import type { JoinMode, StartMode } from "../core/cluster/start-mode.ts";
import { abandonLog, checkLost, isLogLost, LogLost, knownLoss } from "./abandon-log.ts";
import { createLog } from "./create-log.ts";
import { forceNewCluster } from "./force-new-cluster.ts";
import { compressImported } from "../core/store/compress-imported.ts";
import { LocalStore } from "../core/store/local-store.ts";
import { type OpenedStore, openStore } from "./open-store.ts";
import { readRaftLog, StoreBehindLog } from "./log-recovery.ts";
import { assembleMember, type RaftMember } from "../raft-member.ts";
import type { BootState } from "../core/repair/rollback-recovery.ts";
import type { MemberEnvironment, MemberOwner, RecoveredMember } from "../core/inputs.ts";
import { discover, peerUrlsOf, rejoinNote } from "../core/cluster/discovery.ts";
import { checkForce, type ForceCheckOptions } from "./force-check.ts";
import { planJoinIncarnation } from "./join-incarnation.ts";
import { decideStart } from "./start-decision.ts";

export interface OpenMemberOptions
  extends Omit<MemberEnvironment, "id" | "clusterId">,
    Omit<MemberOwner, "openStore"> {
  readonly dataDirectory: string;
  readonly walDirectory: string | undefined;
  readonly clientUrls: readonly string[];
  /** Called only if there is no WAL yet. Undefined calls off the start. */
  readonly startMode: () => Promise<StartMode | undefined>;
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

/** A start's options, with the data directory that it has opened. */
interface Opening extends OpenMemberOptions {
  readonly paths: DataDirectory;
  readonly rejoin: Rejoin | undefined;
  readonly eventLog: EventLog;
  readonly walOptions: WalOptions;
}

/** An `Opening` whose store is open too. */
interface Recovery extends Opening, OpenedStore, Pick<MemberOwner, "openStore"> {
  /** Set once --force-new-cluster has passed its checks. */
  readonly force?: Permit | undefined;
  readonly inbox: SnapshotInbox;
  readonly maintenancePacer: MaintenancePacer;
}

/** A rejoin is now recorded on disk, so the next round moves the data aside. */
const REJOIN = "rejoin";

/**
 * Settles when the member runs: it accepts peer messages, and Raft has started. Resolves to
 * undefined if `startMode` called off the start.
 */
export async function openMember(options: OpenMemberOptions): Promise<RaftMember | undefined> {
  for (;;) {
    const opening = await openDirectory(options);
    const outcome = await open(opening).catch((error: unknown) => openWithoutLog(opening, error));
    if (typeof outcome === "object") return outcome;
    await opening.eventLog.close();
    if (outcome !== REJOIN) return undefined;
  }
}

async function openDirectory(options: OpenMemberOptions): Promise<Opening> {
  const { disk, clock, dataDirectory, walDirectory, keptMinorVersion } = options;
  const rejoin = await resumeRejoin(disk, dataDirectory, walDirectory);
  const paths = await openDataDirectory(disk, dataDirectory, walDirectory);
  if (rejoin !== undefined && keptMinorVersion !== undefined) {
    await writeCompat(disk, paths.root, keptMinorVersion);
  }
  const isForced = await isForceDue(options, paths);
  const eventLog = await EventLog.open({ ...options, path: paths.eventLog });
  const { logSegmentBytes: segmentBytes } = options.settings;
  const walOptions = segmentBytes === undefined ? { clock } : { clock, segmentBytes };
  return { ...options, forceNewCluster: isForced, paths, rejoin, eventLog, walOptions };
}

/** If `error` is the loss of the WAL, opens a member that asks to be replaced. Else throws it. */
async function openWithoutLog(opening: Opening, error: unknown): ReturnType<typeof open> {
  // An earlier start crashed while moving a bad WAL aside; the remaining segments are useless.
  const isLeftover =
    error instanceof StoreBehindLog && (await knownLoss(opening.disk, opening.paths)) !== undefined;
  // A member that is forced to run alone has no cluster to rejoin, and one that accepts a
  // rollback must keep the data that it has.
  const isForced = opening.forceNewCluster || opening.acceptsRollback;
  if (!(isLeftover || isLogLost(error)) || isForced) throw error;
  await abandonLog(opening, error);
  return open(opening);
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

async function open(opening: Opening): Promise<RaftMember | typeof REJOIN | undefined> {
  const { disk, paths, name, clientUrls } = opening;
  await checkLost(disk, paths);
  // Before the first compressed record, or an earlier release would take the store for corrupt.
  if (opening.settings.compressesValues === true) await recordFormat(disk, paths, "active");
  await finishInstall(opening);
  const inbox = await SnapshotInbox.open(opening, paths.snapshots);
  const maintenancePacer = new MaintenancePacer(opening.clock, opening.timers);
  const openLocal = (backend: Backend) => openLocalStore(opening, maintenancePacer, backend);
  const parts = { ...opening, inbox, maintenancePacer, openStore: openLocal };
  // Open the store before the WAL, so that a disk too small for both gives an error, not a crash.
  const opened = await openStore(parts);
  let start: Start | typeof REJOIN | undefined;
  try {
    start = await prepare({ ...parts, ...opened });
  } finally {
    if (typeof start !== "function") await opened.local.close(true);
  }
  return typeof start === "function" ? start({ name, clientUrls: [...clientUrls] }) : start;
}

type Start = (attributes: MemberAttributes) => RaftMember;

/** Gathers the facts for `decideStart`, and carries out its decision. */
async function prepare(recovery: Recovery): Promise<Start | typeof REJOIN | undefined> {
  const { disk, paths, rejoin, discovery, logger, local, loss } = recovery;
  const appliedIndex = local.backend.applied.index;
  const known = await readPeers(disk, paths);
  const own = local.machine.incarnation ?? known?.incarnation;
  const knownMembers = [...local.machine.members(), ...(known?.members ?? [])];
  const force = await forcePermit(recovery, {
    clusterId: known?.clusterId,
    incarnation: own,
    knownMembers,
  });
  const hasWal = await walExists(disk, paths.wal);
  const facts = { hasWal, appliedIndex, own, rejoin, hasPeersFile: known !== undefined };
  const decision = decideStart({ ...facts, wanted: discovery && recovery.joinIncarnation });
  switch (decision.kind) {
    case "change-incarnation": {
      assert(
        discovery !== undefined,
        "only a member that can ask its peers changes its incarnation",
      );
      const self = { name: recovery.name, own, lineage: local.machine.lineage.current };
      const { note, permit } = planJoinIncarnation(
        { ...self, ...decision, peerUrls: discovery.peerUrls, wallMs: recovery.clock.wallMs() },
        await discover(discovery, peerUrlsOf(knownMembers)),
      );
      await writeRejoin(disk, paths.root, note, permit);
      logger.warn("moving this member's data aside to join another incarnation", {
        "old-incarnation": own,
        incarnation: decision.wanted,
        path: `${paths.root}/member.quarantine-${note.label}`,
      });
      return REJOIN;
    }
    case "log-lost":
      throw new LogLost(
        `the store in ${paths.store} is at index ${appliedIndex}, but there is no WAL in ` +
          `${paths.wal}; check --wal-dir, or put back the WAL or a copy of the whole data directory`,
      );
    case "resume": {
      const boot = await beginBootEpoch(recovery, undefined);
      const isListed = local.machine.members().some(({ id }) => id === known?.id);
      const knownPeers = loss === undefined && isListed ? [] : (known?.members ?? []);
      return recover({ ...recovery, force }, { boot, knownPeers, incarnation: own });
    }
    case "create": {
      const mode: StartMode | undefined =
        rejoin === undefined ? await recovery.startMode() : { kind: "join", ...rejoin };
      return mode && create({ ...recovery, force }, mode, own);
    }
  }
}

/** Undefined without --force-new-cluster. Throws DataDirectoryError if that is refused. */
async function forcePermit(
  recovery: Recovery,
  cluster: Pick<ForceCheckOptions, "clusterId" | "incarnation" | "knownMembers">,
): Promise<Permit | undefined> {
  if (!recovery.forceNewCluster) return undefined;
  const { disk, paths, local, discovery, settings } = recovery;
  const { logged: own } = await readHoldings(
    disk,
    paths.wal,
    local.backend,
    local.store.currentRevision,
  );
  if (discovery === undefined) return permitToBegin(own, []);
  const { electionTimeoutMs } = settings;
  return checkForce({ ...recovery, ...cluster, discovery, electionTimeoutMs, own });
}

/** Creates the WAL of a member that bootstraps a cluster or joins one. */
async function create(
  recovery: Recovery,
  startMode: StartMode,
  incarnation: string | undefined,
): Promise<Start> {
  const { disk, paths } = recovery;
  const join = startMode.kind === "join" ? startMode : undefined;
  if (join !== undefined) {
    if (recovery.forceNewCluster) {
      throw new DataDirectoryError(
        `--force-new-cluster needs data, and ${paths.root} is empty; use it on a member that has data`,
      );
    }
    // Write peers.json before the WAL, so that a member with a WAL can always find its peers.
    const { clusterId, id, members, origin } = join;
    await writePeers(disk, paths, { clusterId, id, members, origin });
  }
  const boot = await beginBootEpoch(recovery, join);
  const known = await createLog({ ...recovery, walDirectory: paths.wal, startMode });
  // The checks for a clone need the file, so no member may run without it.
  if (join === undefined) await writePeers(disk, paths, { ...known, origin: "empty" });
  return recover(recovery, { boot, knownPeers: join?.members ?? [], incarnation });
}

/** The new epoch is durable before any peer is told of it. */
async function beginBootEpoch(opening: Opening, join: JoinMode | undefined): Promise<BootState> {
  const { disk, paths, clock, entropy, logger, acceptsRollback, forceNewCluster } = opening;
  const at = bootEpochPaths(paths);
  const nonce = Math.max(1, entropy.bytes(4).readUInt32LE(0));
  const wallMs = clock.wallMs();
  const { bootEpoch: next, isDamaged } = await nextBootEpoch(disk, at.bootEpoch, { nonce, wallMs });
  if (isDamaged)
    logger.warn("cannot read the boot epoch file; starting a new epoch", { path: at.bootEpoch });
  const isForced = acceptsRollback || forceNewCluster || join?.recovery === "accept-loss";
  const epoch = isForced ? withNewBase(next, wallMs) : next;
  const stored = join?.recovery === "replace" ? withLoss(epoch, EMPTY_DATA_DIRECTORY) : epoch;
  let { rejoin } = opening;
  if (rejoin === undefined && join?.replaces !== undefined) {
    rejoin = { ...rejoinNote(join, "empty"), stage: "joining" };
    await writeRejoin(disk, paths.root, rejoin, permitWithoutData());
  }
  await writeBootEpoch(disk, at.bootEpoch, stored);
  const watermarks = await readWatermarks(disk, at.watermarks);
  if (watermarks === undefined) {
    logger.warn("cannot read the peer watermark file; rebuilding it from peers", {
      path: at.watermarks,
    });
  }
  const witness = await openWitness(opening);
  // A flag that was left in place gives up nothing that the member has not reported since.
  const isLeftOver = next.base > 0 && next.base === next.epoch - 1 && next.lost === undefined;
  const acceptsLoss = acceptsRollback && !isLeftOver;
  return { paths, stored, watermarks: watermarks ?? [], rejoin, witness, acceptsLoss };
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
  recovery: Recovery,
  { boot, knownPeers, incarnation }: Pick<RecoveredMember, "boot" | "incarnation" | "knownPeers">,
): Promise<Start> {
  const { disk, logger, settings, paths, local, loss, inbox, eventLog } = recovery;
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
  const { nodeId: id, clusterId } = found.metadata;
  const known = await readPeers(disk, paths);
  const origin = found.entries[0]?.index === 1 ? "empty" : known?.origin;
  const members = local.machine.members();
  // The data was restored, recovered or imported.
  if (known === undefined && members.length > 0 && !recovery.forceNewCluster) {
    await writePeers(disk, paths, { clusterId, id, members, incarnation, origin });
  }
  const wal = await found.resume(recovery.walOptions);
  const log = recovery.force
    ? await forceNewCluster({ permit: recovery.force, found, local, confState, wal, logger })
    : found;
  if (recovery.forceNewCluster) await markForced(disk, paths);
  const applied = base.index;
  const { serverVersion, clock, timers, entropy, digests, maintenancePacer } = recovery;
  const { core, start } = assembleMember(
    { id, clusterId, serverVersion, settings, disk, clock, timers, entropy, digests, logger },
    {
      paths,
      local,
      maintenancePacer,
      storeLoss: loss?.base === undefined ? undefined : loss.cause,
      wal,
      log: { ...log, confState, applied },
      snapshotIndex: found.snapshot?.index ?? 0,
      inbox,
      eventLog,
      boot,
      knownPeers,
      incarnation,
      origin,
      currentAtMs: await readCurrentAt(disk, paths),
    },
    recovery,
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
  options: Opening,
  maintenancePacer: MaintenancePacer,
  backend: Backend,
): Promise<LocalStore> {
  const { paths } = options;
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
