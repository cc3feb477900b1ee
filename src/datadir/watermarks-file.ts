/**
 * What the others are known to have promised (docs/design/integrity.md), in <data>/member/floors:
 * the same note in two slots, each with its length and CRC-32C. They are written in place, one
 * after the other, so that a crash or a byte that rots costs one of them, and a full disk neither.
 */
import { assert, crc32c } from "../base/index.ts";
import type { Disk } from "../io/index.ts";
import { decodePeerNote, encodePeerNote, type Watermark } from "../wire/index.ts";
import { NO_BOOT_EPOCH } from "./boot-epoch.ts";
import { readWhole, writeWhole } from "./whole-file.ts";

/** Those of 255 members fit. */
const SLOT_BYTES = 32 * 1024;
const HEAD_BYTES = 8;

/** Settles when it is durable. */
export async function writeWatermarks(
  disk: Disk,
  path: string,
  floors: readonly Watermark[],
): Promise<void> {
  const note = encodePeerNote({ life: NO_BOOT_EPOCH, floors, epochs: [] });
  assert(HEAD_BYTES + note.length <= SLOT_BYTES, "floors: all members fit into a slot");
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUInt32LE(note.length, 0);
  head.writeUInt32LE(crc32c(0, note) >>> 0, 4);
  const bytes = Buffer.concat([head, note]);
  if (!(await disk.exists(path))) {
    const slot = Buffer.concat([bytes], SLOT_BYTES);
    return writeWhole(disk, path, Buffer.concat([slot, slot]));
  }
  const file = await disk.open(path, "write");
  try {
    await file.writeDurable(bytes, 0);
    await file.writeDurable(bytes, SLOT_BYTES);
  } finally {
    await file.close();
  }
}

/** Undefined when the file is damaged: what the others promised is not known any more. */
export async function readWatermarks(disk: Disk, path: string): Promise<Watermark[] | undefined> {
  const bytes = await readWhole(disk, path);
  if (bytes === undefined) return [];
  const note = noteIn(bytes) ?? noteIn(bytes.subarray(SLOT_BYTES));
  return note === undefined ? undefined : [...(decodePeerNote(note)?.floors ?? [])];
}

function noteIn(slot: Buffer): Buffer | undefined {
  if (slot.length < HEAD_BYTES) return undefined;
  const length = slot.readUInt32LE(0);
  // None is empty: a slot of zeros is no slot.
  if (length === 0 || length > slot.length - HEAD_BYTES) return undefined;
  const note = slot.subarray(HEAD_BYTES, HEAD_BYTES + length);
  return crc32c(0, note) >>> 0 === slot.readUInt32LE(4) ? note : undefined;
}
