/** Validates the --audit-log flags, and turns them into the audit log's settings. */
import { resolve } from "node:path";
import type { LogRotation } from "#host";
import { ConfigError } from "./config-error.ts";
import { AUDIT_FLAGS } from "./flags/monitoring.ts";
import type { ParsedFlags } from "./parse-flags.ts";

const STDOUT = ["-", "stdout", "/dev/stdout"];
const STDERR = ["stderr", "/dev/stderr"];

export interface AuditSettings {
  /** The audit log's file, or undefined to write to stdout. */
  readonly path: string | undefined;
  readonly rotation: LogRotation;
}

/** The audit log's settings, or undefined if it is off. Throws ConfigError. */
export function auditOf(parsed: ParsedFlags, warnings: string[]): AuditSettings | undefined {
  const { flags, isSet } = parsed;
  const given = flags["audit-log"];
  if (given === "") {
    const names = Object.keys(AUDIT_FLAGS) as (keyof typeof AUDIT_FLAGS)[];
    const idle = names.find((name) => name !== "audit-log" && isSet(name));
    if (idle !== undefined) warnings.push(`--${idle} has no effect without --audit-log`);
    return undefined;
  }
  const pathOf = (name: string) => (STDOUT.includes(name) ? undefined : resolve(name));
  if (STDERR.includes(given) || flags["log-outputs"].map(pathOf).includes(pathOf(given))) {
    throw new ConfigError(
      `--audit-log=${given} would mix with the server's log; give it a file or stream of its own`,
    );
  }
  const rotation = {
    sizeBytesMax: flags["audit-log-maxsize"] * 1024 * 1024 || Number.POSITIVE_INFINITY,
    backupsMax: flags["audit-log-maxbackup"],
    ageMsMax: flags["audit-log-maxage"] * 86_400_000,
    isCompressed: flags["audit-log-compress"],
    isLocalTime: false,
  };
  return { path: pathOf(given), rotation };
}
