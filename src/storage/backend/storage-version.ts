/**
 * The row `storageVersion` that etcd 3.6 and later keep in bucket `meta`. Holdfast derives the row
 * from the cluster version when it writes a snapshot, instead of storing it.
 */
import type { Row } from "./types.ts";

const STORAGE_VERSION_KEY = Buffer.from("storageVersion");
const FIRST_MINOR = 6;

/**
 * Adjusts `storageVersion` in the rows of `meta` to the cluster version, for a snapshot. Returns
 * the rows unchanged while the cluster version is undecided.
 */
export function withStorageVersion(rows: Row[], clusterVersion: Buffer | undefined): Row[] {
  const minor = Number(/^3\.(\d+)\./.exec(clusterVersion?.toString() ?? "")?.[1] ?? 0);
  if (minor === 0) return rows;
  const others = rows.filter(({ key }) => !key.equals(STORAGE_VERSION_KEY));
  if (minor < FIRST_MINOR) return others;
  const row = { key: STORAGE_VERSION_KEY, value: Buffer.from(`3.${minor}.0`) };
  return [...others, row].sort((a, b) => a.key.compare(b.key));
}
