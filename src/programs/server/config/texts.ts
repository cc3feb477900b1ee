/** Handles --help and --version without loading the server. */
import { FlagError } from "#cli";
import { readCommandLine } from "./command-line.ts";
import { ConfigError } from "./config-error.ts";
import { readBool } from "./flag-value.ts";
import { agentHelpText, helpText, versionText } from "./help.ts";
import { MINOR_VERSION_DEFAULT } from "./versions.ts";

/**
 * Returns the text to print for --help or --version. Returns undefined if neither is given, or if
 * the command line is invalid, which `serve` then reports.
 */
export function textFor(parts: readonly string[], isAgent = false): string | undefined {
  try {
    const { settings, isHelpWanted } = readCommandLine(parts);
    if (isHelpWanted) return isAgent ? agentHelpText() : helpText();
    if (readBool(settings.get("version") ?? "") !== true) return undefined;
    const compat = settings.get("compat");
    return versionText(compat === undefined ? MINOR_VERSION_DEFAULT : Number(compat.slice(2)));
  } catch (error) {
    if (error instanceof FlagError || error instanceof ConfigError) return undefined;
    throw error;
  }
}
