/** Parses and formats `--initial-cluster`, the list of a new cluster's members. */
import { FlagError, parseInitialCluster } from "#cli";
import type { BootstrapMember } from "#recovery";
import { ConfigError } from "./config-error.ts";

export { formatInitialCluster as showInitialCluster } from "#cli";

/** Parses the flag into members sorted by name, each with sorted URLs. Throws ConfigError. */
export function readInitialCluster(text: string): BootstrapMember[] {
  try {
    return parseInitialCluster(text);
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    throw new ConfigError(`error setting up initial cluster: ${error.message} (--initial-cluster)`);
  }
}
