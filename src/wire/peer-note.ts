/**
 * What members tell each other about their lives, in a field of raftpb.Message that etcd does not
 * know and passes over (docs/design/integrity.md).
 *
 * A life is the time from one start of a member to its end: its epoch is higher than that of all
 * lives before, its nonce random. A floor is what a member is known to have promised: a later life
 * of it that has less on its disk has lost something.
 *
 * Layout, little-endian: the sender's epoch, nonce and base (u32 each), a count of floors (u8),
 * that many floors (60 bytes each), and epochs alone (12 bytes each) to the end.
 */
import { readUint64Le, writeUint64Le } from "../base/index.ts";

export interface BootEpoch {
  /** From 1, one more at each start; 0 = none known. */
  readonly epoch: number;
  /** Tells two lives of one epoch apart: then one of them began from an old copy of the disk. */
  readonly nonce: number;
  /** The epoch since which promises count; the loss of earlier ones was accepted by an operator. */
  readonly base: number;
}

export interface Watermark extends BootEpoch {
  readonly id: bigint;
  /** Highest term that is known to be on its disk. */
  readonly term: number;
  /** Highest term in which it gave its vote to anybody, or stood itself. */
  readonly votedTerm: number;
  /** It acknowledged everything up to `match` to the leader of `ackTerm`. */
  readonly ackTerm: number;
  readonly match: number;
  /** Highest index that it acknowledged and that is committed: no leader ever takes it back. */
  readonly stable: number;
}

export interface MemberEpoch {
  readonly id: bigint;
  readonly epoch: number;
}

export interface PeerNote {
  readonly life: BootEpoch;
  readonly floors: readonly Watermark[];
  readonly epochs: readonly MemberEpoch[];
}

/** Field 2002 of raftpb.Message, length-delimited. */
export const PEER_NOTE_TAG = (2002 << 3) | 2;

const HEAD_BYTES = 13;
const WATERMARK_BYTES = 60;
const EPOCH_BYTES = 12;
/** More than members of any cluster. */
const WATERMARKS_MAX = 255;

/** At most 255 floors are written. */
export function encodePeerNote({ life, floors, epochs }: PeerNote): Buffer {
  const count = Math.min(WATERMARKS_MAX, floors.length);
  const bytes = Buffer.alloc(HEAD_BYTES + count * WATERMARK_BYTES + epochs.length * EPOCH_BYTES);
  let at = writeBootEpoch(bytes, 0, life);
  at = bytes.writeUInt8(count, at);
  for (const floor of floors.slice(0, count)) {
    at = writeUint64Le(bytes, floor.id, at);
    at = writeBootEpoch(bytes, at, floor);
    at = bytes.writeDoubleLE(floor.term, at);
    at = bytes.writeDoubleLE(floor.votedTerm, at);
    at = bytes.writeDoubleLE(floor.ackTerm, at);
    at = bytes.writeDoubleLE(floor.match, at);
    at = bytes.writeDoubleLE(floor.stable, at);
  }
  for (const { id, epoch } of epochs) {
    at = writeUint64Le(bytes, id, at);
    at = bytes.writeUInt32LE(epoch, at);
  }
  return bytes;
}

function writeBootEpoch(bytes: Buffer, at: number, { epoch, nonce, base }: BootEpoch): number {
  bytes.writeUInt32LE(epoch, at);
  bytes.writeUInt32LE(nonce, at + 4);
  return bytes.writeUInt32LE(base, at + 8);
}

/** Undefined for anything that is none. */
export function decodePeerNote(bytes: Buffer): PeerNote | undefined {
  if (bytes.length < HEAD_BYTES) return undefined;
  const count = bytes.readUInt8(HEAD_BYTES - 1);
  const watermarksEnd = HEAD_BYTES + count * WATERMARK_BYTES;
  if (watermarksEnd > bytes.length || (bytes.length - watermarksEnd) % EPOCH_BYTES !== 0)
    return undefined;
  const floors: Watermark[] = [];
  for (let at = HEAD_BYTES; at < watermarksEnd; at += WATERMARK_BYTES) {
    const floor = readWatermark(bytes, at);
    if (floor === undefined) return undefined;
    floors.push(floor);
  }
  const epochs: MemberEpoch[] = [];
  for (let at = watermarksEnd; at < bytes.length; at += EPOCH_BYTES) {
    epochs.push({ id: readUint64Le(bytes, at), epoch: bytes.readUInt32LE(at + 8) });
  }
  return { life: readBootEpoch(bytes, 0), floors, epochs };
}

function readBootEpoch(bytes: Buffer, at: number): BootEpoch {
  return {
    epoch: bytes.readUInt32LE(at),
    nonce: bytes.readUInt32LE(at + 4),
    base: bytes.readUInt32LE(at + 8),
  };
}

function readWatermark(bytes: Buffer, at: number): Watermark | undefined {
  const term = bytes.readDoubleLE(at + 20);
  const votedTerm = bytes.readDoubleLE(at + 28);
  const ackTerm = bytes.readDoubleLE(at + 36);
  const match = bytes.readDoubleLE(at + 44);
  const stable = bytes.readDoubleLE(at + 52);
  if (!isCount(term) || !isCount(votedTerm) || !isCount(ackTerm)) return undefined;
  if (!isCount(match) || !isCount(stable)) return undefined;
  const id = readUint64Le(bytes, at);
  return { id, ...readBootEpoch(bytes, at + 8), term, votedTerm, ackTerm, match, stable };
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}
