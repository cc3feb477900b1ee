/**
 * Writes a report for debugging a state divergence: the entries within which it began, and the rows
 * that they wrote on this member. The leader and the divergent member each write a file. The first
 * row in which the two differ points to the cause.
 */
import { entryName, writeWhole } from "#datadir";
import type { Disk } from "#io";
import { decodeRaftRequest, type Entry, EntryType } from "#wire";
import type { Effect } from "./effect-log.ts";

/** The digests matched at index `after` and differed at `upTo`. */
export interface DivergenceRange {
  readonly after: number;
  readonly upTo: number;
}

export interface Divergence extends DivergenceRange {
  /** IDs, in hex, of the divergent member and of the member that writes the report. */
  readonly member: string;
  readonly writer: string;
  readonly entries: readonly Entry[];
  readonly effects: readonly Effect[];
}

/** How many report files are kept. Those with the lowest log indexes are removed first. */
const FILES_MAX = 10;
const NAME = /^diverge-(\d+)-[0-9a-f]+\.json$/;

/** Writes a divergence report into `directory`, which must exist. Resolves to the file's path. */
export async function writeDivergence(
  disk: Disk,
  directory: string,
  divergence: Divergence,
): Promise<string> {
  const label = `${divergence.after + 1}-${divergence.member}`;
  const path = `${directory}/${entryName("divergence", label)}`;
  await writeWhole(disk, path, Buffer.from(textOf(divergence)));
  const names = (await disk.list(directory)).filter((name) => NAME.test(name));
  const age = (name: string): number => Number(NAME.exec(name)?.[1]);
  names.sort((a, b) => age(a) - age(b));
  for (const name of names.slice(0, -FILES_MAX)) await disk.remove(`${directory}/${name}`);
  await disk.syncDirectory(directory);
  return path;
}

function textOf({ entries, effects, ...head }: Divergence): string {
  const rows = {
    ...head,
    entries: entries.map(entryOf),
    effects: effects.map(({ index, table, key, checksum }) => ({
      index,
      table,
      key: table === "key" ? revisionOf(key) : key.toString("latin1"),
      checksum: (checksum >>> 0).toString(16).padStart(8, "0"),
    })),
  };
  return `${JSON.stringify(rows, printable, 2)}\n`;
}

function entryOf({ index, term, type, data }: Entry): unknown {
  if (type !== EntryType.NORMAL) return { index, term, change: data.toString("hex") };
  if (data.length === 0) return { index, term, empty: true };
  try {
    return { index, term, request: decodeRaftRequest(data) };
  } catch {
    return { index, term, unreadable: data.toString("hex") };
  }
}

/** Formats a revision key as "12.0", or "12.0 deleted" for a tombstone. */
function revisionOf(key: Buffer): string {
  if (key.length < 17) return key.toString("hex");
  const mark = key.length > 17 ? " deleted" : "";
  return `${key.readBigUInt64BE(0)}.${key.readBigUInt64BE(9)}${mark}`;
}

/** JSON replacer that prints bigints and Buffers (already converted by `toJSON`) as strings. */
function printable(_name: string, value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  const bytes = value as { type?: unknown; data?: unknown } | null;
  if (bytes?.type === "Buffer" && Array.isArray(bytes.data)) {
    return Buffer.from(bytes.data as number[]).toString("latin1");
  }
  return value;
}
