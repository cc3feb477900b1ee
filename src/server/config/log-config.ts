/** The logging flags, validated and combined. */
import { LOG_LEVELS, type LogOptions } from "../../host/index.ts";
import type { LogLevel } from "../../io/index.ts";
import { ConfigError } from "./config-error.ts";
import type { Flags } from "./flag-table.ts";

/** Other names that zap, etcd's logger, accepts for a level. */
const LEVEL_ALIASES: ReadonlyMap<string, LogLevel> = new Map([
  ["", "info"],
  ["warning", "warn"],
  ["dpanic", "panic"],
]);

/** Throws ConfigError. */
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
  return { level: levelOf(flags["log-level"]), format, outputs };
}

function levelOf(text: string): LogLevel {
  const name = text.toLowerCase();
  const level = LEVEL_ALIASES.get(name) ?? LOG_LEVELS.find((known) => known === name);
  if (level !== undefined) return level;
  throw new ConfigError(`--log-level: unrecognized level "${text}" (${LOG_LEVELS.join(", ")})`);
}
