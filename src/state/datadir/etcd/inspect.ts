/** Finds, without changing anything, the state that etcd would recover from its data directory. */
import { closing, hex16 } from "#base";
import { CLUSTER_INCARNATION, decodeMemberRecord } from "#apply";
import { type AppliedPoint, CLUSTER_VERSION, META_CONSISTENT_INDEX, META_TERM } from "#backend";
import type { Disk } from "#io";
import { BboltFile } from "#snapshot";
import { type EtcdLog, readEtcdLog, type WalMetadata, walExists } from "#wal";
import { type Entry, EntryType, type HardState } from "#wire";
import { DataDirectoryError } from "../data-directory.ts";
import { formatId } from "../ids.ts";
import { requestOf } from "../replay.ts";
import type { DataPlace } from "../journal.ts";
import { replayMembership, unknownToRaft } from "./membership.ts";
import { decodeSnapFile, decodeV2Store, idsOf, type Membership, snapFileName } from "./v2-store.ts";

export interface EtcdState {
  readonly metadata: WalMetadata;
  readonly storePath: string;
  /**
   * The last entry applied to the bbolt file. If its index is 0, the file is ignored and the state
   * is built from `entries` alone.
   */
  readonly point: AppliedPoint;
  /** The membership as of `point`. */
  readonly membership: Membership;
  /** The cluster's incarnation ID, if a Holdfast leader logged one by `point`. etcd ignores it. */
  readonly incarnation: string | undefined;
  /** All entries after `point`, committed or not. */
  readonly entries: readonly Entry[];
  readonly hardState: HardState;
  /** The membership after applying the committed entries. */
  readonly newest: Membership;
  /** The members that etcd 3.6 or later lists, but that are not in its Raft configuration. */
  readonly staleMemberIds: readonly bigint[];
  /** Y of the cluster version 3.Y; undefined if it was never decided. */
  readonly minorVersion: number | undefined;
  /** Whether any key was written through the v2 API, even if it has been deleted since. */
  readonly hasV2Keys: boolean;
}

interface BboltState {
  readonly path: string;
  readonly index: number;
  /** The term of the last applied entry; 0 for etcd before 3.5, which stored no term. */
  readonly term: number;
  readonly membership: Membership;
  readonly incarnation: string | undefined;
  readonly hasRecords: boolean;
}

const NOBODY: Membership = { members: [], removed: [], version: undefined };
/** Size limit of the entries that are decoded to find member attributes and cluster versions. */
const CLUSTER_ENTRY_BYTES_MAX = 4096;
/** Matches the start of a v2 write (etcdserverpb.Request): ID, PUT or POST, a path under `/1`. */
const V2_WRITE = /^\cH.{1,10}\cR(?:\cCPUT|\cDPOST)\cZ.{1,3}\/1\//s;

/** Reads etcd's data directory. Throws DataDirectoryError, WalCorrupt or SnapshotCorrupt. */
export async function inspectEtcd(place: DataPlace): Promise<EtcdState> {
  const { disk, paths } = place;
  const own = await readBbolt(disk, `${paths.snapshots}/db`);
  if (!(await walExists(disk, paths.wal))) {
    throw new DataDirectoryError(
      `cannot import etcd's data directory ${paths.root}: there is no WAL in ${paths.wal}; pass ` +
        `the --wal-dir that etcd ran with, or if only ${own.path} is left, restore it with ` +
        "holdfast utl snapshot restore --skip-hash-check",
    );
  }
  let lastV2Write = 0;
  const log = await readEtcdLog(disk, paths.wal, (entry) => {
    if (V2_WRITE.test(entry.data.latin1Slice(0, Math.min(32, entry.data.length)))) {
      lastV2Write = entry.index;
    }
    return entry.index >= own.index || describesCluster(entry);
  });
  const store = await newestStore(place, own, log);
  const point = pointOf(place, store, log);
  const upTo = (index: number) => log.entries.filter((entry) => entry.index <= index);
  const v2 = await newestV2Store(place, log, point);
  const isV2Current = v2.index === point.index || log.firstIndex <= v2.index + 1;
  const isBboltAuthority = (minorOf(store.membership.version) ?? 0) > 5;
  const isV2Authority = isV2Current && !isBboltAuthority;
  const sinceV2 = upTo(point.index).filter(({ index }) => index > v2.index);
  const replayed = isV2Authority
    ? replayMembership(v2.membership, sinceV2, store.membership)
    : NOBODY;
  const isReplayed = replayed.members.length > 0 || point.index === 0;
  const membership = isReplayed ? replayed : store.membership;
  const entries = log.entries.filter(({ index }) => index > point.index);
  const lastIndex = entries.at(-1)?.index ?? point.index;
  const commit = Math.min(lastIndex, Math.max(log.hardState.commit, point.index));
  const committed = entries.filter(({ index }) => index <= commit);
  const newest = replayMembership(membership, committed, store.membership);
  const { term, vote } = log.hardState;
  // An etcdutl restore keeps the old incarnation ID, so drop it if etcd has not run since. If etcd
  // has run, it may have copied the ID to new members, which cannot tell that it is stale. All
  // members must then keep it, so that they agree.
  const changes = log.entries.filter(({ type }) => type !== EntryType.NORMAL);
  const isJustRestored =
    log.firstIndex === 1 && changes.length === log.lastIndex && changes.length > 0;
  return {
    metadata: log.metadata,
    storePath: store.path,
    point,
    membership,
    incarnation:
      (isJustRestored ? undefined : store.incarnation) ?? incarnationIn(upTo(point.index)),
    entries,
    hardState: term < point.term ? { term: point.term, vote: 0n, commit } : { term, vote, commit },
    newest,
    staleMemberIds: isBboltAuthority ? unknownToRaft(membership, log, point.index) : [],
    minorVersion: minorOf(newest.version) ?? minorOf(store.membership.version),
    hasV2Keys: v2.hasKeys || lastV2Write > v2.index,
  };
}

