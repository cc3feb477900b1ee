/** Converts a stopped member's data directory in place into one that etcd starts on. */
import { openAlarms } from "#alarm";
import { confStateOf, FEATURE_OF_KIND, FEATURE_ROWS } from "#apply";
import type { Backend } from "#backend";
import type { Clock, Timers } from "#io";
import { encodeLog, type LogContent, readWal, walExists } from "#wal";
import { type Entry, entryForEtcd } from "#wire";
import { readBootEpoch } from "../boot-epoch.ts";
import { DataDirectoryError } from "../data-directory.ts";
import { openSnapshotForEtcd } from "../bbolt-snapshot.ts";
import { finishInstall } from "../install-store.ts";
import { entryName, entriesIn } from "../layout.ts";
import { requestOf } from "../replay.ts";
import type { DataPlace } from "../journal.ts";
import { writeChunks } from "../write-chunks.ts";
import { commitConversion, discardStaged, stagedPath } from "./conversion.ts";
import { ETCD_STORE, snapFiles, walFiles } from "./import.ts";
import { minorOf } from "./inspect.ts";
import { replayMembership } from "./membership.ts";
import { encodeSnapFile, encodeV2Store, membershipIn, snapFileName } from "./v2-store.ts";

export interface ExportEtcdOptions extends DataPlace {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly openBackend: (directory: string) => Promise<Backend>;
  readonly openReadOnly: (directory: string) => Promise<Backend>;
}

export interface Exported {
  /** The cluster's minor version (Y in 3.Y). An older etcd cannot open the exported directory. */
  readonly minorVersion: number | undefined;
  /** The suffix of the Holdfast files that were set aside. */
  readonly suffix: string;
  readonly warnings: readonly string[];
}

const OWN_FILES = entriesIn("member/")
  .filter(({ toEtcd }) => toEtcd === "moves")
  .map(({ kind }) => entryName(kind));

const ENTRIES_SINCE_35 = ["clusterVersionSet", "memberAttributesSet", "downgradeInfoSet"];

/**
 * Converts the data directory to etcd's format. Throws DataDirectoryError. If the new files cannot
 * be written, the member's existing files are untouched.
 */
export async function exportEtcd(options: ExportEtcdOptions): Promise<Exported> {
  const { disk, paths, clock } = options;
  await requireHealthy(options);
  await finishInstall(options);
  await disk.makeDirectory(paths.snapshots, 0o700);
  await discardStaged(options);
  const backend = await options.openBackend(paths.store);
  let staged: Awaited<ReturnType<typeof stage>>;
  try {
    staged = await stage(options, backend);
  } catch (error) {
    await discardStaged(options);
    throw error;
  } finally {
    await backend.close();
  }
  const { snapName, segmentName, minorVersion, warnings } = staged;
  const suffix = await commitConversion(options, { kind: "export", wallMs: clock.wallMs() }, [
    { area: "member", old: OWN_FILES, staged: [] },
    { area: "snap", old: await snapFiles(options), staged: [snapName, ETCD_STORE] },
    { area: "wal", old: await walFiles(options), staged: [segmentName] },
  ]);
  return { minorVersion, suffix, warnings };
}

async function requireHealthy(place: DataPlace): Promise<void> {
  const { disk, paths } = place;
  if (!(await walExists(disk, paths.wal))) {
    throw refusal(place, `there is no WAL in ${paths.wal}; pass the member's --wal-dir`);
  }
  const epoch = await readBootEpoch(disk, paths.bootEpoch);
  if (epoch?.lost === undefined && !(await disk.exists(paths.rejoin))) return;
  throw refusal(place, "the member lost data and is rejoining; start it and let it finish");
}

async function stage(options: ExportEtcdOptions, backend: Backend) {
  const { disk, paths, timers } = options;
  const membership = membershipIn(backend);
  const log = await readLog(options, backend);
  if (openAlarms(backend).scoped.includes(log.metadata.nodeId)) {
    throw refusal(options, "its store is quarantined; start the member and let it be repaired");
  }
  const committed = log.entries.filter(({ index }) => index <= log.hardState.commit);
  const minorVersion = minorOf(replayMembership(membership, committed, membership).version);
  const warnings = checkFeatures(options, backend, minorVersion);
  if (log.entries.some((entry) => isUnknownTo(minorVersion, entry))) {
    throw refusal(
      options,
      "its WAL ends with entries that this etcd cannot apply; start the member, wait until it is " +
        "healthy, and stop it with SIGTERM",
    );
  }
  const metadata = { ...backend.applied, confState: confStateOf(membership) };
  const snapName = snapFileName(metadata);
  const data = encodeV2Store(membership, hasV2Api(minorVersion) ? backend : undefined);
  const snapFile = encodeSnapFile({ data, metadata });
  await writeChunks(disk, stagedPath(paths, "snap", snapName), [snapFile]);
  const segment = encodeLog({ ...log, snapshot: metadata });
  await writeChunks(disk, stagedPath(paths, "wal", segment.name), [segment.bytes]);
  const { snapshot } = await openSnapshotForEtcd({ backend, timers });
  try {
    await writeChunks(disk, stagedPath(paths, "snap", ETCD_STORE), snapshot.read(0));
  } finally {
    snapshot.close();
  }
  return { snapName, segmentName: segment.name, minorVersion, warnings };
}

async function readLog(
  place: DataPlace,
  { applied }: Backend,
): Promise<Omit<LogContent, "snapshot">> {
  if (applied.index === 0) throw refusal(place, "its store is empty; start the member first");
  const reader = await readWal(place.disk, place.paths.wal, applied);
  const entries: Entry[] = [];
  for await (const batch of reader.batches()) entries.push(...batch.map(entryForEtcd));
  const { metadata, hardState, lastIndex } = reader;
  if (metadata === undefined || lastIndex < applied.index) {
    throw refusal(place, `its WAL ends at index ${lastIndex}, before its store (${applied.index})`);
  }
  const commit = Math.min(lastIndex, Math.max(hardState.commit, applied.index));
  return { metadata, entries, hardState: { ...hardState, commit } };
}

/** Whether this etcd version would panic when applying the entry. */
function isUnknownTo(minorVersion: number | undefined, entry: Entry): boolean {
  const kind = requestOf(entry)?.operation.kind ?? "unknown";
  if (minorVersion === 4 && ENTRIES_SINCE_35.includes(kind)) return true;
  const etcd = { hasV2Api: hasV2Api(minorVersion) };
  return FEATURE_OF_KIND.get(kind)?.entries.isKnownTo(etcd) === false;
}

function hasV2Api(minorVersion: number | undefined): boolean {
  return minorVersion !== undefined && minorVersion <= 5;
}

/** Returns the warnings for the operator, and throws if a feature refuses the export. */
function checkFeatures(place: DataPlace, backend: Backend, minorVersion: number | undefined) {
  const warnings: string[] = [];
  const etcd = { hasV2Api: hasV2Api(minorVersion) };
  for (const { beforeExport } of FEATURE_ROWS) {
    const notice = beforeExport === "nothing" ? undefined : beforeExport(backend, etcd);
    if (notice === undefined) continue;
    if ("refusal" in notice) throw refusal(place, notice.refusal);
    warnings.push(notice.warning);
  }
  if (minorVersion === 4 && backend.storedRows("members") > 1) {
    warnings.push(
      "etcd 3.4 crashes in a cluster with Holdfast members, so stop them all before starting it",
    );
  }
  return warnings;
}

function refusal({ paths }: DataPlace, reason: string): DataDirectoryError {
  return new DataDirectoryError(`cannot export ${paths.root}: ${reason}`);
}
