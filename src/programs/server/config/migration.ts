/**
 * Checks whether the server's options allow it to import an etcd data directory. The command
 * `holdfast utl rehearse`, which tries out such an import, uses the same checks.
 */
import type { EtcdState } from "#datadir";
import { FlagError } from "#cli";
import { ConfigError } from "./config-error.ts";
import type { ServerConfig } from "./config.ts";
import { readSettings } from "./read-settings.ts";
import { resolveConfig } from "./server-config.ts";
import { MINOR_VERSIONS } from "./versions.ts";

export interface TriedOptions {
  /** The resolved configuration, or the default one if the options are refused. */
  readonly config: ServerConfig;
  /** Whether any option is set, by flag, variable or configuration file. */
  readonly isGiven: boolean;
  readonly warnings: readonly string[];
  /** Why a member would not start with these options. */
  readonly refusal: string | undefined;
}

/** Reads the options as a starting member does, and opens nothing but the configuration file. */
export async function tryOptions(parts: readonly string[]): Promise<TriedOptions> {
  try {
    const { settings, warnings: early } = await readSettings(parts, false);
    const { config, warnings } = resolveConfig(settings);
    const isGiven = parts.length > 0 || settings.size > 0;
    return { config, isGiven, warnings: [...early, ...warnings], refusal: undefined };
  } catch (error) {
    if (!(error instanceof FlagError) && !(error instanceof ConfigError)) throw error;
    const { config } = resolveConfig(new Map());
    return { config, isGiven: true, warnings: [], refusal: error.message };
  }
}

export function givenVersion({ flags, minorVersion }: ServerConfig): number | undefined {
  return flags.compat === "" ? undefined : minorVersion;
}

/**
 * Returns the reason why a member with this configuration cannot import the etcd data directory
 * that `state` describes, or undefined if it can.
 */
export function configConflict(
  config: ServerConfig,
  state: Pick<EtcdState, "minorVersion" | "hasV2Keys">,
): string | undefined {
  const { minorVersion } = state;
  if (minorVersion !== undefined && !MINOR_VERSIONS.includes(minorVersion)) {
    const known = `3.${Math.min(...MINOR_VERSIONS)} to 3.${Math.max(...MINOR_VERSIONS)}`;
    return `its cluster version is 3.${minorVersion}; bring the cluster to one of ${known} first`;
  }
  const given = givenVersion(config);
  if (given !== undefined && given < (minorVersion ?? 0)) {
    return (
      `its cluster version is 3.${minorVersion}, above --compat 3.${given}; drop the flag, or ` +
      `use executables built for 3.${minorVersion}`
    );
  }
  if (state.hasV2Keys && config.flags["enable-v2"]) {
    return (
      "it has keys of the v2 API, which cannot be imported; save them from etcd, start once " +
      "without --enable-v2, and write them back"
    );
  }
  return undefined;
}
