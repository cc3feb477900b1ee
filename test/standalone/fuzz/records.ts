/** WAL records without their checksums, which a fuzzer cannot guess. */
import { RecordBuffer } from "../../../src/storage/wal/encoder.ts";
import { Frame, parseFrame } from "../../../src/storage/wal/frame.ts";
import { RecordType } from "../../../src/storage/wal/record.ts";

const records = new RecordBuffer();

/** Writes each record as its type, a byte with its length, and its data. */
export function withoutChecksums(segment: Buffer): Buffer {
  const [frame, parts] = [new Frame(), [] as Buffer[]];
  for (let at = 0; parseFrame(segment, at, segment.length, frame) === "record"; at = frame.end) {
    const data = segment.subarray(frame.dataLo, frame.dataHi);
    parts.push(Buffer.of(frame.type, data.length), data);
  }
  return Buffer.concat(parts);
}

/** The reverse, for any bytes. Each CRC record begins a segment. */
export function segmentsOf(bytes: Buffer): Buffer[] {
  const starts: number[] = [];
  let crc = 0;
  records.clear();
  for (let at = 0; at + 1 < bytes.length; at += 2 + bytes[at + 1]!) {
    const [type, data] = [bytes[at]!, bytes.subarray(at + 2, at + 2 + bytes[at + 1]!)];
    if (type === RecordType.CRC || at === 0) starts.push(records.length);
    if (type === RecordType.CRC) records.addCrc(crc);
    else crc = records.addRecord(type, crc, data);
  }
  return starts.map((start, at) => Buffer.from(records.written.subarray(start, starts[at + 1])));
}
