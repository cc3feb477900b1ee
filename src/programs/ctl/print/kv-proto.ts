/** Re-encodes KV responses for the protobuf output format. */
import type {
  DeleteResponse,
  KeyValue,
  PutResponse,
  RangeResponse,
  TxnResponse,
  TxnResult,
} from "#client";
import {
  borrowKeyValue,
  type EncodedKeyValue,
  encodeDeleteRangeResponse,
  encodeKeyValue,
  encodePair,
  encodePutResponse,
  encodeRangeHead,
  encodeRangeTail,
  encodeTxnResponse,
  marshal,
  type ResponseOp,
  type TxnResponse as WireTxnResponse,
} from "#wire";
import type { Printed } from "../output.ts";

export function keyValueProto(kv: KeyValue): EncodedKeyValue {
  return marshal(encodeKeyValue, wirePair(kv));
}

function wirePair({ key, createRevision, modRevision, version, value, lease }: KeyValue) {
  return { key: key.toString("latin1"), createRevision, modRevision, version, value, lease };
}

export function rangeProto({ header, kvs, more, count }: RangeResponse): Printed {
  return (out) => {
    out.encode(encodeRangeHead, header);
    for (const kv of kvs) out.encode(encodePair, borrowKeyValue(wirePair(kv)));
    out.encode((writer) => encodeRangeTail(writer, more, count), undefined);
  };
}

export function putProto(answer: PutResponse): Buffer {
  return marshal((writer, body) => encodePutResponse(writer, answer.header, body), wirePut(answer));
}

export function deleteProto(answer: DeleteResponse): Buffer {
  return marshal(
    (writer, body) => encodeDeleteRangeResponse(writer, answer.header, body),
    wireDelete(answer),
  );
}

export function txnProto(answer: TxnResponse): Buffer {
  return marshal((writer, body) => encodeTxnResponse(writer, answer.header, body), wireTxn(answer));
}

function wireRange(answer: RangeResponse) {
  return {
    revision: answer.header.revision,
    kvs: answer.kvs.map(keyValueProto),
    more: answer.more,
    count: answer.count,
  };
}

function wirePut({ header, prevKv }: PutResponse) {
  return {
    revision: header.revision,
    prevKv: prevKv === undefined ? undefined : keyValueProto(prevKv),
  };
}

function wireDelete(answer: DeleteResponse) {
  return {
    revision: answer.header.revision,
    deleted: answer.deleted,
    prevKvs: answer.prevKvs.map(keyValueProto),
  };
}

function wireTxn(answer: TxnResponse): WireTxnResponse {
  return {
    revision: answer.header.revision,
    succeeded: answer.succeeded,
    responses: answer.responses.map(wireResult),
  };
}

function wireResult(result: TxnResult): ResponseOp {
  switch (result.kind) {
    case "range":
      return { kind: "range", range: wireRange(result.range) };
    case "put":
      return { kind: "put", put: wirePut(result.put) };
    case "deleteRange":
      return { kind: "deleteRange", deleteRange: wireDelete(result.deleteRange) };
    case "txn":
      return { kind: "txn", txn: wireTxn(result.txn) };
  }
}
