/**
 * The Lease service's messages, the stored lease (leasepb) and the log entries of leases. A
 * keep-alive request is encoded like a revoke request, and its response like a grant response.
 */
import { ByteReader, type ByteWriter } from "#base";
import { entryCodec } from "./entry-codec.ts";
import { fieldBig, fieldInt } from "./fields.ts";
import { encodeHeaderField } from "./header.ts";
import type {
  LeaseCheckpoint,
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseRecord,
  LeaseRevokeRequest,
  ResponseHeader,
} from "./messages.ts";

export function decodeLeaseGrantRequest(
  bytes: Buffer,
  lo = 0,
  hi = bytes.length,
): LeaseGrantRequest {
  const request: LeaseGrantRequest = { ttlSeconds: 0, id: 0n };
  readLeaseGrantRequest(new ByteReader(bytes, lo, hi), request);
  return request;
}

function readLeaseGrantRequest(reader: ByteReader, request: LeaseGrantRequest): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) request.ttlSeconds = reader.int();
    else if (tag === 16) request.id = reader.bigInt();
    else reader.skip(tag);
  }
}

export function encodeLeaseGrantRequest(writer: ByteWriter, request: LeaseGrantRequest): void {
  fieldInt(writer, 8, request.ttlSeconds); // Field 1: TTL
  fieldBig(writer, 16, request.id); // Field 2: ID
}

export function encodeLeaseGrantResponse(
  writer: ByteWriter,
  header: ResponseHeader,
  response: LeaseGrantResponse,
): void {
  encodeHeaderField(writer, header); // Field 1
  fieldBig(writer, 16, response.id); // Field 2: ID
  fieldInt(writer, 24, response.ttlSeconds); // Field 3: TTL
}

export function decodeLeaseGrantResponse(
  bytes: Buffer,
  lo = 0,
  hi = bytes.length,
): LeaseGrantResponse {
  const reader = new ByteReader(bytes, lo, hi);
  const response = { id: 0n, ttlSeconds: 0 };
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 16) response.id = reader.bigInt();
    else if (tag === 24) response.ttlSeconds = reader.int();
    else reader.skip(tag);
  }
  return response;
}

export function decodeLeaseRevokeRequest(
  bytes: Buffer,
  lo = 0,
  hi = bytes.length,
): LeaseRevokeRequest {
  const request: LeaseRevokeRequest = { id: 0n };
  readLeaseId(new ByteReader(bytes, lo, hi), request);
  return request;
}

export function encodeLeaseRevokeRequest(writer: ByteWriter, request: LeaseRevokeRequest): void {
  fieldBig(writer, 8, request.id); // Field 1: ID
}

/** Reads a message whose only field is the lease ID (field 1). */
function readLeaseId(reader: ByteReader, request: { id: bigint }): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) request.id = reader.bigInt();
    else reader.skip(tag);
  }
}

/* Lease records in the store and the log */

/** Encodes a lease as it is stored in table `lease` (leasepb.Lease). */
export function encodeLeaseRecord(writer: ByteWriter, lease: LeaseRecord): void {
  fieldBig(writer, 8, lease.id); // Field 1: ID
  fieldInt(writer, 16, lease.ttlSeconds); // Field 2: TTL
  fieldInt(writer, 24, lease.remainingTtlSeconds); // Field 3: RemainingTTL
}

export function decodeLeaseRecord(bytes: Buffer, lo = 0, hi = bytes.length): LeaseRecord {
  const reader = new ByteReader(bytes, lo, hi);
  const lease: LeaseRecord = { id: 0n, ttlSeconds: 0, remainingTtlSeconds: 0 };
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) lease.id = reader.bigInt();
    else if (tag === 16) lease.ttlSeconds = reader.int();
    else if (tag === 24) lease.remainingTtlSeconds = reader.int();
    else reader.skip(tag);
  }
  return lease;
}

const HIDDEN_TTL_TAG = 100 * 8;
const HIDDEN_INDEX_TAG = 101 * 8;

/**
 * Encodes a lease for a snapshot at log index `index`. The checkpointed TTL goes into extension
 * fields, which etcd skips (see `hideCheckpoints` for why).
 */
export function encodeHiddenLease(
  writer: ByteWriter,
  lease: LeaseRecord & { index: number },
): void {
  encodeLeaseRecord(writer, { ...lease, remainingTtlSeconds: 0 });
  writer.uint(HIDDEN_TTL_TAG);
  writer.uint(lease.remainingTtlSeconds);
  writer.uint(HIDDEN_INDEX_TAG);
  writer.uint(lease.index);
}

