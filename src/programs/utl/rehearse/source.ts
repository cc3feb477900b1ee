/**
 * Lists and copies etcd's own files, without locking them. The rest of a rehearsal reads its data
 * from the copy.
 */
import {
  closeSync,
  createReadStream,
  createWriteStream,
  existsSync,
  openSync,
  readdirSync,
  readSync,
  statSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { crc32c, shellWord } from "#base";
import { CliError } from "#cli";
import { type DataDirectory, isEtcdDirectory, pathsOf } from "#datadir";
import { holdingTimers, hostDisk } from "#host";
import { sleep } from "#io";
import { isStoreFile } from "../restore-input.ts";

/**
 * How long to wait before copying. It exceeds the resolution of file timestamps, so any write
 * during the copy changes a timestamp.
 */
const TICK_MS = 20;
/**
 * How much of a file's start is read to detect a commit. It covers bbolt's two meta pages at any
 * page size, and each commit rewrites one of them.
 */
const HEAD_BYTES = 128 * 1024;
const CHUNK_BYTES = 1024 * 1024;

export interface SourceFile {
  readonly path: string;
  /** The part of the scratch data directory that the file is copied to. */
  readonly area: "snapshots" | "wal";
  readonly name: string;
  readonly bytes: number;
  /**
   * A fingerprint that changes on a write. It detects bbolt commits even with coarse file times.
   */
  readonly stamp: string;
}

export interface Source {
  readonly path: string;
  /** Undefined if `path` is a snapshot file. */
  readonly paths: DataDirectory | undefined;
  readonly files: readonly SourceFile[];
}

/**
 * Lists the files to copy from `path`. Throws CliError unless it is a snapshot file or an etcd data
 * directory.
 */
export async function findSource(path: string, walDirectory: string | undefined): Promise<Source> {
  if (statSync(path).isFile()) {
    if (await isStoreFile(path)) {
      throw new CliError(`${path} is a Holdfast store already, so there is nothing to migrate`);
    }
    return { path, paths: undefined, files: filesOf(path, undefined) };
  }
  const paths = pathsOf(path, walDirectory);
  if (!(await isEtcdDirectory(hostDisk, path))) {
    throw new CliError(
      (await hostDisk.exists(paths.store))
        ? `${path} is a Holdfast data directory already, so there is nothing to migrate`
        : `${path} has no member/snap/db; give ${intended(path)}`,
    );
  }
  const files = (await hostDisk.exists(paths.wal)) ? filesOf(path, paths) : [];
  if (files.some(({ area }) => area === "wal")) return { path, paths, files };
  throw new CliError(
    `there is no WAL in ${paths.wal}; if etcd has a --wal-dir, add "-- --wal-dir DIR", or to ` +
      `rehearse without a WAL, give ${paths.snapshots}/db as --data-dir`,
  );
}

/**
 * Suggests the directory that the user probably meant. A common mistake is to give the `member`
 * subdirectory, or on Debian the parent of `default`.
 */
function intended(path: string): string {
  const above = resolve(path).replace(/\/member(\/snap|\/wal)?$/, "");
  const near = [above, join(path, "default")].find((root) => existsSync(pathsOf(root).etcdStore));
  return near === undefined || near === resolve(path)
    ? "etcd's --data-dir, a copy of it, or a snapshot file"
    : `--data-dir ${shellWord(near)}`;
}

function filesOf(path: string, paths: DataDirectory | undefined): SourceFile[] {
  if (paths === undefined) return describe(path, "snapshots", "db");
  const list = (area: SourceFile["area"], pattern: RegExp): SourceFile[] =>
    readdirSync(paths[area])
      .filter((name) => pattern.test(name))
      .sort()
      .flatMap((name) => describe(join(paths[area], name), area, name));
  return [...list("snapshots", /^db$|\.snap(\.db)?$/), ...list("wal", /\.wal$/)];
}

/** Describes one file. Returns an empty list if etcd has purged the file since it was listed. */
function describe(path: string, area: SourceFile["area"], name: string): SourceFile[] {
  const found = statSync(path, { bigint: true, throwIfNoEntry: false });
  if (found === undefined) return [];
  const head = name === "db" ? checksumOfHead(path) : 0;
  const stamp = [path, found.ino, found.size, found.mtimeNs, found.ctimeNs, head].join(" ");
  return [{ path, area, name, bytes: Number(found.size), stamp }];
}

function checksumOfHead(path: string): number {
  const head = Buffer.alloc(HEAD_BYTES);
  const descriptor = openSync(path, "r");
  try {
    return crc32c(0, head.subarray(0, readSync(descriptor, head)));
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Copies etcd's files to `to`. Throws CliError if any file changes meanwhile, since the copy would
 * then mix two states.
 */
export async function copySource(
  source: Source,
  to: DataDirectory,
  onRead: (bytes: number) => void,
): Promise<void> {
  await sleep(holdingTimers, TICK_MS);
  for (const { path, area, name } of source.files) {
    await hostDisk.makeDirectory(to[area], 0o700);
    const input = createReadStream(path, { highWaterMark: CHUNK_BYTES });
    const copied = pipeline(input, createWriteStream(join(to[area], name), { mode: 0o600 }));
    input.on("data", (chunk) => onRead(chunk.length));
    await copied.finally(() => requireUnchanged(source));
  }
}

function requireUnchanged({ path, paths, files }: Source): void {
  const stamps = (list: readonly SourceFile[]): string => list.map(({ stamp }) => stamp).join();
  if (stamps(filesOf(path, paths)) === stamps(files)) return;
  throw new CliError(
    `${path} changed while it was read, so there is no verdict; if etcd is running on it, stop ` +
      'this member, or rehearse on a snapshot of its volume or from "etcdctl snapshot save"',
  );
}
