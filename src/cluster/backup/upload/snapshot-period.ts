/** Chooses the time between snapshots by the size of the store. Pure. */
import type { BackupSettings } from "../types.ts";

/**
 * The snapshot period is `periodMs` times the store size in units of STEP_BYTES, rounded up. That
 * factor is capped at STEPS_MAX.
 */
const STEP_BYTES = 2 * 1024 ** 3;
const STEPS_MAX = 24;

type Settings = Pick<BackupSettings, "periodMs" | "isPeriodBySize">;

/** The longest time between two snapshots of a store with `storeBytes` in use. */
export function snapshotPeriodMs(settings: Settings, storeBytes: number): number {
  if (settings.isPeriodBySize !== true) return settings.periodMs;
  return settings.periodMs * Math.min(STEPS_MAX, Math.max(1, Math.ceil(storeBytes / STEP_BYTES)));
}

/**
 * Returns 0 if a snapshot is due, and otherwise how long to wait before taking one or calling this
 * again. Once the WAL since the last snapshot is larger than the store, the base `periodMs` applies
 * instead of the longer period for a large store.
 */
export function snapshotDelayMs(
  settings: Settings,
  since: { readonly ageMs: number; readonly logBytes: number; readonly storeBytes: number },
): number {
  const { ageMs, logBytes, storeBytes } = since;
  const periodMs =
    logBytes > storeBytes ? settings.periodMs : snapshotPeriodMs(settings, storeBytes);
  return Math.min(Math.max(0, periodMs - ageMs), settings.periodMs);
}
