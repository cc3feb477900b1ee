/** Converts KV arguments to wire messages, and wire responses to the public types. */
import { ByteReader, endOfPrefix, type Key, latin1FromBytes, latin1FromText } from "#base";
import {
  decodeDeleteRangeResponse,
  decodeHeaderOf,
  decodePutResponse,
  decodeTxnResponse,
  type DeleteRangeRequest,
  type DeleteRangeResponse as WireDeleteResponse,
  type EncodedKeyValue,
  type PutRequest as WirePutRequest,
  type PutResponse as WirePutResponse,
  type RangeRequest,
  type RangeResponse as WireRangeResponse,
  readKeyValue,
  readRangeWith,
  type ResponseHeader,
  SortOrder,
  SortTarget,
  type TxnResponse as WireTxnResponse,
} from "#wire";
import type {
  Bytes,
  DeleteRequest,
  DeleteResponse,
  GetRequest,
  HeaderResponse,
  KeySpan,
  KeyValue,
  PutRequest,
  PutResponse,
  RangeResponse,
  TxnResponse,
  TxnResult,
} from "./types.ts";

const ASCII = /^[\0-\x7f]*$/;
const NO_KEY = Buffer.alloc(0);
/** Up to this length, a loop is faster than Buffer's `copy`. */
const SHORT_KEY_BYTES = 64;

/** Converts a key to its form in a message, a Latin-1 string with one character per byte. */
function keyOf(key: Bytes): Key {
  if (typeof key !== "string") return latin1FromBytes(key);
  return ASCII.test(key) ? key : latin1FromText(key);
}

/** `key` and `rangeEnd` as sent, with the namespace prefix. */
export interface WireSpan {
  readonly key: Key;
  readonly rangeEnd: Key;
}

export function spanOf(key: Bytes, span: KeySpan, namespace: Key): WireSpan {
  let start = keyOf(key);
  let end: Key = span.rangeEnd === undefined ? "" : keyOf(span.rangeEnd);
  if (span.prefix === true) end = start === "" ? "\0" : endOfPrefix(start);
  else if (span.fromKey === true) end = "\0";
  // In a range, an empty start key means the smallest possible key.
  if (start === "" && end !== "") start = namespace === "" ? "\0" : "";
  if (namespace === "") return { key: start, rangeEnd: end };
  if (end === "\0") end = endOfPrefix(namespace);
  else if (end !== "") end = namespace + end;
  return { key: namespace + start, rangeEnd: end };
}

const ORDERS = { none: SortOrder.NONE, ascend: SortOrder.ASCEND, descend: SortOrder.DESCEND };
const TARGETS = {
  key: SortTarget.KEY,
  version: SortTarget.VERSION,
  create: SortTarget.CREATE,
  mod: SortTarget.MOD,
  value: SortTarget.VALUE,
};

export function rangeRequestOf(key: Bytes, get: GetRequest, namespace: Key): RangeRequest {
  const span = spanOf(key, get, namespace);
  return {
    key: span.key,
    rangeEnd: span.rangeEnd,
    limit: get.limit ?? 0,
    revision: get.revision ?? 0,
    sortOrder: ORDERS[get.sortOrder ?? "none"],
    sortTarget: TARGETS[get.sortTarget ?? "key"],
    serializable: get.serializable ?? false,
    keysOnly: get.keysOnly ?? false,
    countOnly: get.countOnly ?? false,
    minModRevision: get.minModRevision ?? 0,
    maxModRevision: get.maxModRevision ?? 0,
    minCreateRevision: get.minCreateRevision ?? 0,
    maxCreateRevision: get.maxCreateRevision ?? 0,
  };
}

export function putRequestOf(
  key: Bytes,
  value: Buffer,
  put: PutRequest,
  namespace: Key,
): WirePutRequest {
  const inner = keyOf(key);
  return {
    // Leave an empty key unprefixed, so that the server rejects it.
    key: inner === "" ? "" : namespace + inner,
    value,
    lease: put.lease ?? 0n,
    prevKv: put.prevKv ?? false,
    ignoreValue: put.ignoreValue ?? false,
    ignoreLease: put.ignoreLease ?? false,
  };
}

