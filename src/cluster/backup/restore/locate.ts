/**
 * Selects the backups that a restore uses. A location holds one directory for each member and
 * timeline. Unless one timeline succeeds all others (succession.ts), the operator must choose.
 */
import { codeOf } from "#base";
import type { ObjectStore } from "#io";
import {
  type Chain,
  chainOf,
  hasFiles,
  lastFileOf,
  newestRevisionOf,
  readChain,
  type RestorePlan,
  type RestoreTarget,
} from "../location/chain.ts";
import {
  timelineNameOf,
  nameTimeline,
  readTimelineName,
  selectorOf,
} from "../format/directory-names.ts";
import { DirectoryStore } from "../location/directory-store.ts";
import { BackupGap, BackupRefused } from "../errors.ts";
import { joinChains, planTimeline } from "../timelines/timeline.ts";
import {
  describeIncarnations,
  groupByTimeline,
  groupByIncarnation,
  timelineIdOf,
  type Incarnation,
  linkContinued,
} from "../timelines/incarnations.ts";
import type { BackupLocation } from "../location/location.ts";
import { refuseMixedLogs } from "../timelines/loose-ends.ts";
import type { SegmentFileName, SnapshotFileName } from "../format/names.ts";
import { timelinesOf } from "../timelines/read-timelines.ts";
import { missingEndOf, shortfallOf } from "./shortfall.ts";
import {
  type BackupTimeline,
  chooseTimeline,
  type Ambiguity,
  AMBIGUITY_REASONS,
  ambiguityBetween,
} from "../timelines/succession.ts";

/**
 * A result of `listBackups`. Pass it to the functions below to avoid listing the location again.
 */
type Listing = readonly Chain[];

interface Timeline extends BackupTimeline {
  /** `own` lists the backup files of each member's directory. `chain` merges those lists. */
  readonly own: readonly Chain[];
  readonly chain: Chain;
}
type Candidate = Timeline & { readonly plan: RestorePlan };
type Refused = Timeline & { readonly error: BackupRefused };

/**
 * Plans a restore from the newest timeline that contains `target`, using the files that reach
 * furthest. `location` is a member's backup directory or a parent of such directories.
 *
 * If no timeline contains the target, rejects with the BackupRefused of the most recently written
 * timeline, or of the oldest timeline if the target is earlier than all backups.
 */
export async function locatePlan(
  location: BackupLocation,
  target: RestoreTarget,
  listing?: Listing,
): Promise<RestorePlan & { readonly timelines: readonly BackupTimeline[] }> {
  const chains = await chainsIn(location, target, listing);
  const wanted = await eligibleChains(location, chains, target);
  // If the operator chose an incarnation, an unreadable file elsewhere must not block the restore.
  const timelines = await timelinesOf(location.store, chains).catch((error: unknown) => {
    if (target.incarnation === undefined) throw error;
    return timelinesOf(location.store, wanted);
  });
  const eligible = withChains(timelines, wanted);
  const { chosen: successor, ambiguity } = chooseTimeline(eligible);
  // Related incarnations use separate revision ranges, so --to-revision can select one of them.
  const isNamed =
    target.revision !== undefined && (ambiguity === "forked" || ambiguity === "beside");
  if (ambiguity !== undefined && !isNamed) throw await askToChoose(location, eligible, ambiguity);
  const { candidates, refused } = planEachTimeline(eligible, target);
  const [latest] = refused;
  if (candidates.length === 0 && latest !== undefined) {
    throw (startsFirst(refused, target) ?? latest).error;
  }
  const chosen = await chooseCandidate(location, candidates, target);
  const later = refused.filter(
    (one) => one.name === successor?.name || ambiguityBetween(one, chosen) === undefined,
  );
  // If a later timeline cannot be restored because of a gap, fail instead of silently restoring an
  // earlier timeline.
  const gap = later.find(({ error }) => error instanceof BackupGap);
  if (gap !== undefined && target.revision === undefined) throw gap.error;
  await refuseMixedLogs(location, chosen.own, chosen.plan);
  const newestRevision = Math.max(...chains.map(newestRevisionOf));
  const missing = missingFrom(chosen, later[0]?.chain, target);
  return { ...chosen.plan, newestRevision, timelines, ...missing };
}

