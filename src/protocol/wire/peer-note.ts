/**
 * Boot epochs and watermarks, which members exchange to detect disk rollbacks. They travel in an
 * extension field of raftpb.Message that etcd ignores (docs/internals/integrity.md).
 *
 * Each start of a member has a higher epoch than the last, and a random nonce. A watermark is the
 * term, vote and log position that a member is known to have persisted. If it restarts with less on
 * its disk, it has lost data.
 *
 * Layout, little-endian: the sender's epoch, nonce and base (u32 each), a watermark count (u8), the
 * watermarks (60 bytes each), then member epochs (12 bytes each) to the end.
 */
import { readUint64Le, writeUint64Le } from "#base";

export interface BootEpoch {
  /** The member's boot epoch: 1 at its first start, and higher at each restart; 0 = unknown. */
  readonly epoch: number;
  /** A random number that tells apart two starts with the same epoch, as after a disk rollback. */
  readonly nonce: number;
  /**
   * The boot epoch in which an operator last accepted that this member lost data; 0 if never. The
   * member's votes and acknowledgements from earlier epochs are ignored.
   */
  readonly base: number;
}

export interface Watermark extends BootEpoch {
  readonly id: bigint;
  /** The highest term that is known to be on the peer's disk. */
  readonly term: number;
  /** The highest term in which the peer voted, for another member or for itself. */
  readonly votedTerm: number;
  /** The peer acknowledged everything up to `match` to the leader of `ackTerm`. */
  readonly ackTerm: number;
  readonly match: number;
  /** The highest committed index that the peer acknowledged. No leader will ever truncate it. */
  readonly stable: number;
}

export interface MemberEpoch {
  readonly id: bigint;
  readonly epoch: number;
}

export interface PeerNote {
  readonly bootEpoch: BootEpoch;
  readonly watermarks: readonly Watermark[];
  readonly epochs: readonly MemberEpoch[];
}

/** Field 2002 of raftpb.Message, length-delimited. */
export const PEER_NOTE_TAG = (2002 << 3) | 2;

const HEAD_BYTES = 13;
const WATERMARK_BYTES = 60;
const EPOCH_BYTES = 12;
/** The number of watermarks is encoded in one byte, which is ample for any cluster. */
const WATERMARKS_MAX = 255;

/**
 * Encodes the rollback detection data that is attached to a Raft message. Only the first 255
 * watermarks are included.
 */
export function encodePeerNote({ bootEpoch, watermarks, epochs }: PeerNote): Buffer {
  const count = Math.min(WATERMARKS_MAX, watermarks.length);
  const bytes = Buffer.alloc(HEAD_BYTES + count * WATERMARK_BYTES + epochs.length * EPOCH_BYTES);
  let at = writeBootEpoch(bytes, 0, bootEpoch);
  at = bytes.writeUInt8(count, at);
  for (const watermark of watermarks.slice(0, count)) {
    at = writeUint64Le(bytes, watermark.id, at);
    at = writeBootEpoch(bytes, at, watermark);
    at = bytes.writeDoubleLE(watermark.term, at);
    at = bytes.writeDoubleLE(watermark.votedTerm, at);
    at = bytes.writeDoubleLE(watermark.ackTerm, at);
    at = bytes.writeDoubleLE(watermark.match, at);
    at = bytes.writeDoubleLE(watermark.stable, at);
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

/** Decodes the rollback detection data of a Raft message. Returns undefined if it is malformed. */
export function decodePeerNote(bytes: Buffer): PeerNote | undefined {
  if (bytes.length < HEAD_BYTES) return undefined;
  const count = bytes.readUInt8(HEAD_BYTES - 1);
  const watermarksEnd = HEAD_BYTES + count * WATERMARK_BYTES;
  if (watermarksEnd > bytes.length || (bytes.length - watermarksEnd) % EPOCH_BYTES !== 0)
    return undefined;
  const watermarks: Watermark[] = [];
  for (let at = HEAD_BYTES; at < watermarksEnd; at += WATERMARK_BYTES) {
    const watermark = readWatermark(bytes, at);
    if (watermark === undefined) return undefined;
    watermarks.push(watermark);
  }
  const epochs: MemberEpoch[] = [];
  for (let at = watermarksEnd; at < bytes.length; at += EPOCH_BYTES) {
    epochs.push({ id: readUint64Le(bytes, at), epoch: bytes.readUInt32LE(at + 8) });
  }
  return { bootEpoch: readBootEpoch(bytes, 0), watermarks, epochs };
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
