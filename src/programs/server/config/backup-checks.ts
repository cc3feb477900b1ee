/**
 * Validates the backup flags before they are logged, in case a secret was put in one by mistake.
 */
import { errorText } from "#base";
import type { ServerConfig } from "./config.ts";
import { ConfigError } from "./config-error.ts";

const LOCATIONS = ["backup-location", "initial-restore-from"] as const;
const CHECKED = [...LOCATIONS, "initial-restore-identity", "backup-encrypt-to"] as const;

/** Rejects with ConfigError if a backup flag is invalid. The message does not quote the value. */
export async function checkBackupFlags(flags: ServerConfig["flags"]): Promise<void> {
  if (CHECKED.every((name) => flags[name].length === 0)) return;
  const { checkLocation, checkRecipients, holdsSecretKey } = await import("#backup");
  if (holdsSecretKey(flags["initial-restore-identity"])) {
    throw new ConfigError(
      "--initial-restore-identity takes the path of a file, not the key itself",
    );
  }
  for (const name of LOCATIONS) {
    try {
      checkLocation(flags[name]);
    } catch (error) {
      throw new ConfigError(`--${name}: ${errorText(error)}`);
    }
  }
  try {
    await checkRecipients(flags["backup-encrypt-to"]);
  } catch (error) {
    throw new ConfigError(errorText(error));
  }
}
