/**
 * Turns a surviving member into a single-member cluster with all of its data.
 *
 * Each step is durable before the next begins. `<data>` is the data directory.
 *
 *   1. Build the new member in `<data>/disaster.draft/`: copy the store, apply the rest of the WAL,
 *      remove the other members, bump the revision and create a new WAL. The member's own files are
 *      only read. A draft left by a killed process is discarded and rebuilt.
 *   2. Move the old data into `<data>/before-disaster-<time>/`, and the new data into its place
 *      (datadir/move-aside.ts).
 *
 * The previous data is kept, and is a valid data directory.
 */
import { lstatSync, statSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { closing } from "#base";
import { recordAfterDisaster } from "#fleet";
import { CLUSTER_INCARNATION, confStateOf, writeMembership } from "#apply";
import {
  CLUSTER_ANCESTRY,
  type Backend,
  META_DIGEST,
  openLmdbBackend,
  openStoreReadOnly,
} from "#backend";
import {
  bumpRevision,
  type DataDirectory,
  deriveClusterId,
  deriveMemberId,
  finishInstall,
  formatId,
  moveMemberAside,
  openDataDirectory,
  pathsOf,
  type RecoveryMove,
  type RecoveryPaths,
  recoveryPaths,
  Replay,
  readRequired,
  recordFormat,
  ancestorsIn,
  writeAncestors,
  writeWhole,
} from "#datadir";
import {
  giveOwner,
  hostDisk,
  isMountPoint,
  systemClock,
  systemDigests,
  systemEntropy,
} from "#host";
import {
  isWithout,
  type Lineage,
  type Permit,
  permitByConsent,
  withDecision,
  writeLineage,
} from "#lineage";
import { CHECKPOINT_KEY } from "#mvcc";
import type { Disk } from "#io";
import { type DisasterPlan, type HostFacts, memberUrlsOf } from "#recovery";
import { createWal, readWal, SEGMENT_BYTES } from "#wal";
import { encodeStateDigest, RECORDS } from "#wire";
import { copyStore } from "./copy-store.ts";
import { putMark } from "./mark.ts";
import { recoveredText } from "./report.ts";
import { pause, type SurvivorPaths, readSurvivor, type Survivor } from "./survivor.ts";
import { type IntactSurvivor, isIntact } from "./verdict.ts";

/**
 * A recovery adds this to the revision, as etcd's documentation advises, so that clients never see
 * the revision go backward. No member lags by this many writes, and revisions stay below 2^53 for
 * nine million recoveries.
 */
export const REVISION_BUMP = 1_000_000_000;

/** Space needed besides the store's copy: one WAL segment, plus growth from replaying the WAL. */
export const RESERVE_BYTES = SEGMENT_BYTES + 64_000_000;

export interface RecoverOptions {
  readonly disk: Disk;
  /**
   * Permission to replace the survivor's data. The caller gets it by calling `permitToBegin` for a
   * state that has all writes in the survivor's log.
   */
  readonly permit: Permit;
  /** The highest revision on other hosts and in backups. The new cluster starts above it. */
  readonly revisionSeen?: number;
  readonly replaces?: DisasterPlan["replaces"];
  /**
   * Whether the data is a copy of a cluster that runs elsewhere, which the new cluster must not
   * replace. Undefined in an offline recovery; an agent then determines this at its next start.
   */
  readonly isCopy?: boolean;
  /** In a fleet: the zones of the hosts that respond, the recovered one first. */
  readonly zones?: readonly string[];
  /** In a restore, the survivor is only the source of the data. It replaces that of this host. */
  readonly onto?: SurvivorPaths & {
    readonly logged: Lineage | undefined;
    readonly facts: HostFacts;
    /** The fleet record in this host's store. */
    readonly fleet: string | undefined;
  };
  /** Called with a progress message as each step begins. */
  readonly onStep: (text: string) => void;
}

/**
 * Recovers `survivor` after the operator has agreed to discard the writes in `shown`. Returns the
 * recovered member and a summary to print.
 */
export async function recoverByConsent(
  survivor: IntactSurvivor,
  { shown, ...options }: Omit<RecoverOptions, "disk" | "permit"> & Pick<DisasterPlan, "shown">,
): Promise<{ recovered: IntactSurvivor; text: string }> {
  const { logged } = survivor.storedWrites;
  await recover(survivor, { ...options, disk: hostDisk, permit: permitByConsent(logged, shown) });
  const recovered = await readRecovered(survivor);
  const isForked = shown.some((other) => isWithout(other, logged));
  return { recovered, text: recoveredText(recovered, isForked) };
}

/** Whether the survivor has been recovered, and has not been started since. */
export function isRecovered(survivor: Survivor): survivor is IntactSurvivor {
  if (!isIntact(survivor) || survivor.store.mark === undefined) return false;
  return survivor.log.lastIndex === survivor.store.applied.index;
}

export async function readRecovered(place: SurvivorPaths): Promise<IntactSurvivor> {
  const survivor = await readSurvivor(place);
  if (isRecovered(survivor) && survivor.members.length > 0) return survivor;
  throw new Error(
    `the recovered data in ${survivor.directory} failed verification ` +
      `(${survivor.faults.join("; ")}): the disk may be failing. The previous ` +
      "data is kept in before-disaster-*",
  );
}

/**
 * Performs the recovery. The caller must have held the directory lock ever since it inspected
 * `survivor`.
 */
export async function recover(survivor: IntactSurvivor, options: RecoverOptions): Promise<void> {
  const { disk, onStep } = options;
  const target = options.onto ?? { ...survivor, logged: survivor.storedWrites.logged };
  const { directory, walDirectory } = target;
  const place = { disk, paths: pathsOf(directory, walDirectory) };
  const label = new Date(systemClock.wallMs()).toISOString().replace(/[-:]|\.\d+/g, "");
  const move: RecoveryMove = { kind: "recovery", label, wal: planWal(target) };
  const plan = recoveryPaths(place, move);
  await discardDraft(disk, plan);
  try {
    await makeDraft(survivor, { ...options, plan });
  } catch (error) {
    await discardDraft(disk, plan);
    throw error;
  }
  for (const made of [plan.draft, plan.wal?.draft]) {
    if (made !== undefined) giveOwner(pathsOf(survivor.directory).member, made);
  }
  onStep("installing the recovered data");
  await moveMemberAside(place, move, options.permit, target.logged);
}

/**
 * If the WAL directory is inside `<data>/member`, and therefore moves with it, returns its relative
 * path. Otherwise returns undefined.
 */
function innerPath({ directory, walDirectory }: SurvivorPaths): string | undefined {
  const path =
    walDirectory === undefined ? ".." : relative(pathsOf(directory).member, walDirectory);
  return path.startsWith("..") ? undefined : path;
}

async function discardDraft(disk: Disk, plan: RecoveryPaths): Promise<void> {
  for (const path of [plan.draft, plan.wal?.draft, plan.wal && `${plan.wal.draft}.tmp`]) {
    if (path !== undefined && (await disk.exists(path))) await disk.remove(path);
  }
}

/**
 * Chooses where to keep the old files of a separate WAL directory. If that directory is a mount
 * point or symbolic link, they stay inside it, because a rename cannot cross file systems. They
 * also do if its parent belongs to another user.
 */
function planWal(place: SurvivorPaths): RecoveryMove["wal"] {
  if (place.walDirectory === undefined || innerPath(place) !== undefined) return undefined;
  const path = resolve(place.walDirectory);
  const ownsParent = [0, statSync(dirname(path)).uid].includes(process.geteuid?.() ?? 0);
  return ownsParent && !isMountPoint(path) && !lstatSync(path).isSymbolicLink()
    ? "beside"
    : "inside";
}

interface DraftOptions extends RecoverOptions {
  readonly plan: RecoveryPaths;
}

async function makeDraft(survivor: IntactSurvivor, options: DraftOptions): Promise<void> {
  const { disk, plan, onStep } = options;
  const { draft } = plan;
  const target = options.onto ?? survivor;
  const inner = innerPath(target);
  const innerLog = inner === undefined ? undefined : `${pathsOf(draft).member}/${inner}`;
  const paths = await openDataDirectory(disk, draft, plan.wal?.draft ?? innerLog);
  const own = pathsOf(survivor.directory, survivor.walDirectory);
  await copyStores(disk, own, paths, onStep);
  for (const kept of ["compat", "revocations"] as const) {
    const bytes = await readRequired(disk, pathsOf(target.directory)[kept]);
    if (bytes !== undefined) await writeWhole(disk, paths[kept], bytes);
  }
  // An interrupted snapshot install leaves two stores. The WAL determines which is valid.
  const openBackend = (directory: string) => openLmdbBackend({ directory });
  const openReadOnly = openStoreReadOnly;
  await finishInstall({ disk, paths: { ...paths, wal: own.wal }, openBackend, openReadOnly });
  await closing(openBackend(paths.store), async (backend) => {
    await recordFormat(disk, paths, backend.compression);
    onStep("replaying the WAL");
    const replay = await Replay.open(backend, pause);
    const reader = await readWal(disk, own.wal, backend.applied);
    for await (const batch of reader.batches()) await replay.apply(batch);
    onStep("creating the single-member cluster");
    await makeSingleMemberCluster(survivor, replay, paths, options);
  });
}

async function copyStores(
  disk: Disk,
  own: DataDirectory,
  made: DataDirectory,
  onStep: (text: string) => void,
): Promise<void> {
  for (const name of ["store", "incoming", "replaced"] as const) {
    if (!(await disk.exists(own[name]))) continue;
    await copyStore(own[name], made[name], RESERVE_BYTES, (done, of) => {
      onStep(`copying the store: ${Math.floor((done / of) * 100)} %`);
    });
  }
}

/** Rewrites membership and IDs, and creates the WAL. The old WAL must be fully replayed. */
async function makeSingleMemberCluster(
  survivor: IntactSurvivor,
  replay: Replay,
  paths: DataDirectory,
  options: DraftOptions,
): Promise<void> {
  const { disk, plan } = options;
  const { backend } = replay;
  const { log } = survivor;
  const before = {
    members: replay.members(),
    revision: replay.revision,
    keys: replay.store.keyCount,
  };
  const former = before.members.find(({ id }) => id === log.memberId);
  const incarnation = systemEntropy.bytes(8).toString("hex");
  // Use new IDs, so that a lost member that comes back is rejected as part of another cluster.
  const token = `disaster-${incarnation}`;
  const peerUrls = former?.peerUrls ?? [];
  const id = deriveMemberId(peerUrls, token, systemDigests);
  const clusterId = deriveClusterId([id], systemDigests);
  for (const table of ["members", "members_removed", "alarm"] as const) emptyTable(backend, table);
  const record = {
    id,
    peerUrls,
    isLearner: false,
    name: former?.name ?? "",
    clientUrls: former?.clientUrls ?? [],
  };
  writeMembership(backend, [record]);
  backend.delete("local", CHECKPOINT_KEY);
  recordSuccession(backend, survivor, { clusterId, incarnation }, options);
  const revision = Math.max(replay.revision, options.revisionSeen ?? 0) + REVISION_BUMP;
  bumpRevision(backend, revision);
  // Record the recovery as if it were one more entry, in a new term.
  const point = { index: backend.applied.index + 1, term: log.term + 1 };
  backend.setApplied(point);
  const decision = { seed: incarnation, index: point.index, waived: options.permit.waived };
  writeLineage(backend, withDecision({ ...replay.lineage, revision }, decision), point);
  // All future members copy this store, so the state digest may start from any value.
  const lanes = systemEntropy.bytes(8);
  const digest = { index: point.index, a: lanes.readInt32LE(0), b: lanes.readInt32LE(4) };
  backend.put("meta", META_DIGEST, encodeStateDigest(digest));
  putMark(backend, {
    before: {
      ...before,
      memberId: log.memberId,
      clusterId: log.clusterId,
      replicas: survivor.replicas,
    },
    keptDirectory: plan.kept,
    keptWalDirectory: plan.wal?.kept,
  });
  await backend.commit();
  const bootstrap = {
    entries: [],
    hardState: { term: point.term, vote: id, commit: point.index },
    snapshot: { ...point, confState: confStateOf({ members: [record] }) },
  };
  const wal = await createWal(
    disk,
    paths.wal,
    { nodeId: id, clusterId },
    { clock: systemClock, bootstrap },
  );
  await wal.close();
}

/** Records the new incarnation and the one that it replaces, for the fleet and for backups. */
function recordSuccession(
  backend: Backend,
  { log, members }: IntactSurvivor,
  { clusterId, incarnation }: { readonly clusterId: bigint; readonly incarnation: string },
  { isCopy, replaces, zones = [], onto }: RecoverOptions,
): void {
  const row = backend.get("cluster", RECORDS.fleet.key)?.toString();
  // A restore keeps what the operator has last asked of the hosts, and not what the backup says.
  const fleet = onto?.fleet ?? row;
  const lost = onto?.facts.cluster ?? {
    id: formatId(log.clusterId),
    incarnation: backend.get("cluster", CLUSTER_INCARNATION)?.toString(),
  };
  const at = new Date(systemClock.wallMs()).toISOString();
  backend.put(
    "cluster",
    RECORDS.fleet.key,
    Buffer.from(
      recordAfterDisaster(fleet, lost, {
        incarnation,
        at,
        isCopy,
        backup: onto && { row },
        replaces,
        memberId: formatId(log.memberId),
        peerUrls: [
          ...members.flatMap(({ peerUrls }) => peerUrls.slice(0, 1)),
          ...(onto ? memberUrlsOf(onto.facts) : []),
        ],
        zones,
      }),
    ),
  );
  backend.put("cluster", CLUSTER_INCARNATION, Buffer.from(incarnation));
  const earlier = ancestorsIn(backend.get("cluster", CLUSTER_ANCESTRY));
  // A recovered copy of a cluster that still runs elsewhere gets no ancestors. Otherwise a restore
  // would take it for the original's successor, and prefer its backups to those of the original.
  writeAncestors(
    backend,
    clusterId,
    isCopy === true ? [] : [lost.incarnation ?? lost.id, ...earlier],
  );
}

function emptyTable(backend: Backend, table: "members" | "members_removed" | "alarm"): void {
  const rows = backend.scan(table, Buffer.alloc(0), undefined, Number.POSITIVE_INFINITY);
  for (const { key } of rows) backend.delete(table, key);
}
