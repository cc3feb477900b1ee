/** Finds the memory limit of this process's control group, in cgroup v1 or v2. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { posix } from "node:path";
import { IS_LINUX } from "#native";

const MOUNT = "/sys/fs/cgroup";

/** The text of a file; undefined if it does not exist or may not be read. */
type Read = (path: string) => string | undefined;

/**
 * Returns the lowest memory limit, in bytes, of this process's cgroup and its ancestors. Undefined
 * if no limit is below the host's memory. `process.constrainedMemory()` is not used, because it
 * misses the limit of a systemd slice or a pod.
 */
export function cgroupMemoryLimit(
  read: Read = IS_LINUX ? readIfPresent : () => undefined,
  hostBytes = totalmem(),
): number | undefined {
  const limits = (read("/proc/self/cgroup") ?? "")
    .split("\n")
    .flatMap((line) => limitsOf(line, read))
    // An unlimited group shows "max" in cgroup v2 and a huge number in v1. Both are filtered out.
    .map(Number)
    .filter((bytes) => bytes > 0 && bytes < hostBytes);
  return limits.length === 0 ? undefined : Math.min(...limits);
}

/** The unparsed memory limits of the group in one line of /proc/self/cgroup, and its ancestors. */
function limitsOf(line: string, read: Read): (string | undefined)[] {
  const [, controllers, group] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
  // Skip a path that starts with "/..". That group is outside our cgroup namespace, so its files
  // are not under the mount point.
  if (controllers === undefined || group === undefined || group.startsWith("/..")) return [];
  if (controllers === "") {
    return directoriesOf(MOUNT, group, read).flatMap((directory) => [
      read(`${directory}/memory.max`),
      read(`${directory}/memory.high`),
    ]);
  }
  if (!controllers.split(",").includes("memory")) return [];
  return directoriesOf(`${MOUNT}/memory`, group, read).flatMap((directory) => [
    read(`${directory}/memory.limit_in_bytes`),
    // The hierarchical limit includes ancestor groups that a container cannot see, such as its pod.
    /^hierarchical_memory_limit (\d+)$/m.exec(read(`${directory}/memory.stat`) ?? "")?.[1],
  ]);
}

/**
 * The directories of a cgroup and its ancestors. In a container, the mount point may be the
 * container's own group instead of the root group.
 */
function directoriesOf(mount: string, group: string, read: Read): string[] {
  // In mountinfo, the fourth field is the mounted group and the fifth is the mount point. A later
  // mount hides earlier mounts at the same point.
  const mounts = (read("/proc/self/mountinfo") ?? "").split("\n").map((line) => line.split(" "));
  const root = mounts.findLast((fields) => fields[4] === mount)?.[3] ?? "/";
  const below = group.startsWith(`${root}/`) ? group.slice(root.length) : group;
  const directories = [mount];
  for (let path = group === root ? "/" : below; path !== "/"; path = posix.dirname(path)) {
    directories.push(mount + path);
  }
  return directories;
}

function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    // A file system error is expected without Linux, cgroups or the memory controller.
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return undefined;
  }
}
