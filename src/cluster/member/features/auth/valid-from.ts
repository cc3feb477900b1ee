/**
 * Keeps across restarts the auth revision from which tokens are valid. It is not replicated state,
 * because etcd applies the same entries without it.
 */
import type { Backend } from "#backend";

export type LocalRows = Pick<Backend, "get" | "put">;

const KEY = Buffer.from("tokens-valid-from");

/**
 * The stored value, if it was written at the store's auth `revision`. Otherwise changes were
 * applied since without it, as by a restore or by etcd, and one of them may have disabled
 * authentication.
 */
export function readValidFrom(rows: LocalRows, revision: number): number {
  const [validFrom, writtenAt] = rows.get("local", KEY)?.toString().split(" ").map(Number) ?? [];
  return validFrom !== undefined && writtenAt === revision ? validFrom : revision;
}

export function writeValidFrom(rows: LocalRows, validFrom: number, revision: number): void {
  if (readValidFrom(rows, revision) === validFrom) return;
  rows.put("local", KEY, Buffer.from(`${validFrom} ${revision}`));
}
