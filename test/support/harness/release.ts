/** The sources of earlier releases, from the Git history, for mixed clusters and upgrades. */
import { execFileSync, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { CACHE } from "./cache.ts";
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
  "0.8.0": "81346dac",
} as const;
export type Release = keyof typeof RELEASES;

/** The oldest release that this one works beside. */
export const PREVIOUS = "0.8.0";

/** For a test's `skip` option. */
export function skipWithoutRelease(release: Release): string | false {
  const commit = RELEASES[release];
  const exists = spawnSync("git", ["cat-file", "-e", commit], { cwd: ROOT }).status === 0;
  return exists ? false : `commit ${commit} is missing (git fetch --unshallow)`;
}

/** Extracts a release into a directory that all tests share, since Node.js caches code by path. */
function extract(release: Release, name: string, finish: (directory: string) => void): string {
  const root = join(ROOT, ".cache", "releases", `${RELEASES[release]}-${name}`);
  if (existsSync(root)) return root;
  const draft = `${root}-${randomUUID()}`;
  mkdirSync(draft, { recursive: true });
  const paths = ["src", "package.json", "package-lock.json", "tools"];
  const input = execFileSync("git", ["archive", RELEASES[release], ...paths], {
    cwd: ROOT,
    maxBuffer: 2 ** 30,
  });
  execFileSync("tar", ["-x", "-C", draft], { input });
  finish(draft);
  try {
    renameSync(draft, root);
  } catch (error) {
    rmSync(draft, { recursive: true });
    // Another process may have been faster.
    if (!existsSync(root)) throw error;
  }
  return root;
}

/** Returns a directory for the `root` option of a member, with its own packages and Node.js. */
export function checkOutRelease(release: Release): string {
  const flags = ["--omit=dev", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
  return extract(release, "installed", (cwd) => execFileSync("npm", ["ci", ...flags], { cwd }));
}

/** Returns a directory from which a test can import modules of the release that need no package. */
export function sourcesOf(release: Release): string {
  return extract(release, "sources", () => {});
}

export function releasedFile(release: Release, path: string): string {
  const options = { cwd: ROOT, encoding: "utf8" } as const;
  return execFileSync("git", ["show", `${RELEASES[release]}:${path}`], options);
}

/** A place to build a release. In the checkout, its compiler would find our packages' types. */
export function buildDirectoryOf(release: Release, purpose: string): string {
  return join(CACHE, "releases", `${RELEASES[release]}-${purpose}`);
}