/** Pairs each timeline with its chains, in the order in which they appear in `chains`. */
function withChains(timelines: readonly BackupTimeline[], chains: readonly Chain[]): Timeline[] {
  const groups = Map.groupBy(chains, (one) => nameTimeline(timelineIdOf(one)));
  return [...groups].flatMap(([name, own]) =>
    timelines
      .filter((one) => one.name === name)
      .map((one) => ({ ...one, own, chain: joinChains(own) })),
  );
}

function planEachTimeline(timelines: readonly Timeline[], target: RestoreTarget) {
  const [candidates, refused]: [Candidate[], Refused[]] = [[], []];
  for (const timeline of timelines) {
    try {
      candidates.push({ ...timeline, plan: planTimeline(timeline.own, target) });
    } catch (error) {
      if (!(error instanceof BackupRefused)) throw error;
      refused.push({ ...timeline, error });
    }
  }
  return { candidates, refused };
}

/** Chooses among the timelines that contain the target. */
async function chooseCandidate(
  location: BackupLocation,
  candidates: readonly Candidate[],
  { revision }: RestoreTarget,
): Promise<Candidate> {
  if (revision !== undefined && new Set(candidates.map((one) => one.incarnation)).size > 1) {
    throw await askToChoose(location, candidates, "overlap");
  }
  const { chosen, ambiguity } = chooseTimeline(candidates);
  if (ambiguity !== undefined) throw await askToChoose(location, candidates, ambiguity);
  return chosen;
}

/**
 * Returns warnings about writes that restoring `chosen` would leave out. `later` is a timeline that
 * has newer writes but cannot be restored.
 */
function missingFrom(
  chosen: Candidate,
  later: Chain | undefined,
  { timeMs, revision }: RestoreTarget,
): Pick<RestorePlan, "shortfall" | "lost"> {
  if (timeMs !== undefined) {
    const shortfall = shortfallOf(lastFileOf(chosen.plan), chosen.chain, timeMs);
    return shortfall === undefined ? {} : { shortfall };
  }
  if (revision !== undefined) return {};
  if (later === undefined || later.snapshots.length > 0) {
    const shortfall = missingEndOf(lastFileOf(chosen.plan), chosen.chain);
    return shortfall === undefined ? {} : { shortfall };
  }
  // Only warn: a restored cluster that is lost again before its first snapshot must still be
  // restorable from the earlier backups.
  const lost =
    `${later.directory} holds later writes, up to revision ${newestRevisionOf(later)}, but no ` +
    "snapshot, so they cannot be restored";
  return { lost };
}

/**
 * If the restore target is earlier than every snapshot, returns the timeline that has the oldest
 * snapshot. Otherwise returns undefined.
 */
function startsFirst<T extends { readonly chain: Chain }>(
  timelines: readonly T[],
  { revision = Infinity, timeMs = Infinity }: RestoreTarget,
): T | undefined {
  const snapshots = timelines.flatMap(({ chain }) => chain.snapshots);
  if (snapshots.some((one) => one.revision <= revision && one.timeMs <= timeMs)) return undefined;
  const startMs = ({ chain }: T): number => chain.snapshots[0]?.timeMs ?? Number.MAX_SAFE_INTEGER;
  return timelines.toSorted((a, b) => startMs(a) - startMs(b))[0];
}

async function askToChoose(
  location: BackupLocation,
  timelines: readonly Timeline[],
  ambiguity: Ambiguity,
): Promise<BackupRefused> {
  const chains = timelines.flatMap(({ own }) => own);
  const [groups, id] =
    ambiguity === "sameIncarnation"
      ? [groupByTimeline(chains), "<id>.<n>"]
      : [groupByIncarnation(chains), "<id>"];
  return new BackupRefused(
    `${location.store.describe("")} holds backups of ${AMBIGUITY_REASONS[ambiguity]}:\n` +
      `${await describeIncarnations(location, groups)}\n` +
      `Choose one with --incarnation ${id}, or move the directories of the others out of the ` +
      "location",
  );
}

