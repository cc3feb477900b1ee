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
  for (const name of ["backup-location", "initial-restore-from"] as const) {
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
