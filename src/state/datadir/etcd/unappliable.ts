/** Finds an entry at the end of etcd's WAL that would stop a member after the import. */
import { KEY_BYTES_MAX } from "#backend";
import { type AuthRequest, type Entry, EntryType } from "#wire";
import { requestOf } from "../replay.ts";

export function addsLongName(request: AuthRequest): boolean {
  const isAdd = request.type === "userAdd" || request.type === "roleAdd";
  return isAdd && Buffer.byteLength(request.name) > KEY_BYTES_MAX;
}

/** Describes the first entry that Holdfast cannot apply, and what to do about it. */
export function unappliableIn(entries: readonly Entry[]): string | undefined {
  for (const entry of entries) {
    if (entry.type !== EntryType.NORMAL || entry.data.length === 0) continue;
    const remedy = "write any key, stop etcd cleanly, and try again";
    const operation = requestOf(entry)?.operation;
    if (operation === undefined) return `Holdfast cannot decode entry ${entry.index}; ${remedy}`;
    if (operation.kind !== "auth" || !addsLongName(operation.auth)) continue;
    return (
      `entry ${entry.index} adds a user or role with a name of over ${KEY_BYTES_MAX} bytes; ` +
      `delete it in etcd, ${remedy}`
    );
  }
  return undefined;
}