/** Returns a reason to refuse the import if it would make a stale member count in the quorum. */
export function staleMemberIn({ staleMemberIds: [id] }: EtcdState): string | undefined {
  if (id === undefined) return undefined;
  return (
    `member ${formatId(id)} is in etcd's member list but not in its Raft configuration, and ` +
    `would count toward the quorum; while etcd runs, use etcdctl member remove ${formatId(id)}`
  );
}

/**
 * Y of version 3.Y. Undefined for 3.0, which a cluster reports until it has decided its version.
 */
export function minorOf(version: string | undefined): number | undefined {
  return Number(/^3\.(\d+)\./.exec(version ?? "")?.[1] ?? 0) || undefined;
}

function describesCluster(entry: Entry): boolean {
  if (entry.type !== EntryType.NORMAL) return true;
  if (entry.data.length > CLUSTER_ENTRY_BYTES_MAX) return false;
  const kind = requestOf(entry)?.operation.kind;
  return kind === "clusterVersionSet" || kind === "memberAttributesSet";
}

function incarnationIn(entries: readonly Entry[]): string | undefined {
  for (const entry of entries) {
    const operation = requestOf(entry)?.operation;
    if (operation?.kind === "clusterVersionSet" && operation.incarnation !== undefined) {
      return operation.incarnation;
    }
  }
  return undefined;
}

async function readBbolt(disk: Disk, path: string): Promise<BboltState> {
  return closing(disk.open(path, "read"), async (file) => {
    const bbolt = await BboltFile.open(file);
    const bucket = async (name: string): Promise<Map<string, Buffer>> => {
      const found = new Map<string, Buffer>();
      for await (const rows of bbolt.rows(name)) {
        for (const { key, value } of rows) found.set(key.toString(), value);
      }
      return found;
    };
    const meta = await bucket("meta");
    const cluster = await bucket("cluster");
    const members = [...(await bucket("members")).values()];
    const numberOf = (name: string): number => Number(meta.get(name)?.readBigUInt64BE(0) ?? 0);
    return {
      path,
      index: numberOf(META_CONSISTENT_INDEX),
      term: numberOf(META_TERM),
      membership: {
        members: members.flatMap((value) => decodeMemberRecord(value.toString()) ?? []),
        removed: idsOf([...(await bucket("members_removed")).keys()]),
        version: cluster.get(CLUSTER_VERSION.toString())?.toString(),
      },
      incarnation: cluster.get(CLUSTER_INCARNATION.toString())?.toString(),
      hasRecords: (await bbolt.lastKey("key")) !== undefined,
    };
  });
}

/**
 * Returns the newest bbolt file. That is a received snapshot if etcd was killed after accepting it
 * from the leader but before renaming it.
 */
async function newestStore(
  { disk, paths }: DataPlace,
  own: BboltState,
  log: EtcdLog,
): Promise<BboltState> {
  const snapshot = log.snapshots.at(-1);
  if (snapshot === undefined || snapshot.index <= own.index) return own;
  const path = `${paths.snapshots}/${hex16(snapshot.index)}.snap.db`;
  if (!(await disk.exists(path))) return own;
  const received = await readBbolt(disk, path);
  return received.index > snapshot.index
    ? received
    : { ...received, index: snapshot.index, term: snapshot.term };
}

/** Returns the store's applied index and term, and checks that the WAL continues from there. */
function pointOf({ paths }: DataPlace, store: BboltState, log: EtcdLog): AppliedPoint {
  const { index } = store;
  const mismatch = (reason: string): DataDirectoryError =>
    new DataDirectoryError(
      `cannot import etcd's data directory ${paths.root}: ${store.path} ends at index ${index}, ` +
        `but ${reason}; nothing was changed; start etcd on it and stop it cleanly, or replace ` +
        "this member",
    );
  const snapshotIndex = log.snapshots.at(-1)?.index ?? 0;
  const hasGap = log.lastIndex > index && log.firstIndex > index + 1;
  if (hasGap || snapshotIndex > Math.max(index, log.lastIndex)) {
    throw mismatch(`the WAL in ${paths.wal} lacks the entries after it`);
  }
  if (index === 0 && store.hasRecords) throw mismatch("it holds keys");
  if (index === 0) return { index, term: 0 };
  const isAt = (point: AppliedPoint): boolean => point.index === index;
  const term = log.snapshots.findLast(isAt)?.term ?? log.entries.find(isAt)?.term;
  // The store has applied entries that this WAL lacks, so the WAL must be an older copy.
  if (term === undefined) throw mismatch(`the WAL in ${paths.wal} ends at index ${log.lastIndex}`);
  return { index, term };
}

/** The v2 store of the newest intact snapshot file up to `point`, or an empty one at index 0. */
async function newestV2Store(
  { disk, paths }: DataPlace,
  log: EtcdLog,
  point: AppliedPoint,
): Promise<{ index: number; membership: Membership; hasKeys: boolean }> {
  for (const record of log.snapshots.toReversed()) {
    const path = `${paths.snapshots}/${snapFileName(record)}`;
    if (record.index > point.index || !(await disk.exists(path))) continue;
    const data = decodeSnapFile(await disk.readFile(path))?.data;
    if (data === undefined || data.length === 0) continue;
    const { hasKeys, ...membership } = decodeV2Store(data);
    return { index: record.index, membership, hasKeys };
  }
  return { index: 0, membership: NOBODY, hasKeys: false };
}
