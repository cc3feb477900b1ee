/**
 * A marker file that exists while the store is open, so that the next start detects an unclean
 * exit. A corrupt page can crash LMDB, which looks like any other kill. To prevent a crash loop,
 * more of the store is checked before opening it after each consecutive unclean exit.
 *
 * Format: `<directory>/in-use` holds the number of consecutive unclean exits, in decimal. It is not
 *   synced, because a power loss is not an LMDB crash.
 */
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { unlessCode } from "#base";
import type { PageCheck } from "./page-check.ts";

const NAME = "in-use";
/**
 * The largest file whose pages are all checked at startup, indexed by the number of consecutive
 * unclean exits (0 or 1).
 */
const WHOLE_BYTES_MAX = [64 * 1024 * 1024, 1024 * 1024 * 1024] as const;
/**
 * If two startups are further apart than this, they do not count as a crash loop, and so do not
 * trigger a full check of a large store.
 */
const CRASH_LOOP_MS = 10 * 60_000;

export interface UseMark {
  /** Consecutive unclean exits before this open. */
  readonly ends: number;
  /**
   * The directory's inode, used on close to detect that another store has replaced the directory.
   */
  readonly inode: number;
}

/** Writes the marker, counting an existing one as an unclean exit. */
export function markUse(directory: string): UseMark {
  const path = join(directory, NAME);
  const ends = countUncleanExits(path);
  writeFileSync(path, `${ends}\n`, { mode: 0o600 });
  return { ends, inode: statSync(directory).ino };
}

/** Removes the marker on close, unless another store has replaced the directory. */
export function unmarkUse(directory: string, { inode }: UseMark): void {
  const found = statSync(directory, { throwIfNoEntry: false });
  if (found?.ino === inode) rmSync(join(directory, NAME), { force: true });
}

/**
 * Chooses how much of the store file to validate before opening it. A small file is always checked
 * in full. The size limit rises after one unclean exit, and is lifted after two in a row.
 */
export function checkAfter({ ends }: Pick<UseMark, "ends">, file: string): PageCheck {
  const bytesMax = WHOLE_BYTES_MAX[ends] ?? Number.POSITIVE_INFINITY;
  const bytes = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  return bytes <= bytesMax ? "whole" : "structure";
}

function countUncleanExits(path: string): number {
  const text = unlessCode(["ENOENT"], () => readFileSync(path, "latin1"));
  if (text === undefined) return 0;
  if (Date.now() - statSync(path).mtimeMs > CRASH_LOOP_MS) return 1;
  const counted = Number(text);
  // A corrupt marker still indicates an unclean exit.
  return Number.isSafeInteger(counted) && counted >= 0 ? counted + 1 : 1;
}
