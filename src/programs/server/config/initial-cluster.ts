/** The server's `--initial-cluster`. */
import { FlagError, parseInitialCluster } from "#cli";
import type { BootstrapMember } from "#recovery";
import { ConfigError } from "./config-error.ts";

export { formatInitialCluster as showInitialCluster } from "#cli";

/** Sorted by name, and each member's URLs sorted. Throws ConfigError. */
export function readInitialCluster(text: string): BootstrapMember[] {
  try {
    return parseInitialCluster(text);
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    throw new ConfigError(`error setting up initial cluster: ${error.message} (--initial-cluster)`);
  }
}
