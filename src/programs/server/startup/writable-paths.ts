/** Finds out, without creating anything, whether a member could write to the paths of its flags. */
import { access, constants, stat, statfs } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { errorText, ignoring } from "#base";
import { isS3Url } from "#s3/location";
import type { ServerConfig } from "../config/config.ts";
import { ConfigError } from "../config/config-error.ts";

export async function requireWitness({ flags }: ServerConfig): Promise<void> {
  const path = flags["witness-dir"];
  if (path !== "") await requireWritable("witness-dir", `${path}/.`, true);
}

export async function requireAuditLog({ audit }: ServerConfig): Promise<void> {
  if (audit?.path !== undefined) await requireWritable("audit-log", audit.path, true);
}

export async function requireLogs(config: ServerConfig): Promise<void> {
  const { log } = config;
  await requireAuditLog(config);
  for (const path of log.outputs) {
    if (/^(default|stderr|stdout|systemd\/journal)$/.test(path)) continue;
    await requireWritable("log-outputs", path, log.rotation !== undefined);
  }
}

/** Throws ConfigError unless this user could write `path`, or create it. Creates nothing. */
export async function requireWritable(
  flag: string,
  path: string,
  makesParents: boolean,
): Promise<void> {
  const isMissing = async (at: string) => !(await stat(at).catch(ignoring("ENOENT")));
  try {
    let at = path;
    if (await isMissing(at)) at = dirname(resolve(at));
    if (makesParents) while (await isMissing(at)) at = dirname(at);
    await access(at, constants.W_OK);
  } catch (error) {
    throw new ConfigError(`--${flag} cannot be written: ${errorText(error)}`);
  }
}

/** Throws ConfigError if the file system that holds `path`, or would hold it, is full. */
export async function requireFreeSpace(flag: string, path: string): Promise<void> {
  if (path === "") return;
  for (let at = resolve(path); ; at = dirname(at)) {
    const space = await statfs(at).catch(ignoring("ENOENT"));
    if (!space) continue;
    // Some file systems, such as those that mount a bucket, report no size.
    if (space.blocks === 0 || space.bavail > 0) return;
    throw new ConfigError(`--${flag} cannot be written: the file system of ${path} is full`);
  }
}

/** Why this host could not write to its backup directory, if it had to. */
export async function backupDirectoryFailure({ flags }: ServerConfig): Promise<string | undefined> {
  const location = flags["backup-location"];
  if (location === "" || isS3Url(location)) return undefined;
  try {
    await requireWritable("backup-location", `${location}/.`, true);
    await requireFreeSpace("backup-location", location);
    return undefined;
  } catch (error) {
    return errorText(error);
  }
}
