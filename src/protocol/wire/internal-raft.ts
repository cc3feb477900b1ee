/**
 * InternalRaftRequest: a proposal, as the data of a normal log entry.
 *
 * etcd writes fields in numeric order, so operations below 100 precede the header and the others
 * follow it. If a request has several operations, the last one wins (`hideFromEtcd` and
 * `hideCheckpoints` rely on that).
 *
 * An operation that this version does not know decodes as "unknown", which stops the member.
 * Fields beside a known operation are ignored, so they can carry additions.
 */
import { assert, ByteReader, type ByteWriter, MalformedError } from "#base";
import { hideFromEtcd, raisesHiddenAlarm } from "./alarm-entry.ts";
import type { EntryCodec } from "./entry-codec.ts";
import { fieldUint, fieldUtf8 } from "./fields.ts";
import {
  emptyDeleteRangeRequest,
  emptyPutRequest,
  emptyRangeRequest,
  encodeDeleteRangeRequest,
  encodePutRequest,
  encodeRangeRequest,
  readDeleteRangeRequest,
  readPutRequest,
  readRangeRequest,
  sizePutRequest,
} from "./kv.ts";
import { hideCheckpoints } from "./lease.ts";
import { marshal } from "./marshal.ts";
import type { PutRequest, RaftRequestHeader } from "./messages.ts";
import { type CodecOperation, CODECS, type RaftOperation, type RaftRequest } from "./operations.ts";
import { emptyTxnRequest, encodeTxnRequest, readTxnRequest } from "./txn.ts";
import { encodeV2Request, isV2Request, readV2Request } from "./v2-request.ts";

const TWO_32 = 0x1_0000_0000;
const HEADER_FIELD = 100;

/** Field numbers of the frequent operations, which this file encodes itself. */
const FIELD_OF = { range: 3, put: 4, deleteRange: 5, txn: 6 } as const;

/**
 * The numbers of the operation fields that must be encoded as messages. As in etcd, any other wire
 * type makes the entry malformed. This keeps a v2 request in an etcd 3.4 log from being mistaken
 * for one of these operations (RA-14).
 */
const OPERATION_FIELDS = new Set([3, 4, 5, 6, 7, 8, 9, 10, 11, 1300, 1301, 1302]);

const KIND_OF_FIELD = new Map(
  Object.entries(CODECS).flatMap(([kind, { fields }]) =>
    fields.map((field) => [field, kind as CodecOperation["kind"]] as const),
  ),
);

/** Encodes a request as the data of a log entry. The caller owns the result. */
export function marshalRaftRequest(request: RaftRequest): Buffer {
  return marshal(encodeRaftRequest, request);
}

export function encodeRaftRequest(writer: ByteWriter, request: RaftRequest): void {
  const operation = request.operation;
  if (operation.kind === "put") {
    encodePutOperation(writer, operation.put);
    encodeHeaderField(writer, request.header);
    return;
  }
  if (operation.kind === "v2") {
    encodeId(writer, request.header);
    encodeV2Request(writer, operation.request);
    encodeHeaderField(writer, request.header);
    return;
  }
  assert(operation.kind !== "v2FromEtcd", "only etcd may write v2FromEtcd entries");
  if (operation.kind === "leaseCheckpoint") hideCheckpoints(writer, operation.checkpoints);
  if (operation.kind === "alarm" && raisesHiddenAlarm(operation.alarm)) hideFromEtcd(writer);
  const field = fieldOf(operation);
  if (field > HEADER_FIELD) encodeHeaderField(writer, request.header);
  if (field > 0) {
    writer.uint(field * 8 + 2);
    const mark = writer.beginMessage();
    encodeOperation(writer, operation);
    writer.endMessage(mark);
  }
  if (field <= HEADER_FIELD) encodeHeaderField(writer, request.header);
}

/** The operations that are a field of InternalRaftRequest, except a put. */
type V3Operation = Exclude<RaftOperation, { kind: "put" | "v2" | "v2FromEtcd" }>;

function codecOf(kind: CodecOperation["kind"]): EntryCodec<RaftOperation> {
  return CODECS[kind];
}

function fieldOf(operation: V3Operation): number {
  const { kind } = operation;
  if (kind === "txn" || kind === "deleteRange" || kind === "range") return FIELD_OF[kind];
  return kind === "unknown" ? operation.tag : codecOf(kind).fieldOf(operation);
}

function encodePutOperation(writer: ByteWriter, put: PutRequest): void {
  const size = sizePutRequest(put);
  writer.byte(34); // Field 4
  writer.uint(size);
  encodePutRequest(writer, put);
}

function encodeOperation(writer: ByteWriter, operation: V3Operation): void {
  const { kind } = operation;
  if (kind === "txn") encodeTxnRequest(writer, operation.txn);
  else if (kind === "deleteRange") encodeDeleteRangeRequest(writer, operation.deleteRange);
  else if (kind === "range") encodeRangeRequest(writer, operation.range);
  else if (kind !== "unknown") codecOf(kind).write(writer, operation);
}

