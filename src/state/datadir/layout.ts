/**
 * Every entry of a data or WAL directory.
 *
 * A path is relative to the data directory, unless it begins with `<wal>`, the WAL directory, or
 * `<any>`, any directory in either. `*` stands for a part of a name. A directory ends in `/`, and
 * includes its contents unless they are listed separately. While an entry is written, its name may
 * end in .tmp.
 */
import { DATA_NAMES } from "#io";

/**
 * What an operation does with an entry. "moves": it renames the entry to set it aside. "refuses":
 * it does not run while the entry exists.
 */
type Fate = "keeps" | "moves" | "removes" | "refuses";
/**
 * What a restore does with an entry. "agent" means "keeps" if a running agent or a starting member
 * restores into its own directory, and "refuses" otherwise.
 */
type RestoreFate = "keeps" | "agent" | "refuses";
/**
 * `owner` is the module that writes the entry. The last three columns say what happens to it in a
 * restore, in an export to etcd, and when the member is moved aside. Moving aside includes
 * everything in `member`.
 */
type Row = readonly [path: string, owner: string, restore: RestoreFate, toEtcd: Fate, aside: Fate];

export const QUARANTINE_MARK = ".quarantine-";
const { lock, lostAndFound, member, format, store, wal, snap } = DATA_NAMES;

