/**
 * Records when a replica last had every committed write. Only a replica that has caught up once has
 * this file. It is read by a replica that starts without a leader, and by `holdfast disaster`.
 */
import { parseJsonObject } from "#base";
import type { Disk } from "#io";
import type { DataDirectory } from "./layout.ts";
import { unsealed, writeSealed } from "./sealed-file.ts";
import { readWhole } from "./whole-file.ts";

/** Durably records that the replica was up to date at `wallMs`, by this host's clock. */
export function writeCurrentAt(disk: Disk, paths: DataDirectory, wallMs: number): Promise<void> {
  return writeSealed(disk, paths.replica, JSON.stringify({ currentAtMs: Math.floor(wallMs) }));
}

/** Reads when the replica was last up to date. Undefined if the file is missing or corrupt. */
export async function readCurrentAt(disk: Disk, paths: DataDirectory): Promise<number | undefined> {
  const bytes = await readWhole(disk, paths.replica);
  const { currentAtMs } = parseJsonObject((bytes && unsealed(bytes)) ?? "") ?? {};
  return typeof currentAtMs === "number" ? currentAtMs : undefined;
}
