/**
 * Gardener's etcd-backup-restore deletes a data directory whose member/snap/db is not a bbolt file.
 * It leaves the file `safe_guard` beside that directory, by which it can be recognized beforehand.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { DataDirectoryError, pathsOf } from "#datadir";

/** Refuses to import or create data under that sidecar. A member that has data is never refused. */
export function refuseDeletingSidecar(dataDirectory: string): void {
  const mark = resolve(dataDirectory, "../safe_guard");
  if (!existsSync(mark) || existsSync(pathsOf(dataDirectory).format)) return;
  throw new DataDirectoryError(
    `${mark} shows that Gardener's etcd-backup-restore manages ${dataDirectory}, and it would ` +
      "delete Holdfast's data as corrupt; nothing was changed. Remove that sidecar, delete the " +
      "file, and use --backup-location for backups",
  );
}
