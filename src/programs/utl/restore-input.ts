/**
 * Checks the input of the commands that read a snapshot, and converts a compressed snapshot or a
 * Holdfast store file into a plain snapshot.
 */
import { createReadStream, createWriteStream, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import type { Readable, Transform } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip, createZstdDecompress } from "node:zlib";
import { closing, shellWord } from "#base";
import { hasBackups, withLocation } from "#backup";
import { CliError } from "#cli";
import { isEtcdGuard, pathsOf } from "#datadir";
import { hostDisk } from "#host";
import type { ReadableFile } from "#io";
import { isS3Url } from "#s3/location";
import { otherFormatOf, SnapshotCorrupt } from "#snapshot";
import { withScratch } from "./scratch.ts";
import { writeStoreAsSnapshot } from "./store-file.ts";
import { zstdFrames } from "./zstd-frames.ts";

type Consume = (chunks: AsyncIterable<Buffer>) => Promise<void>;
type Convert = (from: string, to: string) => Promise<void>;
type Decompress = (from: string) => AsyncIterable<Buffer>;

const DECOMPRESSORS: Readonly<Record<string, Decompress>> = {
  gzip: (from) => through(createReadStream(from), createGunzip()),
  zstd: decompressZstd,
};

export function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}

/** Throws CliError if `path` is a pipe, because reading a snapshot needs random access. */
export function refusePipe(path: string): void {
  const stats = statSync(path, { throwIfNoEntry: false });
  // Check for a socket too, because a parent process may pipe standard input through one.
  if (stats?.isFIFO() || stats?.isSocket()) {
    throw new CliError(`${path} is a pipe; save the snapshot to a file, and name that file`);
  }
}

/**
 * Throws CliError if `path` is an S3 URL, a pipe or a directory instead of a snapshot file. The
 * error says what to do in each case.
 */
export async function refuseNonFile(path: string): Promise<void> {
  if (isS3Url(path)) {
    throw new CliError("to restore from a bucket, give s3://BUCKET/PREFIX with --from");
  }
  refusePipe(path);
  if (!isDirectory(path)) return;
  const refusal = (text: string): CliError => new CliError(`${path} is not a snapshot: ${text}`);
  if (await isEtcdGuard(hostDisk, path)) {
    const root = resolve(path, "../../..");
    throw refusal(
      (await hostDisk.exists(pathsOf(root).store))
        ? `Holdfast keeps no data there. Start a member on ${root}, ` +
            "or make it a new cluster with " +
            `\`holdfast disaster recover ${shellWord(root)}\`; for a snapshot of a ` +
            "running member, use `etcdctl snapshot save FILE`"
        : "it is a copy of Holdfast's member/snap/db, which holds no data. Restore a file from " +
            "`etcdctl snapshot save`, or scheduled backups with `snapshot restore --from LOCATION`",
    );
  }
  if (await hostDisk.exists(pathsOf(path).store)) {
    throw refusal(
      "it is a Holdfast data directory; start a member on it, or make it a new cluster with " +
        "`holdfast disaster recover`",
    );
  }
  if (await hostDisk.exists(pathsOf(path).etcdStore)) {
    throw refusal(
      `it is an etcd data directory; start a member on it, or restore ${path}/member/snap/db ` +
        "with --skip-hash-check",
    );
  }
  throw refusal(
    (await withLocation(path, { disk: hostDisk }, hasBackups))
      ? "it is a directory of scheduled backups; restore it with `snapshot restore --from`, or " +
          "name one of its .db files"
      : "it is a directory, and holds no scheduled backups; name a snapshot file",
  );
}

/**
 * Calls `restore` with the path of the plain snapshot. A gzip, zstd or store file is converted in
 * the data directory, since the service's user may be unable to write anywhere else.
 */
export async function withPlainSnapshot<T>(
  path: string,
  dataDirectory: string,
  restore: (plainPath: string) => Promise<T>,
): Promise<T> {
  const convert = await converterOf(path);
  if (convert === undefined) return restore(path);
  const scratch = pathsOf(dataDirectory).restoreScratch;
  const plainPath = `${scratch}/snapshot.db`;
  try {
    await hostDisk.makeDirectory(scratch, 0o700);
    await convert(path, plainPath);
    return await restore(plainPath);
  } catch (error) {
    if (!(error instanceof SnapshotCorrupt)) throw error;
    throw new CliError(error.message.replace(plainPath, () => `${path} (decompressed)`));
  } finally {
    if (await hostDisk.exists(scratch)) await hostDisk.remove(scratch);
  }
}

/**
 * Opens a snapshot to read it. A gzip, zstd or store file is converted in the temporary directory,
 * since a backup's own directory may be read-only.
 */
export async function withSnapshotFile<T>(
  path: string,
  read: (file: ReadableFile) => Promise<T>,
): Promise<T> {
  const open = (plainPath: string): Promise<T> => closing(hostDisk.open(plainPath, "read"), read);
  if ((await converterOf(path)) === undefined) return open(path);
  const remedy = "set TMPDIR to a directory with space for two copies of the store";
  return withScratch({ parent: tmpdir(), name: "snapshot", remedy }, (scratch) =>
    withPlainSnapshot(path, scratch, open),
  );
}

/** The size of a gzip or zstd file once decompressed, or undefined for another file. */
export async function decompressedBytes(path: string): Promise<number | undefined> {
  const decompressor = DECOMPRESSORS[(await formatOf(path))?.compression ?? ""];
  if (decompressor === undefined) return undefined;
  let bytes = 0;
  await decompress(path, decompressor, async (chunks) => {
    for await (const chunk of chunks) bytes += chunk.length;
  });
  return bytes;
}

export async function isStoreFile(path: string): Promise<boolean> {
  return (await formatOf(path))?.isStore === true;
}

function formatOf(path: string): ReturnType<typeof otherFormatOf> {
  return closing(hostDisk.open(path, "read"), otherFormatOf);
}

async function converterOf(path: string): Promise<Convert | undefined> {
  const format = await formatOf(path);
  if (format?.isStore === true) return writeStoreAsSnapshot;
  const decompressor = DECOMPRESSORS[format?.compression ?? ""];
  if (decompressor === undefined) return undefined;
  return (from, to) =>
    decompress(from, decompressor, (chunks) =>
      pipeline(chunks, createWriteStream(to, { mode: 0o600 })),
    );
}

async function decompress(from: string, decompressor: Decompress, consume: Consume): Promise<void> {
  try {
    await consume(decompressor(from));
  } catch (error) {
    const { syscall, message } = error as NodeJS.ErrnoException;
    if (syscall !== undefined) throw error;
    throw new CliError(`cannot decompress ${from}: ${message}; use another copy of the file`);
  }
}

async function* decompressZstd(from: string): AsyncGenerator<Buffer> {
  const file = await hostDisk.open(from, "read");
  try {
    for await (const span of zstdFrames(file, statSync(from).size)) {
      yield* through(createReadStream(from, span), createZstdDecompress());
    }
  } finally {
    await file.close();
  }
}

/** Pipes `input` through `transform`. An error in either stream is thrown to the consumer. */
function through(input: Readable, transform: Transform): AsyncIterable<Buffer> {
  input.on("error", (error) => transform.destroy(error));
  transform.on("close", () => input.destroy());
  return input.pipe(transform);
}
