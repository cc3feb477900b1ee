/** Finds out whether the backups that a member finds in its location are encrypted. */
import { errorText } from "#base";
import type { Chain } from "../location/chain.ts";
import { listIncarnations } from "../restore/locate.ts";
import { encodingOf } from "../format/names.ts";
import type { BackupParts } from "../types.ts";

/** Whether the most recently written file of `chains` is encrypted. */
export function endsEncrypted(chains: readonly Chain[]): boolean {
  let newest = { name: "", timeMs: Number.NEGATIVE_INFINITY };
  for (const { snapshots, segments } of chains) {
    for (const file of [...snapshots, ...segments]) if (file.timeMs >= newest.timeMs) newest = file;
  }
  return encodingOf(newest.name).isEncrypted;
}

/**
 * Lists all backups in the location for a member that is new to it. Returns none if the member's
 * `directory` already exists. Never rejects.
 */
export async function listForeignBackups(
  { location: opened, logger, settings: { location } }: BackupParts,
  directory: string,
): Promise<readonly Chain[]> {
  try {
    if ((await opened.store.list("")).directories.includes(directory)) return [];
    const incarnations = await listIncarnations(opened);
    return incarnations.flatMap(({ chains }) => chains);
  } catch (error) {
    const fields = { location, error: errorText(error) };
    logger.warn("cannot check the backup location for backups of other clusters", fields);
    return [];
  }
}
