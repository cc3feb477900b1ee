/**
 * Creates the data directory of a member of a new cluster from a snapshot file (UT-03, UT-04).
 *
 * All members are restored from the same file with the same member list and token, so they start at
 * the same point: the index that a bootstrap reaches with one entry per member (RA-06). Keys
 * come from the snapshot, and its members and cluster version are dropped. Each stored feature
 * says which of its rows are kept.
 *
 * The WAL starts with a snapshot record at that index instead of the bootstrap entries, so that no
 * follower can ever be caught up from the log alone, without the store.
 *
 * The WAL is created last and atomically: a data directory without one is not a member.
 */
import { closing, ignoring, parentOf } from "#base";
import { FEATURE_ROWS, META_CONF_STATE, writeMembership } from "#apply";
import { type Backend, META_DIGEST, TABLES } from "#backend";
import { type Clock, type Digests, type Disk, type Timers, yieldToLoop } from "#io";
import { type Lineage, LineageRecorder, type Permit, withDecision, writeLineage } from "#lineage";
import { openStore } from "#mvcc";
import { CHECKSUM_BYTES, SnapshotCorrupt, verifySnapshotFile } from "#snapshot";
import { createWal } from "#wal";
import { emptyConfState, encodeStateDigest } from "#wire";
import { writeAncestors } from "./ancestry.ts";
import { bumpRevision } from "./bump-revision.ts";
import { DataDirectoryError, isRestoreUnfinished, prepareDataDirectory } from "./data-directory.ts";
import { writeCompat } from "./etcd/compat-file.ts";
import { finishCompaction } from "./finish-compaction.ts";
import { deriveCluster } from "./ids.ts";
import { commitImport, importStore, type RowFilter } from "./import-store.ts";
import { pathsOf, entryAt } from "./layout.ts";
import { isSame } from "./move-aside.ts";
import { OldCluster } from "./old-cluster.ts";
import { isVacant, removeAroundMounts } from "./vacancy.ts";

export interface RestoreMember {
  readonly name: string;
  /** All of the member's peer URLs, from which its ID is derived (ID-05). */
  readonly peerUrls: readonly string[];
}

export interface RestoreOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly digests: Digests;
  /** Opens the new store. Its writes need not be durable until it is closed. */
  readonly openBackend: (directory: string) => Promise<Backend>;
  /** Hashes a file's first bytes on another thread, so that the import can run at the same time. */
  readonly sha256OfFile?: (path: string, bytes: number) => Promise<Uint8Array>;
  readonly snapshotPath: string;
  /** The directory must be missing or empty. */
  readonly dataDirectory: string;
  /** Set if a starting member is restoring itself. It may already have files in the directory. */
  readonly isAtStart?: boolean;
  /** Must be missing or empty. If undefined, the WAL is inside the data directory. */
  readonly walDirectory: string | undefined;
  readonly name: string;
  /** All members of the new cluster, including this one. */
  readonly members: readonly RestoreMember[];
  readonly clusterToken: string;
  /** Accepts a missing or wrong checksum. A copy of etcd's `db` file has none. */
  readonly skipHashCheck: boolean;
  /** Disables authentication in the restored state; users and roles stay. */
  readonly acceptsOpenAccess: boolean;
  /**
   * How much to add to the revision; 0 = no bump. A bump also marks all earlier revisions as
   * compacted, so that clients which have seen revisions newer than the snapshot get an error.
   */
  readonly revisionBump: number;
  /**
   * The name under which the old cluster stored backups. Used if its data has no incarnation ID.
   */
  readonly parent?: string | undefined;
  /**
   * Called with the writes that the restored data holds. Returns permission to start a new cluster
   * from them, or throws to refuse the restore.
   */
  readonly permit: (restored: Lineage) => Permit;
  /** Applies later log entries to the imported store, and resolves with its revision after them. */
  readonly replay?: ((backend: Backend) => Promise<number>) | undefined;
}

