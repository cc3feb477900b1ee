/** Warns when a member's state or settings do not fit the backups that it finds. */
import type { Chain } from "./chain.ts";
import { incarnationOf } from "./incarnations.ts";
import { listIncarnations } from "./locate.ts";
import { encodingOf } from "./names.ts";
import type { BackupParts } from "./types.ts";

/** Warns if the newest file of `chains` is encrypted, and this member's files will not be. */
export function warnOfDroppedEncryption(
  { location, logger, settings }: BackupParts,
  chains: readonly Chain[],
): void {
  const files = chains.flatMap(({ snapshots, segments }) => [...snapshots, ...segments]);
  const newest = files.sort((a, b) => a.timeMs - b.timeMs).at(-1);
  if (location.encoding.isEncrypted || !encodingOf(newest?.name ?? "").isEncrypted) return;
  logger.warn(
    "the newest backup is encrypted, but this member's will not be; set --backup-encrypt-to",
    { location: settings.location },
  );
}

/**
 * Warns if the cluster started empty beside the backups of an earlier one that had data.
 * Call it before the member's backup `directory` is created. `revision` is the member's at startup,
 * which exceeds the earlier backups' if the cluster was restored from them. Never rejects.
 */
export async function warnOfForeignBackups(
  parts: BackupParts,
  directory: string,
  revision: number,
): Promise<void> {
  const { location: opened, logger } = parts;
  const { location } = parts.settings;
  try {
    if ((await opened.store.list("")).directories.includes(directory)) return;
    const incarnations = await listIncarnations(opened);
    warnOfDroppedEncryption(
      parts,
      incarnations.flatMap(({ chains }) => chains),
    );
    for (const { id, lastRevision, lastMs } of incarnations) {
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
