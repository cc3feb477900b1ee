/** Mount points, from the kernel's table: a bind mount does not show in a device number. */
import { existsSync, readFileSync, realpathSync } from "node:fs";

const TABLE = "/proc/self/mountinfo";

/** The mount point of the file system that holds `path`, which must exist. */
export function mountPointOf(path: string): string {
  const real = `${realpathSync(path)}/`;
  let longest = "/";
  for (const line of existsSync(TABLE) ? readFileSync(TABLE, "utf8").split("\n") : []) {
    const point = (line.split(" ")[4] ?? "").replace(/\\([0-7]{3})/g, (_, octal: string) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    );
    if (point.length > longest.length && real.startsWith(`${point}/`)) longest = point;
  }
  return longest;
}

export function isMountPoint(path: string): boolean {
  return existsSync(path) && mountPointOf(path) === realpathSync(path);
}