/** The first row that matches a path applies. */
const ROWS = {
  // `lock/holder` carries an OFD lock and names its last holder. It is removed on release, except
  // in a backup directory.
  lock: [`<any>/${lock}/`, "host", "keeps", "keeps", "keeps"],
  lostAndFound: [`<any>/${lostAndFound}/`, "file system", "keeps", "keeps", "keeps"],
  // Has a name only on a file system without O_TMPFILE.
  writeCheck: ["<any>/write-check.tmp", "datadir", "keeps", "keeps", "keeps"],

  member: [`${member}/`, "datadir", "refuses", "keeps", "moves"],
  // An export moves the format file first, because no Holdfast tool accepts a directory without it.
  // The layout's version. 2 allows compressed values.
  format: [`member/${format}`, "datadir", "refuses", "moves", "moves"],
  store: [`member/${store}/`, "backend", "refuses", "moves", "moves"],
  // LMDB, numbered by defragmentation.
  storeFile: ["member/store/data-*.mdb*", "backend", "refuses", "moves", "moves"],
  // Counts unclean exits.
  storeInUse: ["member/store/in-use", "backend", "refuses", "moves", "moves"],
  // A checkpoint of the key index.
  checkpoint: ["member/store/index-*.ckpt", "mvcc", "refuses", "moves", "moves"],
  // An unfinished snapshot install leaves this and the next.
  incoming: ["member/store.incoming/", "datadir", "refuses", "removes", "moves"],
  replaced: ["member/store.old/", "datadir", "refuses", "removes", "moves"],
  damagedStore: ["member/store.damaged-*/", "datadir", "refuses", "keeps", "moves"],
  // This and the peers' watermarks detect a disk rollback.
  bootEpoch: ["member/epoch", "member", "refuses", "moves", "moves"],
  watermarks: ["member/floors", "member", "refuses", "moves", "moves"],
  // The last known members.
  peers: ["member/peers.json", "member", "refuses", "moves", "moves"],
  // Marks that the last start had --force-new-cluster.
  forced: ["member/forced", "member", "refuses", "moves", "moves"],
  // The creation time of `member/` and the peer URLs of the last start, which reveal a copy.
  birth: ["member/birth", "member", "refuses", "moves", "moves"],
  address: ["member/address.json", "server", "refuses", "moves", "moves"],
  // Without an agent: the cluster that an operator has chosen in the place of this one.
  replacedBy: ["member/replaced-by.json", "server", "refuses", "moves", "moves"],
  // The other side of a split, for which this member waits.
  waitsFor: ["member/waits-for.json", "server", "refuses", "moves", "moves"],
  // An imported member's etcd version.
  compat: ["member/compat", "datadir", "refuses", "moves", "moves"],
  // When a replica was last current.
  replica: ["member/replica.json", "member", "refuses", "keeps", "moves"],
  // What other hosts revoke.
  revocations: ["member/revocations.json", "server", "refuses", "keeps", "moves"],
  // The last 500 repair events.
  eventLog: ["member/care.jsonl", "integrity", "refuses", "keeps", "moves"],
  divergence: ["member/diverge-*.json", "integrity", "refuses", "keeps", "moves"],
  // Reveals truncated backups. It may be deleted.
  backupSizes: ["member/backup-sizes", "backup", "refuses", "keeps", "moves"],
  // For `holdfast disaster`.
  backupLocation: ["member/backup-location", "backup", "refuses", "keeps", "moves"],
  // Marks that backups are paused because only other members encrypt.
  backupHold: ["member/backup-hold", "backup", "refuses", "keeps", "moves"],
  // Exempts a quarantined copy from pruning.
  waived: ["member/waived", "datadir", "refuses", "keeps", "moves"],
  snapshots: [`member/${snap}/`, "datadir", "refuses", "keeps", "moves"],
  partialSnapshot: ["member/snap/*.part", "datadir", "refuses", "keeps", "moves"],
  receivedSnapshot: ["member/snap/*.snap.db", "datadir", "refuses", "moves", "moves"],
  etcdSnapshot: ["member/snap/*.snap", "datadir", "refuses", "moves", "moves"],
  // A hard link to the store, or a directory before the first start. Either makes etcd exit.
  etcdStore: ["member/snap/db/", "datadir", "refuses", "moves", "moves"],
  strayEtcdStore: ["member/snap/db.left-by-etcd*", "datadir", "refuses", "keeps", "moves"],
  otherStore: ["member/snap/db.replaced*", "datadir", "refuses", "keeps", "moves"],
  wal: [`member/${wal}/`, "wal", "refuses", "keeps", "moves"],

  // Despite its name, the journal also covers moves and recoveries.
  journal: [DATA_NAMES.journal, "datadir", "refuses", "removes", "removes"],
  // Makes etcd exit while renames are unfinished.
  guardStandIn: ["proxy", "datadir", "refuses", "removes", "removes"],
  // The new identity of a member that is being replaced.
  rejoin: ["rejoin.json", "member", "refuses", "refuses", "moves"],
  // Left by a release before 0.9.0, and not read.
  oldFlags: ["used-flags", "member", "keeps", "keeps", "keeps"],
  restoreMark: ["restore.unfinished", "datadir", "refuses", "refuses", "keeps"],
  restoreScratch: ["restore.scratch/", "backup", "keeps", "refuses", "keeps"],
  // The state that a running `holdfast disaster restore` offers.
  restoreDraft: ["restore.draft-*/", "disaster", "agent", "keeps", "keeps"],
  // An unfinished `holdfast disaster recover`.
  recoveryDraft: ["disaster.draft/", "disaster", "refuses", "keeps", "keeps"],
  // This and the next are the unfinished renames of older releases.
  oldRecovery: [`${DATA_NAMES.oldRecovery}/`, "disaster", "refuses", "removes", "removes"],
  oldMove: [DATA_NAMES.oldMove, "fleet", "agent", "removes", "removes"],
  agentState: ["agent.json", "fleet", "agent", "keeps", "keeps"],
  // The socket of `holdfast disaster`. Without an agent, it is open only while the request exists.
  agentSocket: ["agent.sock", "disaster", "keeps", "keeps", "keeps"],
  socketRequest: ["disaster.request", "disaster", "keeps", "keeps", "keeps"],
  fixtures: ["fixtures/", "server", "agent", "keeps", "keeps"],
  selfSigned: ["fixtures/*/*.pem", "host", "agent", "keeps", "keeps"],
  // Marks a finished TLS transition.
  secretOnly: ["fixtures/cluster-secret-only", "server", "agent", "keeps", "keeps"],
  quarantinedMember: [`member${QUARANTINE_MARK}*/`, "datadir", "agent", "keeps", "keeps"],
  quarantinedFile: [`*${QUARANTINE_MARK}*`, "datadir", "agent", "keeps", "keeps"],
  quarantinedWal: [`<wal>/*${QUARANTINE_MARK}*`, "datadir", "agent", "keeps", "keeps"],
  beforeRecovery: ["<any>/before-disaster-*/", "disaster", "agent", "keeps", "keeps"],
  // What a conversion replaced.
  beforeImport: ["<any>/*.before-import-*/", "datadir", "refuses", "keeps", "keeps"],
  beforeExport: ["<any>/*.before-export-*/", "datadir", "refuses", "keeps", "keeps"],
  // An unfinished conversion.
  staged: ["<any>/*.converting/", "datadir", "refuses", "removes", "moves"],

  segment: ["<wal>/*.wal", "wal", "refuses", "moves", "moves"],
  nextSegment: ["<wal>/*.tmp", "wal", "refuses", "moves", "moves"],
  // A copy of a segment with a torn tail.
  tornSegment: ["<wal>/*.broken", "wal", "refuses", "moves", "moves"],
  damagedWal: ["<wal>/*.damaged-*", "datadir", "refuses", "keeps", "moves"],
  // The new WAL of a recovery, in or beside the WAL directory, and the old one.
  walDraft: ["<wal>/disaster/", "disaster", "refuses", "keeps", "keeps"],
  walDraftBeside: ["<wal>.disaster/", "disaster", "keeps", "keeps", "keeps"],
  walKeptBeside: ["<wal>.before-disaster-*/", "disaster", "keeps", "keeps", "keeps"],
} as const satisfies Record<string, Row>;

