/**
 * Compares a Holdfast store with etcd's. The reported differences never reveal a key, value, user
 * or password.
 */
import { type Backend, scanAll } from "#backend";
import type { Store } from "#mvcc";
import type { BucketRow } from "#snapshot";
import { AuthRoleRowSchema, AuthUserRowSchema, decodeLeaseRecord, decodeMessage } from "#wire";
import { type EtcdStore, revisionOf, type SmallTable } from "./etcd-store.ts";

/** etcd raises a short lease TTL to 1.5 election timeouts, which is at most this many seconds. */
const RAISED_TTL_SECONDS_MAX = 75;

export interface Difference {
  readonly text: string;
  /** The first revision at which the key history differs, if it does. */
  readonly revision?: number;
}

/** Whether Holdfast's row is equivalent to etcd's row. A row that one side lacks is undefined. */
export type RowRule = (ours: Buffer | undefined, etcds: Buffer | undefined, key: Buffer) => boolean;
export type Rules = Partial<Record<SmallTable, RowRule>>;

const NOUNS: Readonly<Partial<Record<SmallTable, string>>> = {
  alarm: "alarms",
  auth: "authentication settings",
  authRoles: "roles",
  authUsers: "users",
  lease: "leases",
};

export const sameBytes: RowRule = (ours, etcds) =>
  ours === undefined || etcds === undefined ? ours === etcds : ours.equals(etcds);

function sameView(view: (row: Buffer) => unknown): RowRule {
  return (ours, etcds) =>
    JSON.stringify(ours && view(ours)) === JSON.stringify(etcds && view(etcds));
}

/**
 * How to compare a freshly imported store with etcd's. Rows must be identical, except that
 * Holdfast's own extra row in the table `auth` is ignored.
 */
export const IMPORTED: Rules = {
  auth: (ours, etcds, key) => key.toString().startsWith("holdfast") || sameBytes(ours, etcds, key),
  authRoles: sameBytes,
  authUsers: sameBytes,
  lease: sameBytes,
};

/** Compares two lease rows. Ignores the remaining TTL, which etcd stores only if a flag is set. */
export const sameLease: RowRule = (ours, etcds) => {
  if (ours === undefined || etcds === undefined) return ours === etcds;
  const [ttl, wanted] = [decodeLeaseRecord(ours).ttlSeconds, decodeLeaseRecord(etcds).ttlSeconds];
  return ttl === wanted || (ttl < wanted && wanted <= RAISED_TTL_SECONDS_MAX);
};

export function isAuthSwitch(key: Buffer): boolean {
  return key.toString() === "authEnabled";
}

/**
 * Rules that compare users and roles by content, since the two sides may encode them differently.
 */
export function authRules(withPasswords: boolean): Rules {
  return {
    auth: (ours, etcds, key) => !isAuthSwitch(key) || (ours?.[0] === 1) === (etcds?.[0] === 1),
    authUsers: sameView((row) => {
      const { roles, options, password } = decodeMessage(AuthUserRowSchema, row);
      return [roles, options?.noPassword === true, withPasswords && password];
    }),
    // Sort the permissions, because etcd stores those with the same key in no fixed order.
    authRoles: sameView((row) =>
      decodeMessage(AuthRoleRowSchema, row)
        .keyPermission.map((permission) => JSON.stringify(permission))
        .sort(),
    ),
  };
}

/**
 * Compares the two stores' keys and history, their HashKV, and each table that has a RowRule. With
 * `isCopy`, Holdfast's store must also contain the compacted records that etcd has not deleted yet.
 */
export async function compare(
  etcd: EtcdStore,
  { backend, store }: { readonly backend: Backend; readonly store: Store },
  rules: Rules,
  isCopy = false,
): Promise<Difference[]> {
  const tables = Object.entries(rules) as [SmallTable, RowRule][];
  const differences = tables.flatMap(([table, rule]) => {
    const count = differingRows(etcd, backend, table, rule);
    return count === 0 ? [] : [{ text: `${count} of the ${NOUNS[table]} differ from etcd's` }];
  });
  const optionalUpTo = isCopy ? 0 : etcd.compactRevision;
  const revision = await firstDifferentRevision(etcd.db, scanAll(backend, "key"), optionalUpTo);
  const keys =
    revision === undefined
      ? await compareTotals(etcd, store)
      : { revision, text: `the keys differ from etcd's at revision ${revision}` };
  return keys === undefined ? differences : [keys, ...differences];
}

function differingRows(
  etcd: EtcdStore,
  backend: Backend,
  table: SmallTable,
  rule: RowRule,
): number {
  const etcds = new Map(etcd.rows[table].map((row) => [row.key.latin1Slice(), row]));
  let count = 0;
  for (const { key, value } of scanAll(backend, table)) {
    if (!rule(value, etcds.get(key.latin1Slice())?.value, key)) count += 1;
    etcds.delete(key.latin1Slice());
  }
  for (const { key, value } of etcds.values()) if (!rule(undefined, value, key)) count += 1;
  return count;
}

async function compareTotals(etcd: EtcdStore, store: Store): Promise<Difference | undefined> {
  const outcome = await store.hashKv(0);
  for (const [what, ours, etcds] of [
    ["the revision", store.currentRevision, etcd.revision],
    ["the compacted revision", store.compactRevision, etcd.compactRevision],
    ["HashKV", typeof outcome === "object" ? outcome.hash : outcome, etcd.hash],
  ] as const) {
    if (ours !== etcds) return { text: `${what} is ${ours}, and etcd's is ${etcds}` };
  }
  return undefined;
}

/**
 * The first revision at which the stores' key records differ. A record up to `optionalUpTo` may be
 * missing on one side, because either store may not have finished its compaction. The HashKV
 * comparison checks the records that a compaction must keep.
 */
async function firstDifferentRevision(
  db: EtcdStore["db"],
  ours: Iterator<BucketRow, void>,
  optionalUpTo: number,
): Promise<number | undefined> {
  const isRequired = (row: BucketRow): boolean => revisionOf(row) > optionalUpTo;
  let own = ours.next().value;
  for await (const page of db.rows("key")) {
    for (const row of page) {
      for (; own && own.key.compare(row.key) < 0; own = ours.next().value) {
        if (isRequired(own)) return revisionOf(own);
      }
      if (own && own.key.equals(row.key)) {
        if (!own.value.equals(row.value)) return revisionOf(row);
        own = ours.next().value;
      } else if (isRequired(row)) return revisionOf(row);
    }
  }
  for (; own; own = ours.next().value) if (isRequired(own)) return revisionOf(own);
  return undefined;
}
