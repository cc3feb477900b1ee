/**
 * Makes a member from its data directory: a new one is founded or joins, an old one is brought back
 * to where its store stands; what its log holds beyond that comes by the consensus's ordinary way.
 */
import type { Backend } from "../../backend/index.ts";
import { EventLog } from "../../integrity/index.ts";
import { GRPC_OVERHEAD_BYTES } from "../../base/index.ts";
import {
  type DataDirectory,
  finishInstall,
  formatId,
  bootEpochPaths,
  nextBootEpoch,
  openDataDirectory,
  parentOf,
  readPeers,
  readWatermarks,
  type Rejoin,
  resumeRejoin,
  SnapshotInbox,
  type StoredBootEpoch,
  writeBootEpoch,
  writePeers,
} from "../../datadir/index.ts";
import type {
  Clock,
  Digests,
  Disk,
  Entropy,
  Logger,
  PeerHandler,
  PeerMember,
  PeerNetwork,
  Timers,
} from "../../io/index.ts";
import { RangeReader, type Wal, type WalOptions, walExists } from "../../wal/index.ts";
import { type ConfState, emptyConfState } from "../../wire/index.ts";
import type { StartMode } from "./start-mode.ts";
import { abandonLog, checkLost, isLogLost, LogLost, knownLoss } from "./abandon-log.ts";
import { beginLog } from "./create-log.ts";
import { forceNewCluster } from "./force-new-cluster.ts";
import { introduce } from "./publish.ts";
import type { Beginnings } from "../repair/rollback-recovery.ts";
import { LocalStore } from "../state/local-store.ts";
import { type OpenedStore, openStore } from "./open-store.ts";
import { readRaftLog, StoreBehindLog } from "./log-recovery.ts";
import { RaftMember } from "../raft-member.ts";
import { RaftStorage, type StoredLog } from "../log/raft-storage.ts";
import type { MemberSettings } from "../settings.ts";
import { Snapshots, type SnapshotsOptions } from "../snapshot/snapshots.ts";

export interface OpenMemberOptions {
  readonly dataDirectory: string;
  readonly walDirectory: string | undefined;
  readonly name: string;
  readonly clientUrls: readonly string[];
  /** Asked when there is no log yet, and only then. */
  readonly beginning: () => Promise<StartMode>;
  readonly clusterToken: string;
  /** The log is made to say that this member is alone, with all that was committed. */
  readonly forceNewCluster: boolean;
  /** "3.7.1": what peers are told, and what the cluster's version is decided from. */
  readonly serverVersion: string;
  readonly progressIntervalMs: number;
  readonly settings: MemberSettings;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly entropy: Entropy;
  readonly digests: Digests;
  readonly logger: Logger;
  /** Opens the store in a directory: the host's choice of engine. */
  readonly openBackend: SnapshotsOptions["openBackend"];
  /** See `finishInstall`. */
  readonly openReadOnly?: (directory: string) => Promise<Backend>;
  readonly openNetwork: (handler: PeerHandler) => PeerNetwork;
  /** A directory on another volume, where this member's life is kept as well. */
  readonly witnessDirectory: string | undefined;
  /** Whatever was lost when the disk went back in time: it goes on with what is there. */
  readonly acceptsRollback: boolean;
  readonly onFatal: (error: Error) => void;
  readonly onReplaced: () => void;
  readonly onRemoved: () => void;
}

/** Settles when the member runs: peers are heard, and the consensus has begun. */
export async function openMember(options: OpenMemberOptions): Promise<RaftMember> {
  const { disk } = options;
  const rejoin = await resumeRejoin(disk, options.dataDirectory, options.walDirectory);
  const paths = await openDataDirectory(disk, options.dataDirectory, options.walDirectory);
  const eventLog = await EventLog.open({ ...options, path: paths.eventLog });
  const place = { paths, rejoin, eventLog };
  try {
    return await open(options, place);
  } catch (error) {
    // The process ended while the segments were set aside: those that are left lead nowhere.
    const isRest = error instanceof StoreBehindLog && (await knownLoss(disk, paths)) !== undefined;
    // Who is forced to go on alone has nobody who would take it back, and who is to go on with what
    // it has must not set that aside.
    const isForced = options.forceNewCluster || options.acceptsRollback;
    if (!(isRest || isLogLost(error)) || isForced) throw error;
    await abandonLog({ ...options, ...place, walOptions: walOptions(options) }, error);
    return open(options, place);
  }
}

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
  await finishInstall({ ...options, disk, paths });
  const inbox = await SnapshotInbox.open(options, paths.snapshots);
  const link: Link = {};
  // Before the log: a disk that is too small for both is told by the store, and not by a signal.
  const opened = await openStore({
    ...options,
    paths,
    eventLog,
    openStore: (backend) => openLocalStore(options, paths, link, backend),
  });
  let member: RaftMember;
  try {
    const beginnings = await beginBootEpoch(options, { paths, rejoin });
    const knownPeers = await begin(options, opened, beginnings);
    const place = { ...opened, paths, link, knownPeers, inbox, eventLog, beginnings };
    member = await recover(options, place);
  } catch (error) {
    await opened.local.close(true);
    throw error;
  }
  member.start();
  member.introduced = introduce(options, member);
  return member;
}

