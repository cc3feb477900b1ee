/** Warns when a cluster starts empty beside the backups of an earlier one that had data. */
import { incarnationOf } from "./incarnations.ts";
import { listIncarnations } from "./locate.ts";
import type { BackupParts } from "./types.ts";

/**
 * Call it before the member's backup `directory` is created. `revision` is the member's at startup,
 * which exceeds the earlier backups' if the cluster was restored from them. Never rejects.
 */
export async function warnOfForeignBackups(
  { location: opened, logger, settings: { location } }: BackupParts,
  directory: string,
  revision: number,
): Promise<void> {
  try {
    if ((await opened.store.list("")).directories.includes(directory)) return;
    for (const { id, lastRevision, lastMs } of await listIncarnations(opened)) {
      if (id === incarnationOf(directory) || lastRevision <= revision) continue;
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
  } catch (error) {
    const fields = { location, error: (error as Error).message };
    logger.warn("cannot check the backup location for backups of other clusters", fields);
  }
}