export interface RestoredMember {
  readonly id: bigint;
  readonly clusterId: bigint;
  /** Sorted by ID. */
  readonly members: readonly (RestoreMember & { readonly id: bigint })[];
  /** The revision of the restored store, including the bump. */
  readonly revision: number;
  /** Live keys in the restored store. */
  readonly keys: number;
  /** The alarms in the snapshot, such as "NOSPACE". */
  readonly droppedAlarms: readonly string[];
}

/**
 * Resolves when the member can be started. Rejects with DataDirectoryError (invalid options),
 * SnapshotCorrupt or SnapshotRefused (a bad file), or a disk error, and removes what it created.
 */
export async function restoreSnapshot(options: RestoreOptions): Promise<RestoredMember> {
  const { disk } = options;
  const { members, clusterId, own } = identify(options);
  await checkRestorePlace(options);
  const { checked } = await beginCheck(options);
  const { dataDirectory: root, walDirectory } = options;
  const paths = pathsOf(root, walDirectory);
  try {
    await disk.makeDirectory(root, 0o700);
    await disk.syncDirectory(parentOf(root));
    // Only its name counts. A temporary file that a crash left would refuse the next restore, and
    // yet let a member start empty.
    await closing(disk.open(paths.restoreMark, "create"), (file) =>
      file.write(Buffer.from("see docs/operating/recovery.md\n"), 0),
    );
    await disk.syncDirectory(root);
    await prepareDataDirectory(disk, root, walDirectory);
    const old = new OldCluster();
    const { revision, keys } = await restoreStore(
      options,
      paths.store,
      { members, clusterId },
      old,
    ).catch(async (error: unknown) => {
      // If the checksum is wrong too, report that instead: it is the likely cause of this error.
      await checked;
      throw error;
    });
    await checked;
    if (old.compat !== undefined) await writeCompat(disk, root, old.compat);
    await makeLog(options, paths.wal, { members, clusterId, nodeId: own.id });
    await removeAll(disk, [paths.restoreMark]);
    await disk.syncDirectory(root);
    return { id: own.id, clusterId, members, revision, keys, droppedAlarms: old.alarms };
  } catch (error) {
    await discardRestore(options);
    throw error;
  }
}

type RestorePlace = Pick<RestoreOptions, "disk" | "dataDirectory" | "walDirectory" | "isAtStart">;

/**
 * Removes what an unfinished restore created. The file that marks it unfinished is removed last.
 */
export async function discardRestore(place: RestorePlace): Promise<void> {
  const { disk, dataDirectory: root, walDirectory } = place;
  const { member, store, wal, restoreMark, restoreScratch } = pathsOf(root, walDirectory);
  if (walDirectory !== undefined && (await disk.exists(wal))) {
    const segments = (await disk.list(wal)).filter((name) => /\.(wal|tmp)$/.test(name));
    await removeAll(
      disk,
      segments.map((name) => `${wal}/${name}`),
    );
  }
  await removeAroundMounts(disk, member);
  // Each of these may be on a disk of its own. Without the syncs, a power loss could bring back
  // their files but not the mark.
  if (await isRestoreUnfinished(disk, root)) {
    for (const directory of [wal, store, member, root]) {
      if (await disk.exists(directory)) await disk.syncDirectory(directory);
    }
  }
  await removeAll(disk, [`${wal}.tmp`, `${restoreMark}.tmp`, restoreScratch, restoreMark]);
}

/**
 * Finishes any pending compaction and returns the number of keys. Records that were compacted but
 * not yet deleted would otherwise count toward the quota and the memory limit of the restored
 * member, which would then raise NOSPACE.
 */
async function compactAndCount(backend: Backend, timers: Timers): Promise<number> {
  const pause = () => yieldToLoop(timers);
  const store = await openStore(backend, { yieldToLoop: pause });
  await finishCompaction(store, backend, pause);
  return store.keyCount;
}

async function removeAll(disk: Disk, paths: readonly string[]): Promise<void> {
  for (const path of paths) if (await disk.exists(path)) await disk.remove(path);
}

type Identified = RestoredMember["members"][number];

