/**
 * A disk whose writes stall: a file system in a file, frozen for a moment again and again, so that
 * every write and fsync on it hangs while the process goes on running. Needs root.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, renameSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { atExit, poll, temporaryDirectory } from "./process.ts";

const BYTES = 1024 * 1024 * 1024;
/** EXT4_IOC_SHUTDOWN, flushing neither data nor the journal. */
const SHUT_DOWN = `import fcntl, os, struct, sys
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack("I", 2))`;

function must(program: string, ...args: string[]): void {
  const result = spawnSync(program, args, { encoding: "utf8" });
  if (result.status === 0) return;
  throw new Error(`${program} ${args.join(" ")}: ${result.stderr || result.error?.message}`);
}

export class FrozenDisk {
  readonly path: string;
  readonly #parent: string;
  #isRemoved = false;

  private constructor(parent: string) {
    this.#parent = parent;
    this.path = join(parent, "disk");
  }

  static make(): FrozenDisk {
    const disk = new FrozenDisk(temporaryDirectory("disk"));
    const image = join(disk.#parent, "image");
    writeFileSync(image, "");
    truncateSync(image, BYTES);
    mkdirSync(disk.path);
    must("mkfs.ext4", "-q", "-F", image);
    atExit(() => disk.remove());
    must("mount", "-o", "loop", image, disk.path);
    return disk;
  }

  /** Why a disk cannot be made here, or false. */
  static missing(): string | false {
    if (process.getuid?.() !== 0) return "mounting needs root";
    try {
      FrozenDisk.make().remove();
      return false;
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
  }

  /**
   * Stalls all writes `count` times, with short pauses between. A separate process does this, so
   * that the disk is thawed even if this one dies.
   */
  async stall(count: number, stallMs: number, pauseMs: number): Promise<void> {
    const script = `
      for i in $(seq ${count}); do
        fsfreeze --freeze "$1" || exit 1
        sleep ${stallMs / 1000}
        fsfreeze --unfreeze "$1" || exit 1
        sleep ${pauseMs / 1000}
      done`;
    const child = spawn("sh", ["-c", script, "sh", this.path], { stdio: "ignore", detached: true });
    const code = await new Promise((resolve, reject) => {
      child.on("error", reject);
      child.on("exit", resolve);
    });
    if (code !== 0) throw new Error(`fsfreeze of ${this.path} ended with ${code}`);
  }

  /** Stalls all writes until `run` settles. */
  async whileFrozen(run: () => Promise<void>): Promise<void> {
    // The helper thaws the disk when its stdin closes, so also if this process is killed.
    const script = `fsfreeze --freeze "$1" && echo frozen && { cat; fsfreeze --unfreeze "$1"; }`;
    const child = spawn("sh", ["-c", script, "sh", this.path], { detached: true });
    const ended = once(child, "exit");
    await Promise.race([once(child.stdout, "data"), ended]);
    if (child.exitCode !== null) throw new Error(`cannot freeze ${this.path}`);
    try {
      await run();
    } finally {
      child.stdin.end();
      await ended;
    }
  }

  /** Loses all that is not synced, and mounts the disk again once `endUsers` has resolved. */
  async losePower(endUsers: () => Promise<unknown>): Promise<void> {
    // On a mere directory, the call would shut down the host's own file system.
    must("mountpoint", "-q", this.path);
    must("python3", "-c", SHUT_DOWN, this.path);
    await endUsers();
    await poll("the disk is unmounted", () => spawnSync("umount", [this.path]).status === 0);
    // Another test's mount namespace can keep the dead file system alive, so mount a copy.
    const image = join(this.#parent, "image");
    must("cp", "--sparse=always", image, `${image}.copy`);
    renameSync(`${image}.copy`, image);
    must("mount", "-o", "loop", image, this.path);
  }

  remove(): void {
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    spawnSync("fsfreeze", ["--unfreeze", this.path]);
    spawnSync("umount", ["--lazy", this.path]);
    rmSync(this.#parent, { recursive: true, force: true });
  }
}