/** Makes the log of a member that has none; the members that a joiner was told of. */
async function begin(
  options: OpenMemberOptions,
  { local: { backend }, loss }: OpenedStore,
  { paths, rejoin }: Beginnings,
): Promise<readonly PeerMember[]> {
  const { disk } = options;
  if (await walExists(disk, paths.wal)) {
    // Of a store that is empty, since it or the log was lost, nothing can be learnt.
    if (loss === undefined && backend.applied.index > 0) return [];
    return (await readPeers(disk, paths))?.members ?? [];
  }
  if (backend.applied.index > 0) {
    throw new LogLost(
      `the store in ${paths.store} stands at index ${backend.applied.index}, but there is no log ` +
        `in ${paths.wal}; put the log back (is --wal-dir right?), or a copy of the whole data ` +
        "directory",
    );
  }
  const beginning: StartMode =
    rejoin === undefined ? await options.beginning() : { kind: "join", ...rejoin };
  if (beginning.kind === "join") {
    // Before the log: whoever finds one and no store finds the others too, also on an old copy.
    const { clusterId, id, members } = beginning;
    await writePeers(disk, paths, { clusterId, id, members });
  }
  await beginLog({
    ...options,
    walDirectory: paths.wal,
    beginning,
    walOptions: walOptions(options),
  });
  return beginning.kind === "join" ? beginning.members : [];
}

function walOptions({ clock, settings }: OpenMemberOptions): WalOptions {
  const { logSegmentBytes } = settings;
  return logSegmentBytes === undefined ? { clock } : { clock, segmentBytes: logSegmentBytes };
}

interface MemberPlace extends OpenedStore {
  readonly paths: DataDirectory;
  readonly link: Link;
  readonly eventLog: EventLog;
  readonly knownPeers: readonly PeerMember[];
  readonly inbox: SnapshotInbox;
  readonly beginnings: Beginnings;
}

/** Durable before a word of it is said. */
async function beginBootEpoch(
  options: OpenMemberOptions,
  { paths, rejoin }: Pick<Beginnings, "paths" | "rejoin">,
): Promise<Beginnings> {
  const { disk, clock, entropy, logger, acceptsRollback, forceNewCluster } = options;
  const at = bootEpochPaths(paths);
  const nonce = Math.max(1, entropy.bytes(4).readUInt32LE(0));
  const wallMs = clock.wallMs();
  const { life: next, isDamaged } = await nextBootEpoch(disk, at.life, { nonce, wallMs });
  if (isDamaged) logger.warn("the number of this start is lost", { path: at.life });
  const isForced = acceptsRollback || forceNewCluster;
  const stored = isForced ? renewed(next, wallMs) : next;
  await writeBootEpoch(disk, at.life, stored);
  const floors = await readWatermarks(disk, at.floors);
  if (floors === undefined) {
    logger.warn("what the others promised cannot be read; it is learnt anew", { path: at.floors });
  }
  const witness = await openWitness(options);
  return { paths, stored, floors: floors ?? [], rejoin, witness };
}

/** Members on one host may share the directory. */
async function openWitness({
  disk,
  name,
  witnessDirectory,
  logger,
}: OpenMemberOptions): Promise<Beginnings["witness"]> {
  if (witnessDirectory === undefined) return undefined;
  await disk.makeDirectory(witnessDirectory, 0o700);
  await disk.syncDirectory(parentOf(witnessDirectory));
  const path = `${witnessDirectory}/${name}.witness`;
  const floors = await readWatermarks(disk, path);
  if (floors === undefined) logger.warn("the witness cannot be read; it begins anew", { path });
  return { path, floors: floors ?? [] };
}