function identify(options: RestoreOptions): {
  members: Identified[];
  clusterId: bigint;
  own: Identified;
} {
  const { members, clusterId, own } = deriveCluster(options.members, options);
  if (own === undefined) {
    throw new DataDirectoryError(
      `couldn't find local name "${options.name}" in the initial cluster configuration`,
    );
  }
  if (new Set(members.map(({ id }) => id)).size !== members.length) {
    throw new DataDirectoryError(`two members of the new cluster have the same peer URLs`);
  }
  return { members, clusterId, own };
}

/** Rejects with DataDirectoryError, in etcdutl's words, when either directory holds anything. */
export async function checkRestorePlace(place: RestorePlace): Promise<void> {
  const { disk, dataDirectory, walDirectory } = place;
  // `holdfast agent` restores into its own directory, which holds its files and quarantined data.
  const isOwn = place.isAtStart || (await disk.exists(pathsOf(dataDirectory).agentSocket));
  const isFree = async (directory: string, prefix: "" | "<wal>/"): Promise<boolean> => {
    const names = (await disk.list(directory).catch(ignoring("ENOENT", "ENOTDIR"))) ?? [];
    const kept = names.filter((name) => {
      // Names such as agent.json.tmp, or an operator's agent.json.old, count as the agent's too.
      const fate = name.startsWith("agent.") ? "agent" : entryAt(prefix + name)?.restore;
      return fate === "keeps" || (fate === "agent" && isOwn);
    });
    return isVacant(disk, directory, kept);
  };
  if (!(await isFree(dataDirectory, ""))) {
    throw new DataDirectoryError(`data-dir "${dataDirectory}" not empty or could not be read`);
  }
  if (walDirectory === undefined || (await isSame(place, walDirectory, dataDirectory))) return;
  if (!(await isFree(walDirectory, "<wal>/"))) {
    throw new DataDirectoryError(`wal-dir "${walDirectory}" exists`);
  }
}

/**
 * Starts verifying the snapshot file. The hash may still be in progress when this resolves;
 * `checked` settles when verification is complete.
 */
async function beginCheck(options: RestoreOptions): Promise<{ checked: Promise<void> }> {
  const { sha256OfFile, snapshotPath, digests } = options;
  const hashing = Promise.withResolvers<void>();
  const elsewhere =
    sha256OfFile &&
    ((bytes: number): Promise<Uint8Array> => {
      hashing.resolve();
      return sha256OfFile(snapshotPath, bytes);
    });
  const checked = checkFile(options, elsewhere ?? digests.sha256());
  await Promise.race([checked, hashing.promise]);
  return { checked };
}

async function checkFile(
  options: RestoreOptions,
  hash: Parameters<typeof verifySnapshotFile>[1],
): Promise<void> {
  if (options.skipHashCheck) return;
  const file = await options.disk.open(options.snapshotPath, "read");
  try {
    const { hasChecksum } = await verifySnapshotFile(file, hash);
    if (hasChecksum) return;
    throw new DataDirectoryError(
      "snapshot missing hash but --skip-hash-check=false\n" +
        "If the file is a copy of member/snap/db, add --skip-hash-check to this command.",
    );
  } catch (error) {
    if (error instanceof SnapshotCorrupt && error.wanted.length === 2 * CHECKSUM_BYTES) {
      // In etcd's message, "expected" is the stored checksum and "got" is the computed one.
      const expected = goBytes(error.found.replace("the checksum ", ""));
      const message =
        `expected sha256 ${expected}, got ${goBytes(error.wanted)}\n` +
        "The snapshot file is corrupt. Restore another copy of it, or an earlier snapshot.";
      throw new DataDirectoryError(message, { cause: error });
    }
    throw error;
  } finally {
    await file.close();
  }
}

/** Formats bytes as Go prints a byte slice. */
function goBytes(hex: string): string {
  return `[${[...Buffer.from(hex, "hex")].join(" ")}]`;
}