async function eligibleChains(
  location: BackupLocation,
  chains: readonly Chain[],
  { incarnation }: RestoreTarget,
): Promise<readonly Chain[]> {
  if (incarnation === undefined) return chains;
  const root = location.store.describe("");
  const chosen = chains.filter((chain) => {
    const named = readTimelineName(timelineNameOf(chain.directory));
    const id = timelineIdOf(chain);
    return [id.incarnation, selectorOf(id), named.incarnation].includes(incarnation);
  });
  if (chosen.length > 0) return chosen;
  throw new BackupRefused(
    `${root} holds no backups of incarnation "${incarnation}". It holds:\n` +
      (await describeIncarnations(
        location,
        incarnation.includes(".") ? groupByTimeline(chains) : groupByIncarnation(chains),
      )),
  );
}

/** The incarnations that have backups in `location`, oldest first. */
export async function listIncarnations(
  { store }: BackupLocation,
  listing?: Listing,
): Promise<Incarnation[]> {
  return groupByIncarnation((listing ?? (await listBackups(store))).filter(hasFiles));
}

/** The newest state of each timeline in `location`. Rejects if it cannot be read completely. */
export async function readBackupTimelines(
  { store }: BackupLocation,
  listing?: Listing,
): Promise<BackupTimeline[]> {
  return timelinesOf(store, (listing ?? (await listBackups(store))).filter(hasFiles));
}

/** Whether `location` holds any backups. Rejects if that cannot be determined. */
export async function hasBackups({ store }: BackupLocation, listing?: Listing): Promise<boolean> {
  const chains = listing ?? (await listBackups(store));
  return chains.some((chain) => hasFiles(chain) || chain.compressed !== undefined);
}

/** The backups in the root of `store`, and those in each directory in it. */
export async function listBackups(store: ObjectStore): Promise<Listing> {
  const root = await store.list("");
  const chains = [await chainOf(store, "", root)];
  for (const name of root.directories) chains.push(await readSubdirectory(store, name));
  return linkContinued(chains);
}

/** The backups of each member directory that holds any, most recently written first. */
export async function chainsIn(
  location: BackupLocation,
  target: RestoreTarget,
  listing?: Listing,
): Promise<Chain[]> {
  const root = location.store.describe("");
  if ((await location.local?.exists("")) === false) {
    throw new BackupRefused(`backup location ${root} does not exist`);
  }
  const all = listing ?? (await listBackups(location.store));
  const chains = all.filter(hasFiles);
  refuseCompressed(all, Math.max(...chains.map(newestMs)), target);
  if (chains.length === 0) {
    throw new BackupRefused(
      `${root} holds no backups: expected files named <time>_etcd_r<revision>_i<index>.db in ` +
        "it or one level below. Give the members' --backup-location, not its parent or a single " +
        "file",
    );
  }
  return chains.sort((a, b) => newestMs(b) - newestMs(a));
}

/**
 * Throws BackupRefused if the restore needs a file that was compressed afterward (such as `.gz`)
 * and is newer than all readable files. Ignoring it would restore an old state.
 */
function refuseCompressed(chains: readonly Chain[], plainMs: number, target: RestoreTarget): void {
  const isNeeded = ({ timeMs, revision }: SnapshotFileName | SegmentFileName): boolean =>
    timeMs > plainMs &&
    timeMs <= (target.timeMs ?? Infinity) &&
    revision <= (target.revision ?? Infinity);
  for (const { directory, compressed } of chains) {
    const file = compressed?.find(isNeeded);
    if (file === undefined) continue;
    throw new BackupRefused(
      `${directory}/${file.name} is compressed, and newer than every other backup; decompress ` +
        `the files in ${directory} and restore again`,
    );
  }
}

/**
 * Lists the backups in a subdirectory. Throws if it is unreadable or a broken link, since it may
 * hold the newest backups.
 */
async function readSubdirectory(store: ObjectStore, name: string): Promise<Chain> {
  try {
    return await readChain(store, name);
  } catch (error) {
    // A bucket's errors already name the remedy.
    if (!(store instanceof DirectoryStore)) throw error;
    throw new BackupRefused(
      `${store.describe(name)} cannot be read (${codeOf(error)}), and may hold the newest ` +
        "backups: run as its owner, give this user read access, or move it out of the backup " +
        "location",
      { cause: error },
    );
  }
}

function newestMs({ snapshots, segments }: Chain): number {
  return [...snapshots, ...segments].reduce((most, { timeMs }) => Math.max(most, timeMs), 0);
}
