/** Detects a file system that hangs instead of failing, such as NFS with its server down. */
import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { codeOf } from "#base";
import { waitAtMost } from "#io";
import { holdingTimers } from "../system/timers.ts";

/** A file system is considered hung if one small request takes longer than this. */
const RESPONSE_MS_MAX = 5_000;
const REMINDER_MS = 30_000;

/** Whether `request` resolves within RESPONSE_MS_MAX. Rejects if it fails within that time. */
export async function respondsInTime(request: Promise<unknown>): Promise<boolean> {
  let hasResponded = false;
  const response = request.then(() => void (hasResponded = true));
  await waitAtMost(holdingTimers, RESPONSE_MS_MAX, response);
  return hasResponded;
}

/**
 * Waits for a file system request and returns its result. If the request takes longer than
 * RESPONSE_MS_MAX, calls `onHung`, and then again every REMINDER_MS until it finishes.
 */
export async function reportingHang<T>(request: Promise<T>, onHung: () => void): Promise<T> {
  if (await respondsInTime(request)) return await request;
  onHung();
  const reminder = holdingTimers.every(REMINDER_MS, onHung);
  return await request.finally(() => reminder.cancel());
}

/**
 * Waits for a response from the file system that holds `path`, or would hold it. Resolves to its
 * statistics, or to undefined after an error. It uses statfs, because a network file system can
 * answer stat from its cache.
 */
export async function reachFileSystem(path: string): Promise<StatsFs | undefined> {
  const at = resolve(path);
  // An error also shows that the file system responds. The code that uses the path will report it.
  return statfs(at).catch((error: unknown) =>
    codeOf(error) === "ENOENT" && at !== dirname(at) ? reachFileSystem(dirname(at)) : undefined,
  );
}
