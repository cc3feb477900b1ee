/**
 * Encodes revisions as the row keys of table `key`, in etcd's format (DB-03). A row key is the main
 * revision (8 bytes, big-endian), `_`, and the sub-revision (8 bytes, big-endian). The key of a
 * tombstone ends with an extra `t`.
 */
import { fromHalves, readUint32, writeUint32 } from "#base";

export const REVISION_BYTES = 17;
export const TOMBSTONE_BYTES = 18;
const TWO_32 = 0x1_0000_0000;
const UNDERSCORE = 0x5f;
const TOMBSTONE_MARK = 0x74;

const putScratch = scratch(REVISION_BYTES);
const tombstoneScratch = scratch(TOMBSTONE_BYTES);

/** Encodes a revision as a row key, in a shared buffer that is valid until the next call. */
export function revisionKey(main: number, sub: number, isTombstone: boolean): Buffer {
  const key = isTombstone ? tombstoneScratch : putScratch;
  writeMain(key, main);
  writeUint32(key, 13, sub);
  return key;
}

/** Returns the lowest possible row key of a main revision, in a new buffer. */
export function lowestKey(main: number): Buffer {
  const key = Buffer.alloc(REVISION_BYTES);
  writeMain(key, main);
  key[8] = UNDERSCORE;
  return key;
}

export function mainOf(key: Uint8Array): number {
  return fromHalves(readUint32(key, 0), readUint32(key, 4));
}

/** Reads a row key's sub-revision. Only the low 4 bytes are read: sub-revisions fit in 31 bits. */
export function subOf(key: Uint8Array): number {
  return readUint32(key, 13);
}

export function isTombstoneKey(key: Uint8Array): boolean {
  return key.length === TOMBSTONE_BYTES && key[REVISION_BYTES] === TOMBSTONE_MARK;
}

function scratch(size: number): Buffer {
  const key = Buffer.alloc(size);
  key[8] = UNDERSCORE;
  if (size === TOMBSTONE_BYTES) key[REVISION_BYTES] = TOMBSTONE_MARK;
  return key;
}

function writeMain(key: Buffer, main: number): void {
  writeUint32(key, 0, Math.floor(main / TWO_32));
  writeUint32(key, 4, main);
}
