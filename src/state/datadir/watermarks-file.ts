/**
 * Persists each peer's highest known term and acknowledged index (docs/internals/integrity.md) in
 * <data>/member/floors. The file holds two copies ("slots"), each with length and CRC-32C, which
 * are overwritten in place in turn. A crash or a bad byte destroys at most one copy, and a full
 * disk destroys neither.
 */
import { assert, closing, crc32c } from "#base";
import type { Disk } from "#io";
import { decodePeerNote, encodePeerNote, type Watermark } from "#wire";
import { NO_BOOT_EPOCH } from "./boot-epoch.ts";
import { type OnUnreadable, readWhole, writeWhole } from "./whole-file.ts";

/** Large enough for the watermarks of 255 members. */
const SLOT_BYTES = 32 * 1024;
const HEADER_BYTES = 8;

/** Writes the watermarks to both slots of the file, and resolves when both are durable. */
export async function writeWatermarks(
  disk: Disk,
  path: string,
  watermarks: readonly Watermark[],
): Promise<void> {
  const note = encodePeerNote({ bootEpoch: NO_BOOT_EPOCH, watermarks, epochs: [] });
  assert(HEADER_BYTES + note.length <= SLOT_BYTES, "all watermarks must fit into a slot");
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(note.length, 0);
  header.writeUInt32LE(crc32c(0, note) >>> 0, 4);
  const bytes = Buffer.concat([header, note]);
  if (!(await disk.exists(path))) {
    const slot = Buffer.concat([bytes], SLOT_BYTES);
    return writeWhole(disk, path, Buffer.concat([slot, slot]));
  }
  await closing(disk.open(path, "write"), async (file) => {
    await file.writeDurable(bytes, 0);
    await file.writeDurable(bytes, SLOT_BYTES);
  });
}

/** Reads the watermarks. Returns [] if the file is missing, undefined if both slots are corrupt. */
export async function readWatermarks(
  disk: Disk,
  path: string,
  onUnreadable?: OnUnreadable,
): Promise<Watermark[] | undefined> {
  const bytes = await readWhole(disk, path, onUnreadable);
  if (bytes === undefined) return [];
  const note = noteIn(bytes) ?? noteIn(bytes.subarray(SLOT_BYTES));
  return note === undefined ? undefined : [...(decodePeerNote(note)?.watermarks ?? [])];
}

function noteIn(slot: Buffer): Buffer | undefined {
  if (slot.length < HEADER_BYTES) return undefined;
  const length = slot.readUInt32LE(0);
  // A valid slot is never empty. Without this check, a slot of zeros would pass its CRC.
  if (length === 0 || length > slot.length - HEADER_BYTES) return undefined;
  const note = slot.subarray(HEADER_BYTES, HEADER_BYTES + length);
  return crc32c(0, note) >>> 0 === slot.readUInt32LE(4) ? note : undefined;
}
