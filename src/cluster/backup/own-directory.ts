/**
 * Chooses a member's backup directory: `<incarnation>-<member>`.
 *
 * A member restored from a copy of its data directory diverges from the archived history. The two
 * histories must never form one chain, so it continues in `<incarnation>.2-<member>` (then `.3`,
 * and so on), which a restore treats as a separate, later history.
 */
import { buffer } from "node:stream/consumers";
import { formatId } from "#datadir";
import type { ObjectStore, OpenFile } from "#io";
import { ArchiveReader, WalCorrupt } from "#wal";
import type { Entry } from "#wire";
import { type Chain, endOf, newestFileOf, readChain } from "./chain.ts";
import { joinChains, readHistory } from "./history.ts";
import type { BackupLocation } from "./location.ts";
import { BackupRefused } from "./errors.ts";
import { MemoryFile } from "./memory-file.ts";
import { fingerprintOf } from "./segment-note.ts";
import type { BackupSource } from "./types.ts";

export interface OwnDirectoryOptions {
  readonly source: BackupSource;
  readonly hasOneUploader?: boolean | undefined;
  readonly location: BackupLocation;
  /** The applied index after startup replay: at least what this data directory applied before. */
  readonly knownIndex: number;
}

/** The name of the member's directory in the location. It may not exist yet. */
export async function ownDirectory(options: OwnDirectoryOptions): Promise<string> {
  const { source, location, knownIndex } = options;
  const incarnation = source.incarnation ?? formatId(source.clusterId);
  const nth = (n: number): string =>
    `${incarnation}${n === 1 ? "" : `.${n}`}-${formatId(source.id)}`;
  const newest = await newestNth(location.store, incarnation);
  const chain = await readChain(location.store, nth(newest));
  const isOwn =
    (await isOwnHistory(chain, options, knownIndex)) &&
    (options.hasOneUploader !== true || (await isSharedHistory(nth(newest), options)));
  return nth(isOwn ? newest : newest + 1);
}

/** Checks the other members' files too, since this member is going to continue them. */
async function isSharedHistory(directory: string, options: OwnDirectoryOptions): Promise<boolean> {
  const { source, location } = options;
  const found = await readHistory(location.store, directory);
  const chain = joinChains(found.map((one) => one.chain));
  if (lastIndexOf(chain) > source.position.applied.index) {
    // Another member may merely be ahead. After this read, only another history can be.
    await new Promise<void>((done, refused) => source.readIndex({ done, refused }));
  }
  return isOwnHistory(chain, options, source.position.applied.index);
}

function lastIndexOf(chain: Chain): number {
  const file = newestFileOf(chain);
  return file === undefined ? 0 : endOf(file);
}

/** The highest `<n>` in directory names `<incarnation>.<n>-<member>`, which a new member adopts. */
async function newestNth(store: ObjectStore, incarnation: string): Promise<number> {
  let newest = 1;
  for (const name of (await store.list("")).directories) {
    const [, found, number] = /^(\w+)\.(\d+)-/.exec(name) ?? [];
    if (found === incarnation) newest = Math.max(newest, Number(number));
  }
  return newest;
}

async function isOwnHistory(
  chain: Chain,
  { location, source }: OwnDirectoryOptions,
  knownIndex: number,
): Promise<boolean> {
  if (lastIndexOf(chain) > knownIndex) return false;
  const last = chain.segments.toSorted((a, b) => a.last - b.last).at(-1);
  if (last === undefined) return true;
  const { appliedLog } = source;
  const own = await appliedLog.read(last.last, last.last + 1, 1);
  if (own === "released") return true;
  const [entry] = own;
  if (entry === undefined) return true;
  if (last.fingerprint !== undefined) return last.fingerprint === fingerprintOf(entry);
  const archived = await lastEntry(location, last.path);
  if (archived === undefined) return true;
  return archived.term === entry.term && archived.data.equals(entry.data);
}

/** The last entry of an archived WAL file; undefined if it is corrupt, which a restore reports. */
async function lastEntry(location: BackupLocation, path: string): Promise<Entry | undefined> {
  let file: OpenFile | undefined;
  try {
    file = await openPlain(location, path);
    const reader = await ArchiveReader.open(file);
    let last: Entry | undefined;
    for await (const entries of reader.batches()) last = entries.at(-1) ?? last;
    return last;
  } catch (error) {
    if (error instanceof WalCorrupt || error instanceof BackupRefused) return undefined;
    throw error;
  } finally {
    await file?.close();
  }
}

async function openPlain(location: BackupLocation, path: string): Promise<OpenFile> {
  const inPlace = location.plainPathOf(path);
  if (location.local && inPlace !== undefined) return location.local.disk.open(inPlace, "read");
  return new MemoryFile(path, await buffer(location.read(path)));
}
