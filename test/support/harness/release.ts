/** The sources of earlier releases, from the Git history, for mixed clusters and upgrades. */
import { execFileSync, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { ROOT } from "./process.ts";

/** Commits by version, oldest first. */
export const RELEASES = {
  "0.1.0": "6ad8924",
  "0.2.0": "df50c06",
  "0.3.0": "93e09de3",
  "0.4.0": "927305d6",
  "0.5.0": "ee65f2ab",
  "0.6.0": "c7a289e5",
  "0.7.0": "a1d6a446",
} as const;
export type Release = keyof typeof RELEASES;

/** docs/operating/upgrade.md: a cluster stops at these to stay within the limit on version skew. */
const STOPS: readonly Release[] = ["0.4.0", "0.6.0"];

/** The releases that a cluster passes through, in order. "current" is the program under test. */
export function stopsBetween(from: Release | "current", to: Release | "current"): Release[] {
  const order = [...Object.keys(RELEASES), "current"];
  const [start, end] = [order.indexOf(from), order.indexOf(to)];
  if (start > end) return stopsBetween(to, from).reverse();
  // 0.2.0 reports itself as 0.1.0, so 0.4.0 accepts both.
  if (end - Math.max(start, 1) <= 2) return [];
  const stop = STOPS.find((release) => order.indexOf(release) > start)!;
  return [stop, ...stopsBetween(stop, to)];
}

/** For a test's `skip` option. */
export function skipWithoutRelease(release: Release): string | false {
  const commit = RELEASES[release];
  const exists = spawnSync("git", ["cat-file", "-e", commit], { cwd: ROOT }).status === 0;
  return exists ? false : `commit ${commit} is missing (git fetch --unshallow)`;
}

/**
 * Returns a directory for the `root` option of a member. All tests share it, since Node.js caches
 * compiled code by path.
 */
export function checkOutRelease(release: Release): string {
  const root = join(ROOT, ".cache", "releases", RELEASES[release]);
  if (existsSync(root)) return root;
  mkdirSync(dirname(root), { recursive: true });
  const draft = `${root}-${randomUUID()}`;
  const archive = `${draft}.tar`;
  mkdirSync(draft);
  execFileSync("git", ["archive", "-o", archive, RELEASES[release], "src", "package.json"], {
    cwd: ROOT,
  });
  execFileSync("tar", ["-xf", archive, "-C", draft]);
  rmSync(archive);
  symlinkSync("../../../node_modules", join(draft, "node_modules"));
  try {
    renameSync(draft, root);
  } catch (error) {
    rmSync(draft, { recursive: true });
    // Another process may have been faster.
    if (!existsSync(root)) throw error;
  }
  return root;
}