function encodeId(writer: ByteWriter, header: RaftRequestHeader): void {
  const hi = (header.memberPrefix << 16) | ((header.sequence / TWO_32) & 0xffff);
  const lo = header.sequence | 0;
  if ((lo | hi) !== 0) {
    writer.byte(8);
    writer.varint64(lo, hi);
  }
}

/** Writes the request header as field 100: ID (1), username (2) and auth_revision (3). */
function encodeHeaderField(writer: ByteWriter, header: RaftRequestHeader): void {
  writer.uint(HEADER_FIELD * 8 + 2);
  const mark = writer.beginMessage();
  encodeId(writer, header);
  fieldUtf8(writer, 18, header.username);
  fieldUint(writer, 24, header.authRevision);
  writer.endMessage(mark);
}

/**
 * Decodes the data of a log entry. Values are views into `bytes`. Throws only MalformedError, and
 * does so on every member alike, since all members have the same bytes.
 */
export function decodeRaftRequest(bytes: Buffer, lo = 0, hi = bytes.length): RaftRequest {
  if (!isV2Request(bytes, lo, hi)) return readRaftRequest(bytes, lo, hi);
  const reader = new ByteReader(bytes, lo, hi);
  // The header stays empty for entries written by etcd: no local request waits for them.
  const header = { memberPrefix: 0, sequence: 0, username: "", authRevision: 0 };
  return { header, operation: readV2Request(reader, () => readHeader(reader, header)) };
}

function readRaftRequest(bytes: Buffer, lo: number, hi: number): RaftRequest {
  const reader = new ByteReader(bytes, lo, hi);
  const header: RaftRequestHeader = {
    memberPrefix: 0,
    sequence: 0,
    username: "",
    authRevision: 0,
  };
  let operation: RaftOperation = { kind: "unknown", tag: 0 };
  let oldIdLo = 0;
  let oldIdHi = 0;
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if ((tag & 7) === 2) {
      const outer = reader.enter();
      if (tag === HEADER_FIELD * 8 + 2) readHeader(reader, header);
      else operation = readOperation(reader, tag >>> 3, operation);
      reader.leave(outer);
    } else if (tag === 8) {
      // Field 1 (ID) was used by etcd before 3.0. If nonzero, it overrides the header's ID.
      reader.varint();
      oldIdLo = reader.lo;
      oldIdHi = reader.hi;
    } else if (OPERATION_FIELDS.has(tag >>> 3)) {
      throw new MalformedError("an operation field that is not a message", reader.pos);
    } else {
      reader.skip(tag);
    }
  }
  if ((oldIdLo | oldIdHi) !== 0) setId(header, oldIdLo, oldIdHi);
  return { header, operation };
}

/**
 * Decodes only the header, into `header`, skipping the fields before it. Returns false if the bytes
 * are malformed or have no header.
 */
export function readRaftRequestHeader(bytes: Buffer, header: RaftRequestHeader): boolean {
  const reader = new ByteReader(bytes, 0, bytes.length);
  header.memberPrefix = 0;
  header.sequence = 0;
  try {
    while (reader.pos < reader.end) {
      const tag = reader.tag();
      if (tag === HEADER_FIELD * 8 + 2) {
        reader.enter();
        readHeader(reader, header);
        return true;
      }
      reader.skip(tag);
    }
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
  }
  return false;
}

function readHeader(reader: ByteReader, header: RaftRequestHeader): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) {
      reader.varint();
      setId(header, reader.lo, reader.hi);
    } else if (tag === 18) header.username = reader.utf8();
    else if (tag === 24) header.authRevision = reader.uint();
    else reader.skip(tag);
  }
}

function setId(header: RaftRequestHeader, lo: number, hi: number): void {
  header.memberPrefix = hi >>> 16;
  header.sequence = (hi & 0xffff) * TWO_32 + (lo >>> 0);
}

/** Reads one operation. If `before` is of the same kind, merges into it, as protobuf requires. */
function readOperation(reader: ByteReader, field: number, before: RaftOperation): RaftOperation {
  switch (field) {
    case FIELD_OF.put: {
      const put = before.kind === "put" ? before.put : emptyPutRequest();
      readPutRequest(reader, put);
      return { kind: "put", put };
    }
    case FIELD_OF.txn: {
      const txn = before.kind === "txn" ? before.txn : emptyTxnRequest();
      readTxnRequest(reader, txn);
      return { kind: "txn", txn };
    }
    case FIELD_OF.deleteRange: {
      const deleteRange =
        before.kind === "deleteRange" ? before.deleteRange : emptyDeleteRangeRequest();
      readDeleteRangeRequest(reader, deleteRange);
      return { kind: "deleteRange", deleteRange };
    }
    case FIELD_OF.range: {
      const range = before.kind === "range" ? before.range : emptyRangeRequest();
      readRangeRequest(reader, range);
      return { kind: "range", range };
    }
    default: {
      const kind = KIND_OF_FIELD.get(field);
      if (kind === undefined) return before.kind === "unknown" ? { ...before, tag: field } : before;
      return codecOf(kind).read(reader, field, before.kind === kind ? before : undefined);
    }
  }
}
