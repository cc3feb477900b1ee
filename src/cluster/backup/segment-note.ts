/** Holdfast's own metadata in the header of an archived WAL file, stored as JSON. */
import { parseJsonObject } from "#base";

export interface SegmentNote {
  /** The cluster's incarnation, or "" if it had none. */
  readonly incarnation: string;
  /** The revision before the file's first entry. */
  readonly revision: number;
}

export function encodeNote({ incarnation, revision }: SegmentNote): string {
  return JSON.stringify({ format: 1, incarnation, revision });
}

/** Undefined if the text is malformed or in a format that this version does not know. */
export function decodeNote(text: string): SegmentNote | undefined {
  const { format, incarnation, revision } = parseJsonObject(text) ?? {};
  if (format !== 1 || typeof incarnation !== "string") return undefined;
  if (typeof revision !== "number" || !Number.isSafeInteger(revision)) return undefined;
  return { incarnation, revision };
}