export function deleteRequestOf(
  key: Bytes,
  request: DeleteRequest,
  namespace: Key,
): DeleteRangeRequest {
  return { ...spanOf(key, request, namespace), prevKv: request.prevKv ?? false };
}

/* Responses */

/**
 * Decodes a key-value pair, and removes the first `strip` bytes (the namespace) from its key. The
 * value is a view into `bytes`.
 */
export function keyValueOf(bytes: EncodedKeyValue, strip = 0): KeyValue {
  return readKeyValue(new ByteReader(bytes), NO_KEY, (reader) => readKey(reader, strip));
}

/** Copies the key, so that a program that keeps only keys does not keep their responses. */
function readKey(reader: ByteReader, strip: number): Buffer {
  const length = reader.length();
  const end = (reader.pos += length);
  const key = Buffer.allocUnsafe(Math.max(0, length - strip));
  const { buffer } = reader;
  if (key.length > SHORT_KEY_BYTES) buffer.copy(key, 0, end - key.length, end);
  else for (let to = 0, at = end - key.length; at < end;) key[to++] = buffer[at++] as number;
  return key;
}

function optionalPair(bytes: EncodedKeyValue | undefined, strip: number): KeyValue | undefined {
  return bytes === undefined ? undefined : keyValueOf(bytes, strip);
}

function rangeOf(response: WireRangeResponse, header: ResponseHeader, strip: number) {
  const kvs = response.kvs.map((kv) => keyValueOf(kv, strip));
  return { header, kvs, more: response.more, count: response.count };
}

function putOf(response: WirePutResponse, header: ResponseHeader, strip: number): PutResponse {
  return { header, prevKv: optionalPair(response.prevKv, strip) };
}

function deleteOf(response: WireDeleteResponse, header: ResponseHeader, strip: number) {
  const prevKvs = response.prevKvs.map((kv) => keyValueOf(kv, strip));
  return { header, deleted: response.deleted, prevKvs };
}

/** The header of a response inside a transaction holds only the revision (FR-30). */
function innerHeader(revision: number): ResponseHeader {
  return { clusterId: 0n, memberId: 0n, revision, raftTerm: 0 };
}

function txnOf(response: WireTxnResponse, header: ResponseHeader, strip: number): TxnResponse {
  const responses = response.responses.map((op): TxnResult => {
    switch (op.kind) {
      case "range":
        return { kind: op.kind, range: rangeOf(op.range, innerHeader(op.range.revision), strip) };
      case "put":
        return { kind: op.kind, put: putOf(op.put, innerHeader(op.put.revision), strip) };
      case "deleteRange": {
        const inner = op.deleteRange;
        const deleteRange = deleteOf(inner, innerHeader(inner.revision), strip);
        return { kind: op.kind, deleteRange };
      }
      case "txn":
        return { kind: op.kind, txn: txnOf(op.txn, innerHeader(op.txn.revision), strip) };
    }
  });
  return { header, succeeded: response.succeeded, responses };
}

export function decodeRange(bytes: Buffer, strip: number): RangeResponse {
  const range = { revision: 0, kvs: new Array<KeyValue>(), more: false, count: 0 };
  const readOwnKey = (reader: ByteReader): Buffer => readKey(reader, strip);
  readRangeWith(new ByteReader(bytes), range, (reader) => {
    const outer = reader.enter();
    const kv = readKeyValue(reader, NO_KEY, readOwnKey);
    reader.leave(outer);
    return kv;
  });
  return { header: decodeHeaderOf(bytes), kvs: range.kvs, more: range.more, count: range.count };
}

export function decodePut(bytes: Buffer, strip: number): PutResponse {
  return putOf(decodePutResponse(bytes), decodeHeaderOf(bytes), strip);
}

export function decodeDelete(bytes: Buffer, strip: number): DeleteResponse {
  return deleteOf(decodeDeleteRangeResponse(bytes), decodeHeaderOf(bytes), strip);
}

export function decodeTxn(bytes: Buffer, strip: number): TxnResponse {
  return txnOf(decodeTxnResponse(bytes), decodeHeaderOf(bytes), strip);
}

export function decodeHeaderAlone(bytes: Buffer): HeaderResponse {
  return { header: decodeHeaderOf(bytes) };
}