type Kind = keyof typeof ROWS;
type Pattern = `${string}${"*" | "<"}${string}`;
type FixedKind = { [K in Kind]: (typeof ROWS)[K][0] extends Pattern ? never : K }[Kind];

/** The paths of the entries whose names have no wildcard. */
export type DataDirectory = Readonly<Record<FixedKind | "root", string>>;

export const ENTRIES = Object.entries<Row>(ROWS).map(([kind, row]) => {
  const [declared, owner, restore, toEtcd, aside] = row;
  const path = declared.replace(/\/$/, "");
  const source = path.replace(/[.+]/g, "\\$&").replaceAll("*", "[^/]*");
  const pattern = new RegExp(`^${source.replace("<any>/", "(.*/)?")}$`);
  return { kind: kind as Kind, declared, path, pattern, owner, restore, toEtcd, aside };
});
export type DataEntry = (typeof ENTRIES)[number];

/** Computes the paths in a data directory, without touching the disk. */
export function pathsOf(root: string, walDirectory?: string): DataDirectory {
  const fixed = ENTRIES.filter(({ path }) => !/[*<]/.test(path));
  const paths = Object.fromEntries(fixed.map(({ kind, path }) => [kind, `${root}/${path}`]));
  return { ...paths, root, wal: walDirectory ?? paths["wal"] } as DataDirectory;
}

/** The last part of an entry's path, with `parts` in place of its wildcards. */
export function entryName(kind: Kind, ...parts: string[]): string {
  return ROWS[kind][0].replace(/^.*\/(?=.)|\/$/g, "").replaceAll("*", () => parts.shift() ?? "");
}

/** Finds the entry for a path in the notation of ROWS, such as "<wal>/0.tmp". */
export function entryAt(path: string): DataEntry | undefined {
  return ENTRIES.find(({ pattern }) => pattern.test(path));
}

/** The entries directly in `directory`, in the table's order. "" is the data directory. */
export function entriesIn(directory: "" | "member/"): DataEntry[] {
  return ENTRIES.filter(({ kind, path }) => path === directory + entryName(kind));
}