/** Decodes a record from `encodeHiddenLease`. Undefined if it has no hidden checkpoint. */
export function decodeHiddenLease(bytes: Buffer): (LeaseRecord & { index: number }) | undefined {
  const reader = new ByteReader(bytes, 0, bytes.length);
  const hidden = { remainingTtlSeconds: 0, index: 0 };
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === HIDDEN_TTL_TAG) hidden.remainingTtlSeconds = reader.int();
    else if (tag === HIDDEN_INDEX_TAG) hidden.index = reader.int();
    else reader.skip(tag);
  }
  return hidden.remainingTtlSeconds > 0 ? { ...decodeLeaseRecord(bytes), ...hidden } : undefined;
}

/** Writes a LeaseCheckpointRequest, in which field 1 is the list of checkpoints. */
function encodeLeaseCheckpoints(writer: ByteWriter, checkpoints: readonly LeaseCheckpoint[]): void {
  for (const checkpoint of checkpoints) {
    writer.byte(10); // Field 1
    const mark = writer.beginMessage();
    fieldBig(writer, 8, checkpoint.id); // Field 1: ID
    fieldInt(writer, 16, checkpoint.remainingTtlSeconds); // Field 2: remaining_TTL
    writer.endMessage(mark);
  }
}

/** Reads a LeaseCheckpointRequest, and appends its checkpoints to `checkpoints`. */
function readLeaseCheckpoints(reader: ByteReader, checkpoints: LeaseCheckpoint[]): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag !== 10) {
      reader.skip(tag);
      continue;
    }
    const outer = reader.enter();
    const checkpoint: LeaseCheckpoint = { id: 0n, remainingTtlSeconds: 0 };
    while (reader.pos < reader.end) {
      const inner = reader.tag();
      if (inner === 8) checkpoint.id = reader.bigInt();
      else if (inner === 16) checkpoint.remainingTtlSeconds = reader.int();
      else reader.skip(inner);
    }
    checkpoints.push(checkpoint);
    reader.leave(outer);
  }
}

export const LEASE_GRANT_CODEC = entryCodec(
  8,
  () => ({ kind: "leaseGrant" as const, leaseGrant: { ttlSeconds: 0, id: 0n } }),
  (reader, { leaseGrant }) => readLeaseGrantRequest(reader, leaseGrant),
  (writer, { leaseGrant }) => encodeLeaseGrantRequest(writer, leaseGrant),
);

/**
 * The tag of a field that marks a lease revocation as caused by expiry, and not by a client. etcd
 * ignores this field.
 */
const EXPIRY_TAG = 100 * 8;

export const LEASE_REVOKE_CODEC = entryCodec<{
  kind: "leaseRevoke";
  leaseRevoke: LeaseRevokeRequest;
  isExpiry?: boolean;
}>(
  9,
  () => ({ kind: "leaseRevoke", leaseRevoke: { id: 0n } }),
  (reader, operation) => {
    while (reader.pos < reader.end) {
      const tag = reader.tag();
      if (tag === 8) operation.leaseRevoke.id = reader.bigInt();
      else if (tag === EXPIRY_TAG) operation.isExpiry = reader.bigInt() !== 0n;
      else reader.skip(tag);
    }
  },
  (writer, { leaseRevoke, isExpiry }) => {
    encodeLeaseRevokeRequest(writer, leaseRevoke);
    if (isExpiry !== true) return;
    writer.uint(EXPIRY_TAG);
    writer.uint(1);
  },
);

export const CHECKPOINT_FIELD = 11;

/**
 * Hides lease checkpoints from etcd by writing an empty transaction before them, which etcd applies
 * instead. Unless its lease checkpoint feature is enabled, etcd would apply a checkpoint but never
 * clear it, and from then on renew the lease only to the checkpointed TTL. An entry that only
 * clears checkpoints is not hidden.
 */
export function hideCheckpoints(writer: ByteWriter, checkpoints: readonly LeaseCheckpoint[]): void {
  if (checkpoints.every(({ remainingTtlSeconds }) => remainingTtlSeconds === 0)) return;
  writer.byte(50); // Field 6: txn
  writer.uint(0);
}

export const LEASE_CHECKPOINT_CODEC = entryCodec(
  CHECKPOINT_FIELD,
  () => ({ kind: "leaseCheckpoint" as const, checkpoints: [] as LeaseCheckpoint[] }),
  (reader, { checkpoints }) => readLeaseCheckpoints(reader, checkpoints),
  (writer, { checkpoints }) => encodeLeaseCheckpoints(writer, checkpoints),
);
