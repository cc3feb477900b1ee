/** Checks the backup flags before anything is logged: a mistaken value may be a secret. */
import { errorText } from "#base";
import type { ServerConfig } from "./config.ts";
import { ConfigError } from "./config-error.ts";

/** Rejects with a ConfigError that does not quote the value. */
export async function checkBackupFlags(flags: ServerConfig["flags"]): Promise<void> {
  if (/AGE-SECRET-KEY-(PQ-)?1/i.test(flags["initial-restore-identity"])) {
    throw new ConfigError(
      "--initial-restore-identity takes the path of a file, not the key itself",
    );
  }
  const locations = [flags["backup-location"], flags["initial-restore-from"]];
  const recipients = flags["backup-encrypt-to"];
  if (locations.every((text) => !text.includes(":")) && recipients.length === 0) return;
  const { checkLocation, checkRecipients } = await import("#backup");
  try {
    for (const text of locations) checkLocation(text);
    await checkRecipients(recipients);
  } catch (error) {
    throw new ConfigError(errorText(error));
  }
}
