/** Warns when a member's state or settings do not fit the backups that it finds. */
import { errorText } from "#base";
import type { Chain } from "./chain.ts";
import { historyOf, readHistoryName } from "./directory-names.ts";
import { listIncarnations } from "./locate.ts";
import { encodingOf } from "./names.ts";
import type { BackupParts } from "./types.ts";

/** Whether the most recently written file of `chains` is encrypted. */
export function endsEncrypted(chains: readonly Chain[]): boolean {
  let newest = { name: "", timeMs: Number.NEGATIVE_INFINITY };
  for (const { snapshots, segments } of chains) {
    for (const file of [...snapshots, ...segments]) if (file.timeMs >= newest.timeMs) newest = file;
  }
  return encodingOf(newest.name).isEncrypted;
}

/**
 * Warns if the cluster started empty beside the backups of an earlier one that had data.
 * Call it before the member's backup `directory` is created. `revision` is the member's at startup,
 * which exceeds the earlier backups' if the cluster was restored from them. Resolves with the
 * backups that it listed, and never rejects.
 */
export async function warnOfForeignBackups(
  { location: opened, logger, settings: { location } }: BackupParts,
  directory: string,
  revision: number,
): Promise<readonly Chain[]> {
  try {
    if ((await opened.store.list("")).directories.includes(directory)) return [];
    const incarnations = await listIncarnations(opened);
    for (const { id, lastRevision, lastMs } of incarnations) {
      if (id === readHistoryName(historyOf(directory)).incarnation || lastRevision <= revision)
        continue;
      logger.warn(
        "this cluster started without the data in its backup location; if it lost its data, stop it and restore",
        {
          location,
          revision,
          "backup-incarnation": id,
          "backup-revision": lastRevision,
          "backup-time": new Date(lastMs).toISOString(),
          "restore-command": `holdfast utl snapshot restore --from ${location} --incarnation ${id} --data-dir NEW`,
        },
      );
    }
    return incarnations.flatMap(({ chains }) => chains);
  } catch (error) {
    const fields = { location, error: errorText(error) };
    logger.warn("cannot check the backup location for backups of other clusters", fields);
    return [];
  }
}
