/**
 * Converts etcd's data directory in place: the bbolt file becomes a store, and a new WAL continues
 * from it with the same IDs, term, vote and remaining entries.
 *
 * etcd's WAL is not reused. In a restored member, it begins at index 1 but does not contain the
 * restored data, so a follower that caught up from that WAL alone would lack the data.
 */
import {
  CLUSTER_INCARNATION,
  confStateOf,
  correctAfterEtcd,
  META_CONF_STATE,
  writeMembership,
} from "#apply";
import {
  type Backend,
  CLUSTER_ANCESTRY,
  CLUSTER_ORIGIN,
  CLUSTER_VERSION,
  type EtcdTable,
  META_DIGEST,
} from "#backend";
import type { Clock, Timers } from "#io";
import { encodeLog } from "#wal";
import { writeBootEpoch } from "../boot-epoch.ts";
import { FORMAT_LINE } from "../data-directory.ts";
import { writeGuard } from "../etcd-guard.ts";
import { importStore } from "../import-store.ts";
import { entryName, entryAt } from "../layout.ts";
import { sealed } from "../sealed-file.ts";
import type { DataPlace } from "../journal.ts";
import { writeChunks } from "../write-chunks.ts";
import { encodeCompat } from "./compat-file.ts";
import { commitConversion, discardStaged, stagedPath } from "./conversion.ts";
import type { EtcdState } from "./inspect.ts";

export const ETCD_STORE = entryName("etcdStore");

export interface ImportEtcdOptions extends DataPlace {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly openBackend: (directory: string) => Promise<Backend>;
}

/**
 * Converts etcd's data directory, and resolves with the suffix that was added to the names of
 * etcd's files. If the new files cannot be written, etcd's files are untouched.
 */
export async function importEtcd(options: ImportEtcdOptions, state: EtcdState): Promise<string> {
  const { disk, paths, clock } = options;
  const { metadata, point, membership, entries, hardState, minorVersion } = state;
  const snapshot = { ...point, confState: confStateOf(membership) };
  const segment = encodeLog({ metadata, snapshot, entries, hardState });
  const own: string[] = [];
  /** Returns the staging path of a new file. Files are put in place in the order of these calls. */
  const stage = (kind: "store" | "bootEpoch" | "compat" | "format"): string => {
    own.push(entryName(kind));
    return stagedPath(paths, "member", entryName(kind));
  };
  await discardStaged(options);
  try {
    await stageStore(options, state, stage("store"));
    await writeChunks(disk, stagedPath(paths, "wal", segment.name), [segment.bytes]);
    // If this member ran Holdfast before, its peers may remember the log positions that it
    // acknowledged then, and suspect a rollback. A new `base` epoch makes them ignore those
    // positions.
    const epoch = Math.floor(clock.wallMs() / 1_000);
    await writeBootEpoch(disk, stage("bootEpoch"), { epoch, nonce: 0, base: epoch });
    if (minorVersion !== undefined) {
      await writeChunks(disk, stage("compat"), [encodeCompat(minorVersion)]);
    }
    await writeChunks(disk, stage("format"), [sealed(FORMAT_LINE)]);
    await writeGuard(disk, stagedPath(paths, "snap", ETCD_STORE));
  } catch (error) {
    await discardStaged(options);
    throw error;
  }
  return commitConversion(options, { kind: "import", wallMs: clock.wallMs() }, [
    { area: "snap", old: await snapFiles(options), staged: [ETCD_STORE] },
    { area: "wal", old: await walFiles(options), staged: [segment.name] },
    { area: "member", old: own, staged: own },
  ]);
}

export async function snapFiles({ disk, paths }: DataPlace): Promise<string[]> {
  const names = (await disk.list(paths.snapshots)).filter((name) => name !== ETCD_STORE);
  return [
    ETCD_STORE,
    ...names.filter((name) => entryAt(`member/snap/${name}`)?.toEtcd === "moves"),
  ];
}

export async function walFiles({ disk, paths }: DataPlace): Promise<string[]> {
  return (await disk.list(paths.wal)).filter(
    (name) => entryAt(`<wal>/${name}`)?.toEtcd === "moves",
  );
}

async function stageStore(
  options: ImportEtcdOptions,
  state: EtcdState,
  directory: string,
): Promise<void> {
  const isEmpty = state.point.index === 0;
  await importStore({
    ...options,
    snapshotPath: state.storePath,
    directory,
    newPoint: state.point,
    needsWorkingSpace: true,
    keeps: (table, { key }) => !isEmpty && !isRewritten(table, key),
    finish: (backend) => {
      if (!isEmpty) describeCluster(backend, state);
    },
  });
}

function isRewritten(table: EtcdTable, key: Buffer): boolean {
  // Do not import the state digest: it can only be left over from an export, and etcd did not
  // update it. The Raft configuration is rebuilt from the membership.
  if (table === "meta") return key.equals(META_DIGEST) || key.equals(META_CONF_STATE);
  // After an etcdutl restore, these rows still describe the cluster that the snapshot came from.
  if (table === "cluster") {
    const rows = [CLUSTER_VERSION, CLUSTER_INCARNATION, CLUSTER_ORIGIN, CLUSTER_ANCESTRY];
    return rows.some((row) => row.equals(key));
  }
  return table === "members" || table === "members_removed";
}

function describeCluster(backend: Backend, { membership, incarnation }: EtcdState): void {
  writeMembership(backend, membership.members, membership.removed);
  const { version } = membership;
  if (version !== undefined) backend.put("cluster", CLUSTER_VERSION, Buffer.from(version));
  if (incarnation !== undefined) {
    backend.put("cluster", CLUSTER_INCARNATION, Buffer.from(incarnation));
  }
  correctAfterEtcd(backend, "import");
}
