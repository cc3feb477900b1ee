/** Checks, without creating anything, that the output paths in a member's flags are writable. */
import { access, constants, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { errorText, ignoring } from "#base";
import type { ServerConfig } from "../config/config.ts";
import { ConfigError } from "../config/config-error.ts";

export async function requireWitness({ flags }: ServerConfig): Promise<void> {
  const path = flags["witness-dir"];
  if (path !== "") await requireWritable("witness-dir", path, "directory");
}

export async function requireLogs({ audit, log }: ServerConfig): Promise<void> {
  if (audit?.path !== undefined) await requireWritable("audit-log", audit.path, "file");
  for (const path of log.outputs) {
    if (/^(default|stderr|stdout|systemd\/journal)$/.test(path)) continue;
    await requireWritable("log-outputs", path, "file", log.rotation !== undefined);
  }
}

/** Throws ConfigError unless this user could write `path`, or create it. Creates nothing. */
export async function requireWritable(
  flag: string,
  path: string,
  kind: "file" | "directory",
  makesParents = true,
): Promise<void> {
  const isMissing = async (at: string) => !(await stat(at).catch(ignoring("ENOENT")));
  try {
    // Append "/." to a directory's path, so that the check fails with ENOTDIR if it is a file.
    let at = kind === "file" ? path : `${path}/.`;
    if (kind === "file" && (await stat(path).catch(ignoring("ENOENT")))?.isDirectory()) {
      throw new Error(`${path} is a directory`);
    }
    if (await isMissing(at)) at = dirname(resolve(at));
    if (makesParents) while (await isMissing(at)) at = dirname(at);
    await access(at, constants.W_OK);
  } catch (error) {
    throw new ConfigError(`--${flag} cannot be written: ${errorText(error)}`);
  }
}
