/** Re-encodes KV responses for the protobuf output format. */
import type {
  DeleteResponse,
  KeyValue,
  PutResponse,
  RangeResponse,
  TxnResponse,
  TxnResult,
} from "#client";
import { latin1FromBytes } from "#base";
import {
  type EncodedKeyValue,
  encodeDeleteRangeResponse,
  encodeKeyValue,
  encodePutResponse,
  encodeRangeResponse,
  encodeTxnResponse,
  marshal,
  type ResponseOp,
  type TxnResponse as WireTxnResponse,
} from "#wire";

export function keyValueProto(kv: KeyValue): EncodedKeyValue {
  return marshal(encodeKeyValue, { ...kv, key: latin1FromBytes(kv.key) });
}

export function rangeProto(answer: RangeResponse): Buffer {
  return marshal(
    (writer, body) => encodeRangeResponse(writer, answer.header, body),
    wireRange(answer),
  );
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