/** Later than any life that others can know of, which forget what was promised before. */
function renewed({ epoch, nonce }: StoredBootEpoch, wallMs: number): StoredBootEpoch {
  const later = Math.max(epoch, Math.floor(wallMs / 1_000));
  return { epoch: later, nonce, base: later };
}

/** What is made before the member, and tells it what happens: set once the member is there. */
interface Link {
  member?: RaftMember;
}

async function recover(options: OpenMemberOptions, place: MemberPlace): Promise<RaftMember> {
  const { paths, local, loss, link, knownPeers, eventLog, beginnings } = place;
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
  const isAbandoned = beginnings.stored.lost !== undefined && isLogEmpty;
  const confState = loss?.base?.confState ?? confStateOf(local, isAbandoned ? knownPeers : []);
  const wal = await found.resume(walOptions(options));
  const log = options.forceNewCluster
    ? await forceNewCluster({ found, local, confState, wal, logger })
    : found;
  const applied = base.index;
  const storage = newStorage(options, link, wal, { ...log, confState, applied });
  const { hardState } = log;
  logger.info("recovered", {
    "local-member-id": formatId(found.metadata.nodeId),
    "cluster-id": formatId(found.metadata.clusterId),
    "store-index": applied,
    "commit-index": hardState.commit,
    "log-index": storage.lastIndex(),
  });
  link.member = new RaftMember({
    ...options,
    id: found.metadata.nodeId,
    clusterId: found.metadata.clusterId,
    local,
    eventLog,
    directory: parentOf(paths.store),
    diskPaths: [paths.wal, paths.store],
    storeLoss: loss?.base === undefined ? undefined : loss.cause,
    wal,
    storage,
    hardState,
    confState,
    snapshotIndex: found.snapshot?.index ?? 0,
    fragmentBytesMax: settings.requestBytesMax + GRPC_OVERHEAD_BYTES,
    knownPeers,
    beginnings,
    makeSnapshots: (member) => {
      const openStore = (backend: Backend) => openLocalStore(options, paths, link, backend);
      return new Snapshots({ ...options, ...place, member, wal, storage, openStore });
    },
    keepPeers: (members) =>
      writePeers(disk, paths, {
        clusterId: found.metadata.clusterId,
        id: found.metadata.nodeId,
        members,
      }),
  });
  return link.member;
}

function openLocalStore(
  options: OpenMemberOptions,
  paths: DataDirectory,
  link: Link,
  backend: Backend,
): Promise<LocalStore> {
  return LocalStore.open(backend, {
    ...options,
    directory: paths.store,
    onDurable: (point) => link.member?.storeDurable(point),
    onFatal: (error) => link.member?.fail(error),
  });
}

function newStorage(
  { disk, logger, settings }: OpenMemberOptions,
  link: Link,
  wal: Wal,
  log: StoredLog,
): RaftStorage {
  const reader = new RangeReader(disk, wal);
  const { logCacheBytes, logMemoryBytes } = settings;
  return new RaftStorage({
    log,
    ...(logCacheBytes === undefined ? {} : { cacheBytesMax: logCacheBytes }),
    ...(logMemoryBytes === undefined ? {} : { memoryBytesMax: logMemoryBytes }),
    load: (lo, hi, bytesMax, termOf) => reader.read(lo, hi, bytesMax, termOf),
    snapshotMetadata: () => link.member?.snapshotMetadata(),
    onLoaded: () => link.member?.driver.entriesLoaded(),
    onLoadFailed: (error) =>
      logger.error("an old part of the log cannot be read; who needs it gets a snapshot", {
        error: error.message,
      }),
  });
}

/**
 * Where the log will tell of the members from the beginning there are none yet. `others` are those
 * whom one asks to take it back that has lost store and log: it takes part in nothing.
 */
function confStateOf({ machine, backend }: LocalStore, others: readonly PeerMember[]): ConfState {
  const stored = machine.confState();
  if (stored !== undefined) return stored;
  // Stores of single members from before there were clusters lack the row.
  const members = backend.applied.index === 0 ? others : machine.members();
  const ids = (isLearner: boolean) =>
    members.filter((member) => member.isLearner === isLearner).map(({ id }) => id);
  return { ...emptyConfState(), voters: ids(false), learners: ids(true) };
}
