/**
 * A backup's archived WAL file, its name or its lineage file, as the first byte chooses. Its
 * snapshots are bbolt files, and libraries read zstd and age.
 */
import assert from "node:assert/strict";
import { parseLineage } from "#lineage";
import { ArchiveReader, ArchiveWriter, WalCorrupt } from "#wal";
import * as names from "../../../../src/cluster/backup/format/names.ts";
import {
  decodeNote,
  encodeNote,
  fingerprintOf,
} from "../../../../src/cluster/backup/format/segment-note.ts";
import { lineageOf } from "../../../support/fixtures/lineage.ts";
import { memoryFile } from "../../../support/fixtures/snapshot.ts";
import { entries, METADATA } from "../../../support/fixtures/wal.ts";
import { segmentsOf, withoutChecksums } from "../records.ts";
import { refused, withChoice } from "../target.ts";

export const SOURCES = [
  "src/storage/wal/archive.ts",
  "src/cluster/backup/format/names.ts",
  "src/cluster/backup/format/segment-note.ts",
];

async function readArchive(bytes: Buffer): Promise<boolean> {
  try {
    const reader = await ArchiveReader.open(memoryFile(bytes));
    let { index } = reader.head.after;
    for await (const batch of reader.batches()) {
      for (const entry of batch) {
        assert.equal(entry.index, (index += 1));
        fingerprintOf(entry);
      }
    }
    return decodeNote(reader.head.note) !== undefined;
  } catch (error) {
    return refused(error, WalCorrupt);
  }
}

function readName(name: string): boolean {
  const file = names.readName(name) ?? names.readCompressedName(name);
  const { timeMs } = file ?? names.readLineageName(name) ?? {};
  return timeMs !== undefined && names.formatTime(timeMs) !== "";
}

const READERS = [
  readArchive,
  (bytes: Buffer) => readArchive(Buffer.concat(segmentsOf(bytes))),
  (bytes: Buffer) => readName(String(bytes)),
  (bytes: Buffer) => parseLineage(String(bytes)) !== undefined,
];

export function seeds(): Buffer[] {
  const note = encodeNote({ incarnation: "ab", revision: 3 });
  const writer = new ArchiveWriter({ ...METADATA, note, after: { index: 4, term: 1 } });
  writer.add(entries(5, 8));
  writer.end();
  const archive = writer.take();
  const at = { timeMs: 1e12, revision: 3 };
  const files = [
    names.nameSnapshotFile({ ...at, index: 4 }).name,
    names.nameSegmentFile({ ...at, first: 5, last: 7, fingerprint: "0123abcd" }).name,
    names.nameLineageFile(at.timeMs, 7, { form: "wal", bytes: 9 }),
  ];
  return [
    withChoice(0, archive),
    withChoice(1, withoutChecksums(archive)),
    ...files.map((name) => withChoice(2, Buffer.from(name))),
    withChoice(3, Buffer.from(JSON.stringify(lineageOf("a:3 b:5")))),
  ];
}

export async function fuzz(input: Buffer): Promise<boolean> {
  return await READERS[(input[0] ?? 0) % READERS.length]!(input.subarray(1));
}
