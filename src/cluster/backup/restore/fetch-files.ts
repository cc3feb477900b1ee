/**
 * Fetches archived WAL files so that a restore can read them at any offset. A plain local file is
 * read in place. Other files are decoded into memory or, if large, into a scratch directory.
 */
import { writeChunks } from "#datadir";
import type { Disk, OpenFile, ReadableFile } from "#io";
import type { SegmentFile } from "../location/chain.ts";
import type { BackupLocation } from "../location/location.ts";
import { MemoryFile } from "../format/memory-file.ts";

/**
 * How many WAL files are fetched in parallel. Most are small, so request latency would otherwise
 * dominate a restore.
 */
const FETCHES_AHEAD = 16;
/** A WAL file that is larger than this goes to the scratch directory. */
const IN_MEMORY_BYTES_MAX = 1024 * 1024;

export interface FetchOptions {
  readonly location: BackupLocation;
  readonly disk: Disk;
  /** An existing directory, which the caller removes. */
  readonly scratch: string;
}

/**
 * Yields the plain content of each file, in order, while later ones are fetched. A file is open
 * until the next is requested. Nothing is written to `scratch` after the iteration has ended.
 */
export async function* fetchSegments(
  options: FetchOptions,
  segments: readonly SegmentFile[],
): AsyncGenerator<{ readonly segment: SegmentFile; readonly file: ReadableFile }> {
  const stop = new AbortController();
  const fetches: Promise<Fetched>[] = [];
  let started = 0;
  try {
    for (const segment of segments) {
      for (; started < segments.length && fetches.length < FETCHES_AHEAD; started += 1) {
        const fetch = fetchSegment(options, segments[started] as SegmentFile, stop.signal);
        // A failure is reported below, when this fetch is awaited.
        fetch.catch(() => undefined);
        fetches.push(fetch);
      }
      const fetched = await (fetches.shift() as Promise<Fetched>);
      const name = options.location.store.describe(segment.path);
      if (fetched instanceof Uint8Array) {
        yield { segment, file: new MemoryFile(name, fetched) };
        continue;
      }
      const file = await options.disk.open(fetched.path, "read");
      try {
        yield { segment, file: renamed(file, name) };
      } finally {
        await file.close();
        if (fetched.isCopy) await options.disk.remove(fetched.path);
      }
    }
  } finally {
    stop.abort();
    await Promise.allSettled(fetches);
  }
}

type Fetched = Buffer | { readonly path: string; readonly isCopy: boolean };

async function fetchSegment(
  { location, disk, scratch }: FetchOptions,
  segment: SegmentFile,
  signal: AbortSignal,
): Promise<Fetched> {
  const inPlace = location.plainPathOf(segment.path);
  if (inPlace !== undefined) return { path: inPlace, isCopy: false };
  const source = location.read(segment.path);
  try {
    const head: Uint8Array[] = [];
    for (let bytes = 0; bytes <= IN_MEMORY_BYTES_MAX;) {
      const step = await source.next();
      if (step.done === true) return Buffer.concat(head);
      head.push(step.value);
      bytes += step.value.length;
    }
    async function* all(): AsyncGenerator<Uint8Array> {
      yield* head.splice(0);
      for await (const chunk of source) {
        signal.throwIfAborted();
        yield chunk;
      }
    }
    const path = `${scratch}/${segment.first}-${segment.last}.wal`;
    await writeChunks(disk, path, all(), { syncs: false });
    return { path, isCopy: true };
  } finally {
    await source.return(undefined);
  }
}

/**
 * Wraps `disk` so that opening `alias` opens `path`. Errors then show the backup's name instead of
 * its temporary copy.
 */
export function withAlias(disk: Disk, alias: string, path: string): Disk {
  if (alias === path) return disk;
  return {
    open: async (wanted, mode) =>
      wanted === alias ? renamed(await disk.open(path, mode), alias) : disk.open(wanted, mode),
    list: (directory) => disk.list(directory),
    exists: (wanted) => disk.exists(wanted),
    makeDirectory: (directory, mode) => disk.makeDirectory(directory, mode),
    rename: (source, target) => disk.rename(source, target),
    remove: (wanted) => disk.remove(wanted),
    syncDirectory: (directory) => disk.syncDirectory(directory),
    readFile: (wanted) => disk.readFile(wanted),
    space: (wanted) => disk.space(wanted),
  };
}

function renamed(file: OpenFile, path: string): OpenFile {
  return {
    path,
    read: (into, offset) => file.read(into, offset),
    size: () => file.size(),
    close: () => file.close(),
    write: (bytes, offset) => file.write(bytes, offset),
    writeDurable: (bytes, offset) => file.writeDurable(bytes, offset),
    truncate: (sizeBytes) => file.truncate(sizeBytes),
    sync: () => file.sync(),
  };
}
