/** Holdfast's own metadata in the header of an archived WAL file, stored as JSON. */
import { createHash } from "node:crypto";
import { parseJsonObject } from "#base";
import { requestOf } from "#datadir";
import { type Entry, EntryType } from "#wire";

export interface SegmentNote {
  /** The cluster's incarnation, or "" if it had none. */
  readonly incarnation: string;
  /** The revision before the file's first entry. */
  readonly revision: number;
}

export function encodeNote({ incarnation, revision }: SegmentNote): string {
  return JSON.stringify({ format: 1, incarnation, revision });
}

/** Parses a SegmentNote. Undefined if the text is malformed or in an unknown format. */
export function decodeNote(text: string): SegmentNote | undefined {
  const { format, incarnation, revision } = parseJsonObject(text) ?? {};
  if (format !== 1 || typeof incarnation !== "string") return undefined;
  if (typeof revision !== "number" || !Number.isSafeInteger(revision)) return undefined;
  return { incarnation, revision };
}

/**
 * A fingerprint of a log entry's term, request ID and size. It tells apart the entries that two
 * timelines have at the same index. The content is left out, because the fingerprint is stored
 * unencrypted and would allow guessing a short value.
 */
export function fingerprintOf(entry: Entry): string {
  const header = entry.type === EntryType.NORMAL ? requestOf(entry)?.header : undefined;
  const facts = [entry.term, header?.memberPrefix, header?.sequence, entry.data.length];
  return createHash("sha256").update(facts.join()).digest("hex").slice(0, 8);
}
