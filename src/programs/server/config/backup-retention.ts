/** Parses --backup-retention, such as `24h,hourly=7d,daily=30d`. */
import type { RetentionPolicy, RetentionTier } from "#backup";
import { ConfigError } from "./config-error.ts";
import { readLongDurationMs } from "./flag-value.ts";

const DIRECTORY_DEFAULT = "24h";
const BUCKET_DEFAULT = "24h,hourly=7d,daily=30d";
/** The longest retention allowed for each tier. It bounds the number of snapshots that are kept. */
const TIER_MAX: Readonly<Record<RetentionTier["every"], string>> = {
  hourly: "40d",
  daily: "2y",
  weekly: "15y",
  monthly: "75y",
};

/**
 * Parses the flag. If `text` is empty, uses the default for a bucket or for a directory. Throws
 * ConfigError.
 */
export function readBackupRetention(
  text: string,
  isBucket: boolean,
): Omit<RetentionPolicy, "periodMs"> {
  const refuse = (problem: string): ConfigError =>
    new ConfigError(
      `invalid --backup-retention "${text}": ${problem}; write it as in 24h, or ${BUCKET_DEFAULT}`,
    );
  const read = (duration: string): number => {
    const ms = readLongDurationMs(duration);
    if (ms !== undefined && ms > 0) return ms;
    throw refuse(`"${duration}" is not a positive duration with a unit (s, m, h, d, w or y)`);
  };
  const given = text === "" ? (isBucket ? BUCKET_DEFAULT : DIRECTORY_DEFAULT) : text;
  if (given === "forever") return { retentionMs: Infinity };
  const [window = "", ...rest] = given.split(",").map((part) => part.trim());
  if (window.includes("=")) throw refuse("it must begin with the time to keep every revision");
  const retentionMs = read(window);
  const retentionTiers: RetentionTier[] = [];
  for (const part of rest) {
    const [, every = "", duration = ""] = /^(\w+)\s*=\s*(.*)$/.exec(part) ?? [];
    if (!isTier(every)) throw refuse(`"${part}" must be hourly=, daily=, weekly= or monthly=TIME`);
    if (retentionTiers.some((tier) => tier.every === every)) throw refuse(`${every} is repeated`);
    const keepMs = read(duration);
    if (keepMs > read(TIER_MAX[every])) throw refuse(`${every} can be at most ${TIER_MAX[every]}`);
    // Reject a tier that is not longer than the base retention. This also catches "monthly=12m",
    // where m means minutes and not months.
    if (keepMs <= retentionMs) throw refuse(`${part} is not longer than ${window}`);
    retentionTiers.push({ every, keepMs });
  }
  return { retentionMs, ...(retentionTiers.length > 0 && { retentionTiers }) };
}

function isTier(name: string): name is RetentionTier["every"] {
  return Object.hasOwn(TIER_MAX, name);
}
