/**
 * RangeResponse codecs: top-level, inside a transaction, and incremental.
 *
 * The wire order is header, key-values, more, count, so a large range can be sent without buffering
 * it. Compute `sizeRangeResponse` from the sum of `sizeFramedPair`, then write the head, each
 * framed key-value, and the tail.
 */
import { ByteReader, type ByteWriter, sizeOfBytes } from "#base";
import { fieldBool, fieldInt, sizeFieldBool, sizeFieldInt } from "./fields.ts";
import {
  encodeHeaderField,
  encodeInnerHeaderField,
  readHeaderRevision,
  sizeHeaderField,
  sizeInnerHeaderField,
} from "./header.ts";
import type { EncodedKeyValue, RangeResponse, ResponseHeader } from "./messages.ts";

export function encodeRangeResponse(
  writer: ByteWriter,
  header: ResponseHeader,
  response: RangeResponse,
  later?: PairList[],
): void {
  encodeRangeHead(writer, header);
  encodePairs(writer, response.kvs, later);
  encodeRangeTail(writer, response.more, response.count);
}

/**
 * Decodes a RangeResponse. The result's `revision` is taken from the response header, and its
 * key-values are views into `bytes`.
 */
export function decodeRangeResponse(bytes: Buffer, lo = 0, hi = bytes.length): RangeResponse {
  const response: RangeResponse = { revision: 0, kvs: [], more: false, count: 0 };
  readRangeResponse(new ByteReader(bytes, lo, hi), response);
  return response;
}

export function readRangeResponse(reader: ByteReader, response: RangeResponse): void {
  readRangeWith(reader, response, readEncodedPair);
}

const readEncodedPair = (reader: ByteReader): EncodedKeyValue => reader.bytes();

/** Reads a RangeResponse into `response`. `readPair` reads a key-value with its length. */
export function readRangeWith<Pair>(
  reader: ByteReader,
  response: Omit<RangeResponse, "kvs"> & { kvs: Pair[] },
  readPair: (reader: ByteReader) => Pair,
): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 18) response.kvs.push(readPair(reader));
    else if (tag === 10) response.revision = readHeaderRevision(reader, response.revision);
    else if (tag === 24) response.more = reader.bool();
    else if (tag === 32) response.count = reader.int();
    else reader.skip(tag);
  }
}

/** Starts a response that is encoded in chunks, by writing its header. */
export function encodeRangeHead(writer: ByteWriter, header: ResponseHeader): void {
  encodeHeaderField(writer, header); // Field 1
}

/** Writes one key-value with its tag and length. The tag is that of a range by default. */
export function encodePair(writer: ByteWriter, pair: EncodedKeyValue, tag = 18): void {
  writer.byte(tag);
  writer.bytes(pair);
}

/** The size in a response of a key-value of `pairBytes` bytes, including its tag and length. */
export function sizeFramedPair(pairBytes: number): number {
  return 1 + sizeOfBytes(pairBytes);
}

export function encodeRangeTail(writer: ByteWriter, more: boolean, count: number): void {
  fieldBool(writer, 24, more); // Field 3
  fieldInt(writer, 32, count); // Field 4
}

export function sizeRangeTail(more: boolean, count: number): number {
  return sizeFieldBool(more) + sizeFieldInt(count);
}

/**
 * The response's encoded size. `framedPairsBytes` is the sum of `sizeFramedPair` over its pairs.
 */
export function sizeRangeResponse(
  header: ResponseHeader,
  framedPairsBytes: number,
  more: boolean,
  count: number,
): number {
  return sizeHeaderField(header) + framedPairsBytes + sizeRangeTail(more, count);
}

export function sizeFramedPairs(kvs: readonly EncodedKeyValue[]): number {
  let size = 0;
  for (let at = 0; at < kvs.length; at += 1) {
    size += sizeFramedPair((kvs[at] as EncodedKeyValue).length);
  }
  return size;
}

/** A repeated field of key-values that was left out of a message, and belongs at offset `at`. */
export interface PairList {
  readonly at: number;
  readonly tag: number;
  readonly kvs: EncodedKeyValue[];
}

/** Writes a repeated field of key-values, or adds it to `later` for the caller to send in parts. */
export function encodePairs(
  writer: ByteWriter,
  kvs: EncodedKeyValue[],
  later?: PairList[],
  tag = 18,
): void {
  if (later !== undefined) return void later.push({ at: writer.length, tag, kvs });
  for (const pair of kvs) encodePair(writer, pair, tag);
}

/* Inside a transaction */

export function encodeInnerRangeResponse(
  writer: ByteWriter,
  response: RangeResponse,
  later?: PairList[],
): void {
  encodeInnerHeaderField(writer, response.revision);
  encodePairs(writer, response.kvs, later);
  encodeRangeTail(writer, response.more, response.count);
}

export function sizeInnerRangeResponse(response: RangeResponse): number {
  return (
    sizeInnerHeaderField(response.revision) +
    sizeFramedPairs(response.kvs) +
    sizeRangeTail(response.more, response.count)
  );
}

/* RangeStream */

/**
 * Writes the tag and length that wrap a RangeResponse of `responseBytes` in a RangeStreamResponse.
 * Only the last message of a stream has `header`, `more` and `count`; earlier messages hold only
 * key-values (RS-04).
 */
export function encodeRangeStreamHead(writer: ByteWriter, responseBytes: number): void {
  writer.byte(10); // Field 1
  writer.uint(responseBytes);
}
