/**
 * Finds mount points. On Linux it reads the mount table. Elsewhere it compares device numbers,
 * which does not detect bind mounts.
 */
import { existsSync, readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { IS_LINUX, realPathOf } from "#native";

const TABLE = "/proc/self/mountinfo";

/** The mount point of the file system that holds `path`, which must exist. */
export function mountPointOf(path: string): string {
  if (!IS_LINUX || !existsSync(TABLE)) return topOfDevice(realPathOf(path));
  const real = `${realPathOf(path)}/`;
  let longest = "/";
  for (const line of readFileSync(TABLE, "utf8").split("\n")) {
    const point = (line.split(" ")[4] ?? "").replace(/\\([0-7]{3})/g, (_, octal: string) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    );
    if (point.length > longest.length && real.startsWith(`${point}/`)) longest = point;
  }
  return longest;
}

function topOfDevice(path: string): string {
  const parent = dirname(path);
  return parent !== path && statSync(parent).dev === statSync(path).dev
    ? topOfDevice(parent)
    : path;
}

export function isMountPoint(path: string): boolean {
  return existsSync(path) && mountPointOf(path) === realPathOf(path);
}
