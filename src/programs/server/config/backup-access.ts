/** How the server opens --backup-location and --initial-restore-from. */
import type { LocationOptions } from "#backup";
import { hostDisk } from "#host";
import type { Logger } from "#io";
import { ThreadMonitor } from "#thread";
import type { ServerConfig } from "./config.ts";

/**
 * The options for opening a backup location. They include no decryption key, so a member cannot
 * read its own encrypted backups.
 */
export function backupAccess(
  { flags }: ServerConfig,
  logger: Logger,
  threads = new ThreadMonitor(logger),
): LocationOptions {
  return {
    disk: hostDisk,
    env: process.env,
    threads,
    logger: logger.child("backup"),
    allowsInstanceMetadata: flags["backup-instance-metadata"],
    compression: flags["backup-compression"],
    recipients: flags["backup-encrypt-to"],
    flagNames: {
      identity: "--initial-restore-identity",
      instanceMetadata: "--backup-instance-metadata",
    },
  };
}
