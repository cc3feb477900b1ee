/** Formats KV service responses. */
import type {
  DeleteResponse,
  KeyValue,
  PutResponse,
  RangeResponse,
  TxnResponse,
  TxnResult,
} from "#client";
import type { Printable } from "../context.ts";
import type { Output } from "../output.ts";
import {
  headerFields,
  headerJson,
  keyValueFields,
  keyValueJson,
  keyValuesJson,
  writeKeyValue,
} from "./header.ts";
import { type GoJson, jsonLine, omitEmpty } from "./json.ts";
import { deleteProto, putProto, rangeProto, txnProto } from "./kv-proto.ts";

export interface KvStyle {
  readonly isHex: boolean;
  /** The minor version of etcdctl whose output to emulate: Y in 3.Y. */
  readonly minor: number;
  /** Whether the simple output format prints only values, without keys. */
  readonly isValueOnly?: boolean;
}

export function printRange(answer: RangeResponse, style: KvStyle): Printable {
  return {
    simple: () => (out) => rangeLines(out, answer, style),
    json: () => jsonLine(rangeJson(answer)),
    fields: () => (out) => rangeFields(out, answer, style),
    protobuf: () => rangeProto(answer),
  };
}

export function printPut(answer: PutResponse, style: KvStyle): Printable {
  return {
    simple: () => (out) => putLines(out, answer, style),
    json: () => jsonLine(putJson(answer)),
    fields: () => (out) => putFields(out, answer, style),
    protobuf: () => putProto(answer),
  };
}

export function printDelete(answer: DeleteResponse, style: KvStyle): Printable {
  return {
    simple: () => (out) => deleteLines(out, answer, style),
    json: () => jsonLine(deleteJson(answer)),
    fields: () => (out) => deleteFields(out, answer, style),
    protobuf: () => deleteProto(answer),
  };
}

export function printTxn(answer: TxnResponse, style: KvStyle): Printable {
  return {
    simple: () => (out) => txnLines(out, answer, style),
    json: () => jsonLine(txnJson(answer, style.minor)),
    fields: () => (out) => txnFields(out, answer, style),
    protobuf: () => txnProto(answer),
  };
}

function pairLines(out: Output, kvs: readonly KeyValue[], style: KvStyle): void {
  for (const kv of kvs) writeKeyValue(out, kv, style.isHex, style.isValueOnly);
}

function rangeLines(out: Output, answer: RangeResponse, style: KvStyle): void {
  pairLines(out, answer.kvs, style);
}

function putLines(out: Output, { prevKv }: PutResponse, style: KvStyle): void {
  out.text("OK\n");
  if (prevKv !== undefined) pairLines(out, [prevKv], style);
}

function deleteLines(out: Output, answer: DeleteResponse, style: KvStyle): void {
  out.text(`${answer.deleted}\n`);
  pairLines(out, answer.prevKvs, style);
}

function txnLines(out: Output, answer: TxnResponse, style: KvStyle): void {
  out.text(answer.succeeded ? "SUCCESS\n" : "FAILURE\n");
  for (const result of answer.responses) {
    out.text("\n");
    resultLines(out, result, style);
  }
}

function resultLines(out: Output, result: TxnResult, style: KvStyle): void {
  switch (result.kind) {
    case "range":
      return rangeLines(out, result.range, style);
    case "put":
      return putLines(out, result.put, style);
    case "deleteRange":
      return deleteLines(out, result.deleteRange, style);
    case "txn":
      return txnLines(out, result.txn, style);
  }
}

function rangeJson(answer: RangeResponse): GoJson {
  return omitEmpty({
    header: headerJson(answer.header),
    kvs: keyValuesJson(answer.kvs),
    more: answer.more,
    count: answer.count,
  });
}

function putJson({ header, prevKv }: PutResponse): GoJson {
  return omitEmpty({
    header: headerJson(header),
    prev_kv: prevKv && ((out) => out.text(keyValueJson(prevKv))),
  });
}

function deleteJson(answer: DeleteResponse): GoJson {
  return omitEmpty({
    header: headerJson(answer.header),
    deleted: answer.deleted,
    prev_kvs: keyValuesJson(answer.prevKvs),
  });
}

function txnJson(answer: TxnResponse, minor: number): GoJson {
  return omitEmpty({
    header: headerJson(answer.header),
    succeeded: answer.succeeded,
    responses: answer.responses.map((result) => ({ Response: resultJson(result, minor) })),
  });
}

/** One transaction result as JSON. Up to 3.4, etcdctl uses the Go field's name as the JSON key. */
function resultJson(result: TxnResult, minor: number): GoJson {
  const isOld = minor <= 4;
  switch (result.kind) {
    case "range":
      return { [isOld ? "ResponseRange" : "response_range"]: rangeJson(result.range) };
    case "put":
      return { [isOld ? "ResponsePut" : "response_put"]: putJson(result.put) };
    case "deleteRange": {
      const name = isOld ? "ResponseDeleteRange" : "response_delete_range";
      return { [name]: deleteJson(result.deleteRange) };
    }
    case "txn":
      return { [isOld ? "ResponseTxn" : "response_txn"]: txnJson(result.txn, minor) };
  }
}

function rangeFields(out: Output, answer: RangeResponse, style: KvStyle): void {
  out.text(headerFields(answer.header, style.isHex, style.minor));
  for (const kv of answer.kvs) out.text(keyValueFields("", kv, style));
  out.text(`"More" : ${answer.more}\n"Count" : ${answer.count}\n`);
}

function putFields(out: Output, { header, prevKv }: PutResponse, style: KvStyle): void {
  out.text(headerFields(header, style.isHex, style.minor));
  if (prevKv !== undefined) out.text(keyValueFields("Prev", prevKv, style));
}

function deleteFields(out: Output, answer: DeleteResponse, style: KvStyle): void {
  out.text(headerFields(answer.header, style.isHex, style.minor));
  out.text(`"Deleted" : ${answer.deleted}\n`);
  for (const kv of answer.prevKvs) out.text(keyValueFields("Prev", kv, style));
}

function txnFields(out: Output, answer: TxnResponse, style: KvStyle): void {
  out.text(headerFields(answer.header, style.isHex, style.minor));
  out.text(`"Succeeded" : ${answer.succeeded}\n`);
  for (const result of answer.responses) resultFields(out, result, style);
}

function resultFields(out: Output, result: TxnResult, style: KvStyle): void {
  switch (result.kind) {
    case "range":
      return rangeFields(out, result.range, style);
    case "put":
      return putFields(out, result.put, style);
    case "deleteRange":
      return deleteFields(out, result.deleteRange, style);
    case "txn":
      return txnFields(out, result.txn, style);
  }
}
