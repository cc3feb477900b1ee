/**
 * ext4 on a device whose writes and flushes are recorded, from which the states are built that a
 * power loss could leave. The device is a loop device on a FUSE file. Needs root.
 */
import { execFileSync, spawnSync } from "node:child_process";
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import type { Prng } from "#base";
import { atExit, Background, poll, temporaryDirectory } from "./process.ts";

const BYTES = 768 * 1024 * 1024;
const SECTOR_BYTES = 512;
/** ext4 cannot repair a torn superblock: it verifies the checksum before it reads its journal. */
const SUPERBLOCK = { offset: 1_024, bytes: 1_024 };
const HEADER_BYTES = 12;
/** Without the ordering of data by which ext4 forgives a missing sync. */
const MOUNT_OPTIONS = "loop,data=writeback,noauto_da_alloc";
/** Debian's, which has its module. */
const PYTHON = "/usr/bin/python3";

interface Write {
  readonly offset: number;
  readonly data: Buffer;
}

/** The writes between two flushes, of which a power loss may keep any sectors in any order. */
interface Epoch {
  readonly writes: readonly Write[];
  /** The `position` of the flush that ends it. */
  readonly end: number;
}

export interface CrashState {
  /** What had been acknowledged up to this `position` must be there. */
  readonly position: number;
  readonly description: string;
}

/** What becomes of the unflushed writes. */
const FATES: Readonly<Record<string, (writes: readonly Write[], prng: Prng) => Write[]>> = {
  lost: () => [],
  "kept up to a sector": (writes, prng) => {
    const sectors = writes.flatMap(sectorsOf);
    return sectors.slice(0, prng.below(sectors.length + 1));
  },
  "kept but for one": (writes, prng) => writes.toSpliced(prng.below(writes.length), 1),
  reordered: (writes, prng) => shuffled(writes, prng).filter(() => prng.chance(0.7)),
  torn: (writes, prng) =>
    shuffled(writes, prng)
      .flatMap(sectorsOf)
      .filter(() => prng.chance(0.7)),
};

/** The parts of a write that are kept or lost whole. The superblock counts as one sector. */
function sectorsOf({ offset, data }: Write): Write[] {
  const sectors: Write[] = [];
  for (let at = 0; at < data.length;) {
    const bytes = offset + at === SUPERBLOCK.offset ? SUPERBLOCK.bytes : SECTOR_BYTES;
    sectors.push({ offset: offset + at, data: data.subarray(at, at + bytes) });
    at += bytes;
  }
  return sectors;
}

function shuffled<T>(items: readonly T[], prng: Prng): T[] {
  const keyed = items.map((item) => ({ item, key: prng.uint32() }));
  return keyed.sort((a, b) => a.key - b.key).map(({ item }) => item);
}

function apply(image: string, writes: readonly Write[]): void {
  const file = openSync(image, "r+");
  for (const { offset, data } of writes) writeSync(file, data, 0, data.length, offset);
  closeSync(file);
}

function epochsOf(log: Buffer): Epoch[] {
  const epochs: Epoch[] = [];
  let writes: Write[] = [];
  for (let at = 0; at < log.length;) {
    const [offset, length] = [Number(log.readBigUInt64LE(at)), log.readUInt32LE(at + 8)];
    const start = at + HEADER_BYTES;
    if (length > 0) writes.push({ offset, data: log.subarray(start, start + length) });
    else if (writes.length > 0) {
      epochs.push({ writes, end: at });
      writes = [];
    }
    at = start + length;
  }
  return [...epochs, { writes, end: log.length }];
}

/** Makes a new file, because `mount` would reuse a loop device that is still on the old one. */
function copy(from: string, to: string): void {
  execFileSync("cp", ["--sparse=auto", "--remove-destination", from, to]);
}

export class RecordingDisk {
  /** The mount point, of the recorded disk and then of each state. */
  readonly path: string;
  readonly #parent = temporaryDirectory("recording");
  #recorder: Background | undefined;

  /** Why a disk cannot be recorded here, or false. */
  static missing(): string | false {
    if (process.getuid?.() !== 0) return "mounting needs root";
    if (!existsSync("/dev/fuse")) return "needs /dev/fuse";
    return spawnSync(PYTHON, ["-c", "import fusepy"]).status !== 0 && "needs python3-fusepy";
  }

  /** Mounts an empty file system. What is written before `record` is in every state. */
  constructor() {
    this.path = this.#file("disk");
    for (const name of ["disk", "fuse"]) mkdirSync(this.#file(name));
    for (const name of ["durable", "log"]) writeFileSync(this.#file(name), "");
    truncateSync(this.#file("durable"), BYTES);
    const eager = "lazy_itable_init=0,lazy_journal_init=0";
    execFileSync("mkfs.ext4", ["-q", "-F", "-N", "2048", "-E", eager, this.#file("durable")]);
    atExit(() => this.remove());
    this.#mount("durable");
  }

  async record(): Promise<void> {
    await this.#unmount();
    copy(this.#file("durable"), this.#file("live"));
    const script = join(import.meta.dirname, "recording-disk.py");
    const files = ["live", "log", "fuse"].map((name) => this.#file(name));
    this.#recorder = new Background(PYTHON, [script, ...files]);
    await poll("the recorder is mounted", () => existsSync(this.#file("fuse/image")));
    this.#mount("fuse/image");
  }

  /** How far the recording has got. Note it when something is acknowledged. */
  get position(): number {
    return statSync(this.#file("log")).size;
  }

  /**
   * Ends the recording, and mounts `count` states in turn, spread evenly over its flushes. Whatever
   * uses the disk must have ended before each.
   */
  async *states(count: number, prng: Prng): AsyncGenerator<CrashState> {
    const epochs = epochsOf(readFileSync(this.#file("log")));
    await this.#unmount();
    execFileSync("umount", ["--lazy", this.#file("fuse")]);
    await this.#recorder?.end("SIGKILL");
    let applied = 0;
    for (let made = 1; made <= count; made += 1) {
      // The last state follows everything that was acknowledged.
      const share = made === count ? 1 : (made - prng.below(1_000) / 1_000) / count;
      const at = Math.max(applied, Math.ceil(share * epochs.length) - 1);
      for (; applied < at; applied += 1) apply(this.#file("durable"), epochs[applied]!.writes);
      const { writes, end } = epochs[at]!;
      const [fate, keptOf] = prng.pick(Object.entries(FATES));
      copy(this.#file("durable"), this.#file("live"));
      apply(this.#file("live"), writes.length === 0 ? [] : keptOf(writes, prng));
      this.#mount("live");
      const description = `${writes.length} writes ${fate} at flush ${at + 1} of ${epochs.length}`;
      yield { position: end, description };
      await this.#unmount();
    }
  }

  remove(): void {
    for (const name of ["disk", "fuse"]) spawnSync("umount", ["--lazy", this.#file(name)]);
  }

  #mount(image: string): void {
    execFileSync("mount", ["-o", MOUNT_OPTIONS, this.#file(image), this.path]);
  }

  /** Another test's mount namespace can keep the file system alive, so end its writes first. */
  async #unmount(): Promise<void> {
    for (const [program, ...flags] of [["mount", "-o", "remount,ro"], ["umount"]] as const)
      await poll(
        `${program} ${this.path}`,
        () => spawnSync(program, [...flags, this.path]).status === 0,
      );
  }

  #file(name: string): string {
    return join(this.#parent, name);
  }
}
