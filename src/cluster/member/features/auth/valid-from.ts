/**
 * Keeps across restarts the auth revision from which tokens are valid. It is not replicated state,
 * because etcd and older releases apply the same entries without it.
 */
import type { Backend } from "#backend";

export type LocalRows = Pick<Backend, "get" | "put">;

const KEY = Buffer.from("tokens-valid-from");

/**
 * The stored value, if it was written at the store's auth `revision`. Otherwise a restore or an
 * older release has applied changes since, and one of them may have disabled authentication.
 */
export function readValidFrom(rows: LocalRows, revision: number): number {
  const [validFrom, writtenAt] = rows.get("local", KEY)?.toString().split(" ").map(Number) ?? [];
  return validFrom !== undefined && writtenAt === revision ? validFrom : revision;
}

export function writeValidFrom(rows: LocalRows, validFrom: number, revision: number): void {
  if (readValidFrom(rows, revision) === validFrom) return;
  rows.put("local", KEY, Buffer.from(`${validFrom} ${revision}`));
}
