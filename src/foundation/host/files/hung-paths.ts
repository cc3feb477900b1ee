/** Tells a hung file system, such as NFS without its server, from one that fails. */
import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { codeOf } from "#base";
import { waitAtMost } from "#io";
import { holdingTimers } from "../system/timers.ts";

/** A file system that takes longer for one small request counts as hung. */
const RESPONSE_MS_MAX = 5_000;
const REMINDER_MS = 30_000;

/** Rejects as `request` does, unless that comes too late. */
export async function respondsInTime(request: Promise<unknown>): Promise<boolean> {
  let hasResponded = false;
  const response = request.then(() => void (hasResponded = true));
  await waitAtMost(holdingTimers, RESPONSE_MS_MAX, response);
  return hasResponded;
}

/** Settles as `request` does, and calls `onHung` regularly for as long as it is overdue. */
export async function reportingHang<T>(request: Promise<T>, onHung: () => void): Promise<T> {
  if (await respondsInTime(request)) return await request;
  onHung();
  const reminder = holdingTimers.every(REMINDER_MS, onHung);
  return await request.finally(() => reminder.cancel());
}

/**
 * Resolves when the file system that holds `path`, or would hold it, has responded: with its
 * figures, or undefined after an error. A network file system answers stat from its cache, but not
 * statfs.
 */
export async function reachFileSystem(path: string): Promise<StatsFs | undefined> {
  const at = resolve(path);
  // An error is a response too. Whoever uses the path reports it.
  return statfs(at).catch((error: unknown) =>
    codeOf(error) === "ENOENT" && at !== dirname(at) ? reachFileSystem(dirname(at)) : undefined,
  );
}
