/** A WAL as raw bytes or, if the first byte is odd, as records that get right checksums. */
import assert from "node:assert/strict";
import { SimulatedDisk } from "#fakes";
import { WalCorrupt } from "#wal";
import { RecordBuffer } from "../../../../src/storage/wal/encoder.ts";
import {
  marshalHardState,
  marshalMetadata,
  marshalSnapshot,
  RecordType,
} from "../../../../src/storage/wal/record.ts";
import { segmentName } from "../../../../src/storage/wal/segment.ts";
import { DIRECTORY, entries, METADATA, readAll, state } from "../../../support/fixtures/wal.ts";
import { segmentsOf, withoutChecksums } from "../records.ts";
import { refused, withChoice } from "../target.ts";

export const SOURCES = ["frame", "record", "reader", "segment-reader", "beyond-tail"].map(
  (file) => `src/storage/wal/${file}.ts`,
);

export function seeds(): Buffer[] {
  const records = new RecordBuffer();
  records.addCrc(0);
  let crc = records.addRecord(RecordType.METADATA, 0, marshalMetadata(METADATA));
  crc = records.addRecord(RecordType.SNAPSHOT, crc, marshalSnapshot({ index: 0, term: 0 }));
  for (const entry of [...entries(1, 4), ...entries(3, 5, 2)]) crc = records.addEntry(crc, entry);
  records.addRecord(RecordType.STATE, crc, marshalHardState(state(3, 2)));
  const { written } = records;
  return [withChoice(0, written, Buffer.alloc(1_024)), withChoice(1, withoutChecksums(written))];
}

export async function fuzz(input: Buffer): Promise<boolean> {
  const [choice = 0, bytes] = [input[0], input.subarray(1)];
  const disk = new SimulatedDisk();
  await disk.makeDirectory(DIRECTORY);
  const segments = choice % 2 === 0 ? [bytes] : segmentsOf(bytes).slice(0, 4);
  for (const [at, segment] of (segments.length === 0 ? [bytes] : segments).entries()) {
    disk.place(`${DIRECTORY}/${segmentName(at, 5 * at)}`, segment);
  }
  const from = { index: (choice >> 1) % 8, term: (choice >> 4) % 4 };
  try {
    const found = await readAll(disk, from);
    for (const [at, { index }] of found.entries.entries()) assert.equal(index, from.index + 1 + at);
    return true;
  } catch (error) {
    return refused(error, WalCorrupt);
  }
}
