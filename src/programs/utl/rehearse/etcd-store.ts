/**
 * Reads what etcd stored straight from its bbolt file. It does not use the import code, because
 * that code is what a rehearsal checks.
 */
import { readMeta } from "#backup";
import { assert } from "#base";
import { CliError } from "#cli";
import { hashRows } from "#mvcc";
import type { BboltFile, BucketRow } from "#snapshot";
import { AlarmType, decodeAlarmMember } from "#wire";

const SMALL_TABLES = ["alarm", "auth", "authRoles", "authUsers", "cluster", "lease"] as const;
/** Length of a revision in bucket `key`. A tombstone has one more byte. */
const REVISION_BYTES = 17;

export type SmallTable = (typeof SMALL_TABLES)[number];

export interface EtcdStore {
  readonly db: BboltFile;
  readonly revision: number;
  /**
   * The compaction revision, or -1 if there is none. Compacted records may still be in the file.
   */
  readonly compactRevision: number;
  readonly hash: number;
  readonly rows: Readonly<Record<SmallTable, readonly BucketRow[]>>;
}

export function revisionOf({ key }: BucketRow): number {
  return Number(key.readBigUInt64BE(0));
}

/** The names of the raised alarms that make etcd refuse writes. */
export function alarmsIn(rows: Iterable<BucketRow>): string[] {
  const types = Array.from(rows, ({ key }) => decodeAlarmMember(key).alarm);
  return (["NOSPACE", "CORRUPT"] as const).filter((name) => types.includes(AlarmType[name]));
}

/** Reads etcd's store from its bbolt file. Throws SnapshotCorrupt or HistoryIncomplete. */
export async function readEtcdStore(db: BboltFile): Promise<EtcdStore> {
  const rows = {} as Record<SmallTable, BucketRow[]>;
  for (const table of SMALL_TABLES) {
    rows[table] = [];
    for await (const page of db.rows(table)) {
      for (const { key, value } of page) {
        rows[table].push({ key: Buffer.from(key), value: Buffer.from(value) });
      }
    }
  }
  const { compactRevision } = await readMeta(db);
  const open = () => withoutGaps(db.rows("key"), compactRevision);
  const outcome = await hashRows({ open, revision: 0, compactRevision });
  assert(typeof outcome === "object", "the newest revision must have a hash");
  return { db, rows, compactRevision, revision: outcome.hashRevision, hash: outcome.hash };
}

export class HistoryIncomplete extends CliError {}

/**
 * Passes the key records through, and throws if a revision is missing. Such a gap suggests that the
 * file was copied while etcd wrote to it. bbolt's data pages have no checksums that would reveal
 * that.
 */
async function* withoutGaps(
  pages: AsyncIterable<readonly BucketRow[]>,
  compactRevision: number,
): AsyncGenerator<readonly BucketRow[]> {
  let last = Math.max(1, compactRevision);
  for await (const page of pages) {
    for (const row of page) {
      const revision = row.key.length < REVISION_BYTES ? Number.NaN : revisionOf(row);
      if (!(revision <= last + 1)) {
        throw new HistoryIncomplete(`etcd's store lacks revision ${last + 1}`);
      }
      last = Math.max(last, revision);
    }
    yield page;
  }
}
