/** Checks the backup flags before anything is logged: a mistaken value may be a secret. */
import { checkLocation, checkRecipients, holdsSecretKey } from "#backup";
import { errorText } from "#base";
import type { ServerConfig } from "./config.ts";
import { ConfigError } from "./config-error.ts";

/** Rejects with a ConfigError that does not quote the value. */
export async function checkBackupFlags(flags: ServerConfig["flags"]): Promise<void> {
  if (holdsSecretKey(flags["initial-restore-identity"])) {
    throw new ConfigError(
      "--initial-restore-identity takes the path of a file, not the key itself",
    );
  }
  try {
    checkLocation(flags["backup-location"]);
    checkLocation(flags["initial-restore-from"]);
    await checkRecipients(flags["backup-encrypt-to"]);
  } catch (error) {
    throw new ConfigError(errorText(error));
  }
}
