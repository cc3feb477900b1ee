/**
 * Codecs for the KV service's messages, except transactions (txn.ts) and range responses
 * (range-response.ts).
 *
 * The encoders here write top-level responses, with the full header. A response inside a
 * transaction has only the revision in its header (FR-30), and is written by txn.ts. Key-values are
 * copied as stored.
 */
import { ByteReader, type ByteWriter } from "#base";
import { entryCodec } from "./entry-codec.ts";
import {
  EMPTY,
  fieldBig,
  fieldBool,
  fieldBytes,
  fieldInt,
  fieldLatin1,
  sizeFieldBig,
  sizeFieldBool,
  sizeFieldBytes,
} from "./fields.ts";
import { encodeHeaderField, readHeaderRevision } from "./header.ts";
import { decodeKeyValue } from "./key-value.ts";
import type {
  CompactionRequest,
  DeleteRangeRequest,
  DeleteRangeResponse,
  EncodedKeyValue,
  PutRequest,
  PutResponse,
  RangeRequest,
  ResponseHeader,
} from "./messages.ts";
import { encodePairs, type PairList } from "./range-response.ts";

/* RangeRequest */

export function emptyRangeRequest(): RangeRequest {
  return {
    key: "",
    rangeEnd: "",
    limit: 0,
    revision: 0,
    sortOrder: 0,
    sortTarget: 0,
    serializable: false,
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
  };
}

export function decodeRangeRequest(bytes: Buffer, lo = 0, hi = bytes.length): RangeRequest {
  const request = emptyRangeRequest();
  readRangeRequest(new ByteReader(bytes, lo, hi), request);
  return request;
}

export function readRangeRequest(reader: ByteReader, request: RangeRequest): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10: // Field 1: key
        request.key = reader.latin1();
        break;
      case 18: // Field 2: range_end
        request.rangeEnd = reader.latin1();
        break;
      case 24: // Field 3: limit
        request.limit = reader.int();
        break;
      case 32: // Field 4: revision
        request.revision = reader.int();
        break;
      case 40: // Field 5: sort_order
        request.sortOrder = reader.int32();
        break;
      case 48: // Field 6: sort_target
        request.sortTarget = reader.int32();
        break;
      case 56: // Field 7: serializable
        request.serializable = reader.bool();
        break;
      case 64: // Field 8: keys_only
        request.keysOnly = reader.bool();
        break;
      case 72: // Field 9: count_only
        request.countOnly = reader.bool();
        break;
      case 80: // Field 10: min_mod_revision
        request.minModRevision = reader.int();
        break;
      case 88: // Field 11: max_mod_revision
        request.maxModRevision = reader.int();
        break;
      case 96: // Field 12: min_create_revision
        request.minCreateRevision = reader.int();
        break;
      case 104: // Field 13: max_create_revision
        request.maxCreateRevision = reader.int();
        break;
      default:
        reader.skip(tag);
    }
  }
}

export function encodeRangeRequest(writer: ByteWriter, request: RangeRequest): void {
  fieldLatin1(writer, 10, request.key); // Field 1
  fieldLatin1(writer, 18, request.rangeEnd); // Field 2
  fieldInt(writer, 24, request.limit); // Field 3
  fieldInt(writer, 32, request.revision); // Field 4
  fieldInt(writer, 40, request.sortOrder); // Field 5
  fieldInt(writer, 48, request.sortTarget); // Field 6
  fieldBool(writer, 56, request.serializable); // Field 7
  fieldBool(writer, 64, request.keysOnly); // Field 8
  fieldBool(writer, 72, request.countOnly); // Field 9
  fieldInt(writer, 80, request.minModRevision); // Field 10
  fieldInt(writer, 88, request.maxModRevision); // Field 11
  fieldInt(writer, 96, request.minCreateRevision); // Field 12
  fieldInt(writer, 104, request.maxCreateRevision); // Field 13
}

/* PutRequest */

export function emptyPutRequest(): PutRequest {
  return {
    key: "",
    value: EMPTY,
    lease: 0n,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  };
}

/** Decodes a PutRequest. Its `value` is a view into `bytes`, not a copy. */
export function decodePutRequest(bytes: Buffer, lo = 0, hi = bytes.length): PutRequest {
  const request = emptyPutRequest();
  readPutRequest(new ByteReader(bytes, lo, hi), request);
  return request;
}

export function readPutRequest(reader: ByteReader, request: PutRequest): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10: // Field 1: key
        request.key = reader.latin1();
        break;
      case 18: // Field 2: value
        request.value = reader.bytes();
        break;
      case 24: // Field 3: lease
        request.lease = reader.bigInt();
        break;
      case 32: // Field 4: prev_kv
        request.prevKv = reader.bool();
        break;
      case 40: // Field 5: ignore_value
        request.ignoreValue = reader.bool();
        break;
      case 48: // Field 6: ignore_lease
        request.ignoreLease = reader.bool();
        break;
      default:
        reader.skip(tag);
    }
  }
}

export function encodePutRequest(writer: ByteWriter, request: PutRequest): void {
  fieldLatin1(writer, 10, request.key); // Field 1
  fieldBytes(writer, 18, request.value); // Field 2
  fieldBig(writer, 24, request.lease); // Field 3
  fieldBool(writer, 32, request.prevKv); // Field 4
  fieldBool(writer, 40, request.ignoreValue); // Field 5
  fieldBool(writer, 48, request.ignoreLease); // Field 6
}

