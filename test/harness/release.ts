/** The sources of earlier releases, from the Git history, for mixed clusters and upgrades. */
import { execFileSync, spawnSync } from "node:child_process";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { ROOT, temporaryDirectory } from "./process.ts";

/** Commits by version, oldest first. */
export const RELEASES = {
  "0.1.0": "6ad8924",
  "0.2.0": "df50c06",
  "0.3.0": "93e09de3",
  "0.4.0": "927305d6",
} as const;
export type Release = keyof typeof RELEASES;

/** For a test's `skip` option. */
export function skipWithoutRelease(release: Release): string | false {
  const commit = RELEASES[release];
  const exists = spawnSync("git", ["cat-file", "-e", commit], { cwd: ROOT }).status === 0;
  return exists ? false : `commit ${commit} is missing (git fetch --unshallow)`;
}

/** Returns a temporary directory for the `root` option of a member. */
export function checkOutRelease(release: Release): string {
  const root = temporaryDirectory("release");
  const archive = join(root, "source.tar");
  execFileSync("git", ["archive", "-o", archive, RELEASES[release], "src", "package.json"], {
    cwd: ROOT,
  });
  execFileSync("tar", ["-xf", archive, "-C", root]);
  symlinkSync(join(ROOT, "node_modules"), join(root, "node_modules"));
  return root;
}
