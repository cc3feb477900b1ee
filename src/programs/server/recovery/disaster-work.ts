/**
 * Code that a running member needs only to serve `holdfast disaster`. It is in a separate module
 * because it is large, so that it can be loaded on demand.
 */
import { readBackupTimelines, withLocation } from "#backup";
import type { Logger } from "#io";
import type { BackupSide } from "#recovery";
import { backupAccess } from "../config/backup-access.ts";
import type { ServerConfig } from "../config/config.ts";

export { recoverStopped, restoreStopped } from "#disaster";

export async function readBackups(
  config: ServerConfig,
  logger: Logger,
): Promise<readonly BackupSide[]> {
  const location = config.flags["backup-location"];
  return location === ""
    ? []
    : withLocation(location, backupAccess(config, logger), readBackupTimelines);
}