async function restoreStore(
  options: RestoreOptions,
  directory: string,
  { members, clusterId }: { members: readonly Identified[]; clusterId: bigint },
  old: OldCluster,
): Promise<Pick<RestoredMember, "revision" | "keys">> {
  const { revisionBump, replay, acceptsOpenAccess } = options;
  const newPoint = { index: members.length, term: 1 };
  let revision = 0;
  const keeps: RowFilter = (table, { key, value }) => {
    old.read(table, key, value);
    if (table === "key") revision = Math.max(revision, Number(key.readBigUInt64BE(0)));
    // The store's revision is at least the compaction revision. The key rows may not show that: the
    // newest revisions may have been deletions, which compaction removes completely.
    if (table === "meta" && isCompactRevision(key)) {
      revision = Math.max(revision, Number(value.readBigUInt64BE(0)));
    }
    // The new cluster starts with its own configuration and state digest.
    if (table === "meta") return !key.equals(META_CONF_STATE) && !key.equals(META_DIGEST);
    return table === "key" || FEATURE_ROWS.some((feature) => feature.isRestored(table, key));
  };
  const finish = (backend: Backend, restored = old.lineage): void => {
    const mayBeWrittenByEtcd = replay === undefined && !old.isDigestCurrent;
    for (const { afterRestore } of FEATURE_ROWS) {
      if (afterRestore === "nothing") continue;
      afterRestore(backend, { acceptsOpenAccess, mayBeWrittenByEtcd });
    }
    describeNewCluster(backend, members);
    writeAncestors(backend, clusterId, [old.incarnation ?? options.parent, ...old.ancestors]);
    revision += revisionBump;
    if (!Number.isSafeInteger(revision)) {
      throw new DataDirectoryError(
        `--bump-revision ${revisionBump} would raise the revision beyond 2^53`,
      );
    }
    if (revisionBump > 0) bumpRevision(backend, revision);
    // Use a deterministic seed, so that separately restored members record the same lineage.
    const seed = JSON.stringify([String(clusterId), revision, restored.spans.at(-1)]);
    const decision = { seed, index: newPoint.index, waived: options.permit(restored).waived };
    writeLineage(backend, withDecision({ ...restored, revision }, decision), newPoint);
  };
  let keys = 0;
  const use = async (backend: Backend): Promise<void> => {
    keys = await compactAndCount(backend, options.timers);
  };
  if (replay === undefined) {
    await importStore({ ...options, directory, newPoint, keeps, finish, use });
    return { revision, keys };
  }
  // Import all rows first. Replaying the log needs the old cluster's rows, so they are dropped only
  // after the replay.
  await importStore({ ...options, directory });
  await closing(options.openBackend(directory), async (backend) => {
    revision = await replay(backend);
    const restored = LineageRecorder.open(backend).current;
    for (const table of TABLES.filter((name) => name !== "key")) {
      for (const row of backend.scan(table, Buffer.alloc(0), undefined, Infinity)) {
        if (!keeps(table, row)) backend.delete(table, row.key);
      }
    }
    finish(backend, restored);
    await commitImport(backend, newPoint);
    await use(backend);
  });
  return { revision, keys };
}

function describeNewCluster(backend: Backend, members: readonly Identified[]): void {
  const records = members.map(({ id, name, peerUrls }) => {
    return { id, name, peerUrls: peerUrls.toSorted(), isLearner: false, clientUrls: [] };
  });
  writeMembership(backend, records);
  // Give all restored members the same state digest, so divergence checks work from the start.
  backend.put("meta", META_DIGEST, encodeStateDigest({ index: members.length, a: 0, b: 0 }));
}

function isCompactRevision(key: Buffer): boolean {
  const name = key.latin1Slice();
  return name === "scheduledCompactRev" || name === "finishedCompactRev";
}

async function makeLog(
  options: RestoreOptions,
  directory: string,
  cluster: {
    readonly members: readonly Identified[];
    readonly clusterId: bigint;
    readonly nodeId: bigint;
  },
): Promise<void> {
  const { disk, clock } = options;
  const { members, clusterId, nodeId } = cluster;
  const confState = { ...emptyConfState(), voters: members.map(({ id }) => id) };
  const snapshot = { index: members.length, term: 1, confState };
  const hardState = { term: 1, vote: (members[0] as Identified).id, commit: snapshot.index };
  const bootstrap = { entries: [], hardState, snapshot };
  const wal = await createWal(disk, directory, { nodeId, clusterId }, { clock, bootstrap });
  await wal.close();
}
