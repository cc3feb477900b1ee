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
  /** The kernel refuses a size below the use, which a running member may raise at any moment. */
  const leaveFree = (bytes: number, attempts = 20): void => {
    const { blocks, bfree, bsize } = statfsSync(path);
    try {
      remount(`size=${(blocks - bfree) * bsize + bytes}`);
    } catch (error) {
      if (attempts === 1) throw error;
      leaveFree(bytes, attempts - 1);
    }
  };
  return { path, remount, leaveFree };
}
