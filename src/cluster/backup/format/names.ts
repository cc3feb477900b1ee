/**
 * File names of backups. A name holds all that is needed to plan a restore, and a file gets its
 * name only when it is complete, synced and verified.
 *
 *   2026-11-21T15:04:05.123Z_etcd_r300001_i300017.db          a snapshot
 *   2026-11-21T15:04:15.482Z_log_r300451_i300018-300468.wal   an archived WAL file
 *   2026-11-21T15:04:15.482Z_lineage_i300468_wal_b912.json    its lineage (lineage-files.ts)
 *
 * The time and revision (r) are those of the state at the end of the file. The log indices (i) are
 * the last one in a snapshot, or the first and last in a WAL file.
 *
 * `.zst` and then `.age` are appended for compression and encryption. A WAL file has a fingerprint
 * of its last entry (`_e1a2b3c4d`), which members compare with their own log. If a name lacks it,
 * they read the file.
 */
export interface SnapshotFileName {
  readonly kind: "snapshot";
  readonly name: string;
  readonly timeMs: number;
  readonly revision: number;
  readonly index: number;
}

export interface SegmentFileName {
  readonly kind: "segment";
  readonly name: string;
  readonly timeMs: number;
  /** The store's revision after the file's last entry. */
  readonly revision: number;
  readonly first: number;
  readonly last: number;
  readonly fingerprint?: string;
}

export interface Encoding {
  readonly isCompressed: boolean;
  readonly isEncrypted: boolean;
}

const PLAIN: Encoding = { isCompressed: false, isEncrypted: false };
const ENCODING_SUFFIX = /(\.zst)?(\.age)?$/;

export function isPlain({ isCompressed, isEncrypted }: Encoding): boolean {
  return !isCompressed && !isEncrypted;
}

export function encodingOf(name: string): Encoding {
  return { isCompressed: /\.zst(\.age)?$/.test(name), isEncrypted: name.endsWith(".age") };
}

/** The file's name without `.zst` and `.age`, as after `age -d` and `zstd -d`. */
export function plainNameOf(name: string): string {
  return name.replace(ENCODING_SUFFIX, "");
}

function suffixOf({ isCompressed, isEncrypted }: Encoding): string {
  return (isCompressed ? ".zst" : "") + (isEncrypted ? ".age" : "");
}

/** The suffix of a file that is still being written. */
export const PART_SUFFIX = ".part";

const TIME = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z)_/;
const SNAPSHOT = /^_etcd_r(\d{1,16})_i(\d{1,16})\.db$/;
const SEGMENT = /^_log_r(\d{1,16})_i(\d{1,16})-(\d{1,16})(?:_e([0-9a-f]{8}))?\.wal$/;

export function nameSnapshotFile(
  given: Omit<SnapshotFileName, "kind" | "name">,
  encoding = PLAIN,
): SnapshotFileName {
  const name = `${formatTime(given.timeMs)}_etcd_r${given.revision}_i${given.index}.db`;
  return { kind: "snapshot", name: name + suffixOf(encoding), ...given };
}

export function nameSegmentFile(
  given: Omit<SegmentFileName, "kind" | "name">,
  encoding = PLAIN,
): SegmentFileName {
  const { timeMs, revision, first, last, fingerprint } = given;
  const tail = fingerprint === undefined ? "" : `_e${fingerprint}`;
  const name = `${formatTime(timeMs)}_log_r${revision}_i${first}-${last}${tail}.wal`;
  return { kind: "segment", name: name + suffixOf(encoding), ...given };
}

/** Parses a backup's file name. Returns undefined for any other name. */
export function readName(name: string): SnapshotFileName | SegmentFileName | undefined {
  const time = TIME.exec(name)?.[1];
  const timeMs = time === undefined ? Number.NaN : Date.parse(time);
  if (time === undefined || Number.isNaN(timeMs)) return undefined;
  const rest = plainNameOf(name).slice(time.length);
  const snapshot = SNAPSHOT.exec(rest);
  if (snapshot !== null)
    return {
      kind: "snapshot",
      name,
      timeMs,
      revision: Number(snapshot[1]),
      index: Number(snapshot[2]),
    };
  const segment = SEGMENT.exec(rest);
  if (segment === null) return undefined;
  const [revision, first, last] = segment.slice(1).map(Number) as [number, number, number];
  if (first > last) return undefined;
  const fingerprint = segment[4];
  return {
    kind: "segment",
    name,
    timeMs,
    revision,
    first,
    last,
    ...(fingerprint && { fingerprint }),
  };
}

export interface LineageFileName {
  readonly kind: "lineage";
  readonly timeMs: number;
  readonly index: number;
  /**
   * The backup file's original form and size. An operator may have unpacked or compressed it since.
   */
  readonly written?: Written;
}

interface Written {
  /** The file's kind and encoding, as returned by `formOf`. */
  readonly form: string;
  readonly bytes: number;
}

/** The kind and encoding of a backup file, such as "db" or "wal-zst-age". */
export function formOf(name: string): string {
  return name.slice(plainNameOf(name).lastIndexOf(".") + 1).replaceAll(".", "-");
}

export function nameLineageFile(timeMs: number, index: number, written?: Written): string {
  const size = written === undefined ? "" : `_${written.form}_b${written.bytes}`;
  return `${formatTime(timeMs)}_lineage_i${index}${size}.json`;
}

/** Parses the name of a lineage file. Returns undefined for any other name. */
export function readLineageName(name: string): LineageFileName | undefined {
  const [, time = "", index, form, bytes] =
    /^(.{24})_lineage_i(\d{1,16})(?:_([a-z-]+)_b(\d{1,16}))?\.json$/.exec(name) ?? [];
  const timeMs = Date.parse(time);
  if (index === undefined || Number.isNaN(timeMs)) return undefined;
  const size = form !== undefined && { written: { form, bytes: Number(bytes) } };
  return { kind: "lineage", timeMs, index: Number(index), ...size };
}

export function formatTime(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

/** Parses a backup file name with a suffix such as `.gz`. The result's `name` keeps the suffix. */
export function readCompressedName(name: string): SnapshotFileName | SegmentFileName | undefined {
  const plain = /^(.+)\.(?:gz|xz|bz2|lz4|zip)$/.exec(name)?.[1];
  const found = plain === undefined ? undefined : readName(plain);
  return found && { ...found, name };
}
