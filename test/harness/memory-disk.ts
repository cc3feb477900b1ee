/** A file system in memory, whose size a test can change. Mounting it needs root. */
import { execFileSync } from "node:child_process";
import { statfsSync } from "node:fs";
import { atExit, temporaryDirectory } from "./process.ts";

/** `options` are those of tmpfs. */
export function memoryDisk(options: string) {
  const path = temporaryDirectory("disk");
  execFileSync("mount", ["-t", "tmpfs", "-o", options, "tmpfs", path]);
  atExit(() => void execFileSync("umount", ["--lazy", path]));
  const remount = (more: string) => void execFileSync("mount", ["-o", `remount,${more}`, path]);
  const leaveFree = (bytes: number): void => {
    const { blocks, bfree, bsize } = statfsSync(path);
    remount(`size=${(blocks - bfree) * bsize + bytes}`);
  };
  return { path, remount, leaveFree };
}
