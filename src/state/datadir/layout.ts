/**
 * Every entry of a data or WAL directory. docs/internals/storage.md says what each holds.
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
  lock: [`<any>/${lock}/`, "host", "keeps", "keeps", "keeps"],
  lostAndFound: [`<any>/${lostAndFound}/`, "file system", "keeps", "keeps", "keeps"],
  writeCheck: ["<any>/write-check.tmp", "datadir", "keeps", "keeps", "keeps"],

  member: [`${member}/`, "datadir", "refuses", "keeps", "moves"],
  // An export moves the format file first, because no Holdfast tool accepts a directory without it.
  format: [`member/${format}`, "datadir", "refuses", "moves", "moves"],
  store: [`member/${store}/`, "backend", "refuses", "moves", "moves"],
  storeFile: ["member/store/data-*.mdb*", "backend", "refuses", "moves", "moves"],
  storeInUse: ["member/store/in-use", "backend", "refuses", "moves", "moves"],
  checkpoint: ["member/store/index-*.ckpt", "mvcc", "refuses", "moves", "moves"],
  incoming: ["member/store.incoming/", "datadir", "refuses", "removes", "moves"],
  replaced: ["member/store.old/", "datadir", "refuses", "removes", "moves"],
  damagedStore: ["member/store.damaged-*/", "datadir", "refuses", "keeps", "moves"],
  bootEpoch: ["member/epoch", "member", "refuses", "moves", "moves"],
  watermarks: ["member/floors", "member", "refuses", "moves", "moves"],
  peers: ["member/peers.json", "member", "refuses", "moves", "moves"],
  forced: ["member/forced", "member", "refuses", "moves", "moves"],
  birth: ["member/birth", "member", "refuses", "moves", "moves"],
  address: ["member/address.json", "server", "refuses", "moves", "moves"],
  replacedBy: ["member/replaced-by.json", "server", "refuses", "moves", "moves"],
  waitsFor: ["member/waits-for.json", "server", "refuses", "moves", "moves"],
  compat: ["member/compat", "datadir", "refuses", "moves", "moves"],
  replica: ["member/replica.json", "member", "refuses", "keeps", "moves"],
  revocations: ["member/revocations.json", "server", "refuses", "keeps", "moves"],
  eventLog: ["member/care.jsonl", "integrity", "refuses", "keeps", "moves"],
  divergence: ["member/diverge-*.json", "integrity", "refuses", "keeps", "moves"],
  backupSizes: ["member/backup-sizes", "backup", "refuses", "keeps", "moves"],
  backupLocation: ["member/backup-location", "backup", "refuses", "keeps", "moves"],
  backupHold: ["member/backup-hold", "backup", "refuses", "keeps", "moves"],
  waived: ["member/waived", "datadir", "refuses", "keeps", "moves"],
  snapshots: [`member/${snap}/`, "datadir", "refuses", "keeps", "moves"],
  partialSnapshot: ["member/snap/*.part", "datadir", "refuses", "keeps", "moves"],
  receivedSnapshot: ["member/snap/*.snap.db", "datadir", "refuses", "moves", "moves"],
  etcdSnapshot: ["member/snap/*.snap", "datadir", "refuses", "moves", "moves"],
  etcdStore: ["member/snap/db/", "datadir", "refuses", "moves", "moves"],
  strayEtcdStore: ["member/snap/db.left-by-etcd*", "datadir", "refuses", "keeps", "moves"],
  otherStore: ["member/snap/db.replaced*", "datadir", "refuses", "keeps", "moves"],
  wal: [`member/${wal}/`, "wal", "refuses", "keeps", "moves"],

  // Despite its name, the journal also covers moves and recoveries.
  journal: ["conversion.json", "datadir", "refuses", "removes", "removes"],
  guardStandIn: ["proxy", "datadir", "refuses", "removes", "removes"],
  rejoin: ["rejoin.json", "member", "refuses", "refuses", "moves"],
  oldFlags: ["used-flags", "member", "keeps", "keeps", "keeps"],
  restoreMark: ["restore.unfinished", "datadir", "refuses", "refuses", "keeps"],
  restoreScratch: ["restore.scratch/", "backup", "keeps", "refuses", "keeps"],
  restoreDraft: ["restore.draft-*/", "disaster", "agent", "keeps", "keeps"],
  recoveryDraft: ["disaster.draft/", "disaster", "refuses", "keeps", "keeps"],
  oldRecovery: ["disaster.ready/", "disaster", "refuses", "removes", "removes"],
  oldMove: ["agent.moving", "fleet", "agent", "removes", "removes"],
  agentState: ["agent.json", "fleet", "agent", "keeps", "keeps"],
  agentSocket: ["agent.sock", "disaster", "keeps", "keeps", "keeps"],
  socketRequest: ["disaster.request", "disaster", "keeps", "keeps", "keeps"],
  fixtures: ["fixtures/", "server", "agent", "keeps", "keeps"],
  selfSigned: ["fixtures/*/*.pem", "host", "agent", "keeps", "keeps"],
  secretOnly: ["fixtures/cluster-secret-only", "server", "agent", "keeps", "keeps"],
  quarantinedMember: [`member${QUARANTINE_MARK}*/`, "datadir", "agent", "keeps", "keeps"],
  quarantinedFile: [`*${QUARANTINE_MARK}*`, "datadir", "agent", "keeps", "keeps"],
  quarantinedWal: [`<wal>/*${QUARANTINE_MARK}*`, "datadir", "agent", "keeps", "keeps"],
  beforeRecovery: ["<any>/before-disaster-*/", "disaster", "agent", "keeps", "keeps"],
  beforeImport: ["<any>/*.before-import-*/", "datadir", "refuses", "keeps", "keeps"],
  beforeExport: ["<any>/*.before-export-*/", "datadir", "refuses", "keeps", "keeps"],
  staged: ["<any>/*.converting/", "datadir", "refuses", "removes", "moves"],

  segment: ["<wal>/*.wal", "wal", "refuses", "moves", "moves"],
  nextSegment: ["<wal>/*.tmp", "wal", "refuses", "moves", "moves"],
  tornSegment: ["<wal>/*.broken", "wal", "refuses", "moves", "moves"],
  damagedWal: ["<wal>/*.damaged-*", "datadir", "refuses", "keeps", "moves"],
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
