/** Finds the memory limit of this process's control group, in cgroup v1 or v2. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { posix } from "node:path";
import { IS_LINUX } from "./platform.ts";

const MOUNT = "/sys/fs/cgroup";

/** The text of a file; undefined if it does not exist or may not be read. */
type Read = (path: string) => string | undefined;

/**
 * The lowest limit of the group and its ancestors; undefined if none is below the host's memory.
 * `process.constrainedMemory()` would miss the limit of a systemd slice or of a pod.
 */
export function cgroupMemoryLimit(
  read: Read = IS_LINUX ? readIfPresent : () => undefined,
  hostBytes = totalmem(),
): number | undefined {
  const limits = (read("/proc/self/cgroup") ?? "")
    .split("\n")
    .flatMap(limitFilesOf)
    // No limit is "max" in v2, and a huge number in v1.
    .map((path) => Number(read(path)))
    .filter((bytes) => bytes > 0 && bytes < hostBytes);
  return limits.length === 0 ? undefined : Math.min(...limits);
}

/** A container may see its own group at the mount point, so the walk always ends there. */
function limitFilesOf(line: string): string[] {
  const [, controllers, group] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
  // A group outside the cgroup namespace is not below the mount point.
  if (controllers === undefined || group === undefined || group.startsWith("/..")) return [];
  const isUnified = controllers === "";
  if (!isUnified && !controllers.split(",").includes("memory")) return [];
  const mount = isUnified ? MOUNT : `${MOUNT}/memory`;
  const names = isUnified ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"];
  const files: string[] = [];
  for (let path = group; ; path = posix.dirname(path)) {
    files.push(...names.map((name) => posix.join(mount, path, name)));
    if (path === "/") return files;
  }
}

function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    // Not Linux, no cgroup file system, or a group without the memory controller.
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return undefined;
  }
}
