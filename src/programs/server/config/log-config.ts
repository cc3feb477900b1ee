/** Validates the logging flags, and turns them into the logger's options. */
import { errorText } from "#base";
import { LOG_LEVELS, type LogOptions } from "#host";
import type { LogLevel } from "#io";
import { ConfigError } from "./config-error.ts";
import type { Flags } from "./flag-table.ts";

const STREAMS = ["default", "stderr", "stdout", "systemd/journal"];
const ROTATION_MIB_DEFAULT = 100;

/** Other names that zap, etcd's logger, accepts for a level. */
const LEVEL_ALIASES: ReadonlyMap<string, LogLevel> = new Map([
  ["", "info"],
  ["warning", "warn"],
  ["dpanic", "panic"],
]);

/** Builds the log options from the flags. Throws ConfigError. */
export function logOf(flags: Flags, warnings: string[]): LogOptions {
  if (flags.logger === "capnslog") warnings.push("--logger=capnslog is deprecated: using zap");
  else if (flags.logger !== "zap") throw new ConfigError(`unknown logger option "${flags.logger}"`);
  const format = flags["log-format"] || "json";
  if (format !== "json" && format !== "console") {
    throw new ConfigError(`--log-format: unknown log format "${format}" (json, console)`);
  }
  const outputs = flags["log-outputs"].length === 0 ? ["default"] : flags["log-outputs"];
  if (outputs.length > 1 && outputs.includes("default")) {
    throw new ConfigError(`multi logoutput for "default" is not supported: ${outputs.join(",")}`);
  }
  const rotation = flags["enable-log-rotation"]
    ? rotationOf(flags["log-rotation-config-json"], outputs)
    : undefined;
  return { level: levelOf(flags["log-level"]), format, outputs, rotation };
}

function rotationOf(json: string, outputs: readonly string[]): LogOptions["rotation"] {
  if (outputs.filter((name) => !STREAMS.includes(name)).length !== 1) {
    throw new ConfigError("--log-outputs requires a single file path when log rotation is enabled");
  }
  let parsed: unknown;
  try {
    parsed = JSON.parse(json);
  } catch (error) {
    throw new ConfigError(`improperly formatted log rotation config: ${errorText(error)}`);
  }
  if (typeof parsed !== "object" || Array.isArray(parsed)) {
    throw new ConfigError("invalid log rotation config: expected a JSON object");
  }
  // As in Go's JSON decoder, keys are case-insensitive and unknown ones are ignored.
  const given = new Map(Object.entries(parsed ?? {}).map(([key, v]) => [key.toLowerCase(), v]));
  const read = <T extends number | boolean>(key: string, otherwise: T): T => {
    const value: unknown = given.get(key) ?? otherwise;
    if (typeof value === typeof otherwise && Number(value) >= 0) return value as T;
    const wanted = typeof otherwise === "number" ? "a non-negative number" : "true or false";
    throw new ConfigError(`invalid log rotation config: "${key}" must be ${wanted}`);
  };
  return {
    sizeBytesMax: (read<number>("maxsize", 0) || ROTATION_MIB_DEFAULT) * 1024 * 1024,
    ageMsMax: read("maxage", 0) * 86_400_000,
    backupsMax: read("maxbackups", 0),
    isLocalTime: read("localtime", false),
    isCompressed: read("compress", false),
  };
}

function levelOf(text: string): LogLevel {
  const name = text.toLowerCase();
  const level = LEVEL_ALIASES.get(name) ?? LOG_LEVELS.find((known) => known === name);
  if (level !== undefined) return level;
  throw new ConfigError(`--log-level: unrecognized level "${text}" (${LOG_LEVELS.join(", ")})`);
}
