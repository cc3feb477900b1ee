/**
 * Creates, kills and removes the cgroup (version 2) in which the guarded command runs. It is a
 * child of the guard's own cgroup.
 */
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative } from "node:path";

/** Returns the new cgroup's path. Throws an Error that says why it cannot be created. */
export function createCgroup(name: string): string {
  const parent = ownCgroup();
  accessSync(join(parent, "cgroup.procs"), constants.W_OK);
  const path = join(parent, name);
  mkdirSync(path);
  if (existsSync(join(path, "cgroup.kill"))) return path;
  rmdirSync(path);
  throw new Error("cgroup.kill needs Linux 5.14");
}

function ownCgroup(): string {
  const own = /^0::(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
  for (const line of readFileSync("/proc/self/mountinfo", "utf8").split("\n")) {
    const [, , , root, mountPoint] = line.split(" ");
    if (!line.includes(" - cgroup2 ") || !own || !root || !mountPoint) continue;
    const below = relative(root, own);
    if (!below.startsWith("..")) return join(mountPoint, below);
  }
  throw new Error("no cgroup2 file system is mounted");
}

/**
 * Moves this process into the cgroup, calls `spawn`, and moves it out again, so that the child is
 * in the cgroup from its start.
 */
export function spawnInCgroup<T>(path: string, pid: number, spawn: () => T): T {
  writeFileSync(join(path, "cgroup.procs"), String(pid));
  try {
    return spawn();
  } finally {
    writeFileSync(join(dirname(path), "cgroup.procs"), String(pid));
  }
}

/** Kills all processes in the cgroup, even those being forked and those of other users. */
export function killCgroup(path: string): void {
  if (existsSync(path)) writeFileSync(join(path, "cgroup.kill"), "1");
}

/** Removes the cgroup and those that the command created below it. All must be empty. */
export function removeCgroup(path: string): void {
  if (!existsSync(path)) return;
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    if (entry.isDirectory()) removeCgroup(join(path, entry.name));
  }
  rmdirSync(path);
}
