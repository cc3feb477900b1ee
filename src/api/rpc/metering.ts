/**
 * Helpers for load metering. They find the key under which a transaction is counted, and the number
 * of events in a watch response.
 */
import type { ServerCall } from "#grpc";
import type { RequestOp, TxnRequest } from "#wire";

/** Attributes a transaction's load to its first key. */
export function meterTxn(call: ServerCall, txn: TxnRequest): void {
  const first = txn.compare[0] ?? txn.success[0] ?? txn.failure[0];
  if (first === undefined) return;
  if ("kind" in first) meterOperation(call, first);
  else call.meter?.keys(first.key, first.rangeEnd);
}

function meterOperation(call: ServerCall, op: RequestOp): void {
  if (op.kind === "put") call.meter?.keys(op.put.key, "");
  else if (op.kind === "range") call.meter?.keys(op.range.key, op.range.rangeEnd);
  else if (op.kind === "txn") meterTxn(call, op.txn);
  else if (op.kind === "deleteRange") call.meter?.keys(op.deleteRange.key, op.deleteRange.rangeEnd);
}

/** Counts the events of a WatchResponse: each is a tag of one byte, a length and a message. */
export function countEvents(encoded: Buffer): number {
  let count = 0;
  for (let at = 1; at < encoded.length; count += 1) {
    let length = 0;
    let byte = 0x80;
    for (let shift = 0; byte >= 0x80; shift += 7, at += 1) {
      byte = encoded[at] as number;
      length |= (byte & 0x7f) << shift;
    }
    at += length + 1;
  }
  return count;
}