export function sizePutRequest(request: PutRequest): number {
  return (
    sizeFieldBytes(request.key.length) +
    sizeFieldBytes(request.value.length) +
    sizeFieldBig(request.lease) +
    sizeFieldBool(request.prevKv) +
    sizeFieldBool(request.ignoreValue) +
    sizeFieldBool(request.ignoreLease)
  );
}

/* PutResponse */

export function encodePutResponse(
  writer: ByteWriter,
  header: ResponseHeader,
  response: PutResponse,
): void {
  encodeHeaderField(writer, header); // Field 1
  encodePairField(writer, 18, response.prevKv); // Field 2
}

/** Decodes a PutResponse. The result's `revision` is taken from the response header. */
export function decodePutResponse(bytes: Buffer, lo = 0, hi = bytes.length): PutResponse {
  const response: PutResponse = { revision: 0, prevKv: undefined };
  readPutResponse(new ByteReader(bytes, lo, hi), response);
  return response;
}

export function readPutResponse(reader: ByteReader, response: PutResponse): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 10) response.revision = readHeaderRevision(reader, response.revision);
    else if (tag === 18) response.prevKv = mergePair(response.prevKv, reader.bytes());
    else reader.skip(tag);
  }
}

/* DeleteRangeRequest */

export function emptyDeleteRangeRequest(): DeleteRangeRequest {
  return { key: "", rangeEnd: "", prevKv: false };
}

export function decodeDeleteRangeRequest(
  bytes: Buffer,
  lo = 0,
  hi = bytes.length,
): DeleteRangeRequest {
  const request = emptyDeleteRangeRequest();
  readDeleteRangeRequest(new ByteReader(bytes, lo, hi), request);
  return request;
}

export function readDeleteRangeRequest(reader: ByteReader, request: DeleteRangeRequest): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 10) request.key = reader.latin1();
    else if (tag === 18) request.rangeEnd = reader.latin1();
    else if (tag === 24) request.prevKv = reader.bool();
    else reader.skip(tag);
  }
}

export function encodeDeleteRangeRequest(writer: ByteWriter, request: DeleteRangeRequest): void {
  fieldLatin1(writer, 10, request.key); // Field 1
  fieldLatin1(writer, 18, request.rangeEnd); // Field 2
  fieldBool(writer, 24, request.prevKv); // Field 3
}

/* DeleteRangeResponse */

export function encodeDeleteRangeResponse(
  writer: ByteWriter,
  header: ResponseHeader,
  response: DeleteRangeResponse,
  later?: PairList[],
): void {
  encodeHeaderField(writer, header); // Field 1
  fieldInt(writer, 16, response.deleted); // Field 2
  encodePairs(writer, response.prevKvs, later, 26); // Field 3
}

/**
 * Decodes a DeleteRangeResponse. The result's `revision` is taken from the response header, and its
 * key-values are views into `bytes`.
 */
export function decodeDeleteRangeResponse(
  bytes: Buffer,
  lo = 0,
  hi = bytes.length,
): DeleteRangeResponse {
  const response: DeleteRangeResponse = { revision: 0, deleted: 0, prevKvs: [] };
  readDeleteRangeResponse(new ByteReader(bytes, lo, hi), response);
  return response;
}

export function readDeleteRangeResponse(reader: ByteReader, response: DeleteRangeResponse): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 10) response.revision = readHeaderRevision(reader, response.revision);
    else if (tag === 16) response.deleted = reader.int();
    else if (tag === 26) response.prevKvs.push(reader.bytes());
    else reader.skip(tag);
  }
}

/* Compaction */

export function decodeCompactionRequest(
  bytes: Buffer,
  lo = 0,
  hi = bytes.length,
): CompactionRequest {
  const request: CompactionRequest = { revision: 0, physical: false };
  readCompactionRequest(new ByteReader(bytes, lo, hi), request);
  return request;
}

function readCompactionRequest(reader: ByteReader, request: CompactionRequest): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) request.revision = reader.int();
    else if (tag === 16) request.physical = reader.bool();
    else reader.skip(tag);
  }
}

export function encodeCompactionRequest(writer: ByteWriter, request: CompactionRequest): void {
  fieldInt(writer, 8, request.revision); // Field 1
  fieldBool(writer, 16, request.physical); // Field 2
}

export const COMPACTION_CODEC = entryCodec(
  7,
  () => ({ kind: "compaction" as const, compaction: { revision: 0, physical: false } }),
  (reader, { compaction }) => readCompactionRequest(reader, compaction),
  (writer, { compaction }) => encodeCompactionRequest(writer, compaction),
);

/* Shared with txn.ts and watch.ts */

/**
 * Writes a key-value as a field, or nothing if it is undefined. An empty key-value is still
 * written, with length 0.
 */
export function encodePairField(
  writer: ByteWriter,
  tag: number,
  kv: EncodedKeyValue | undefined,
): void {
  if (kv === undefined) return;
  writer.byte(tag);
  writer.bytes(kv);
}

/** Merges two occurrences of a singular message field, by concatenating their encodings. */
export function mergePair(before: EncodedKeyValue | undefined, next: Buffer): EncodedKeyValue {
  if (before === undefined) return next;
  // Throw if `before` is malformed. Otherwise the bytes of `next` could complete a truncated field
  // in `before`, and hide the error.
  decodeKeyValue(before);
  return Buffer.concat([before, next]);
}
