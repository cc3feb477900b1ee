/** Writes millions of keys in reasonable time: the general test client encodes far too slowly. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type IncomingHttpHeaders } from "node:http2";
import { emptyPutRequest, encodeTxnRequest, marshal, type PutRequest } from "#wire";

/** The server needs `--max-txn-ops` of at least this. */
export const BULK_TXN_PUTS = 5_000;

export async function bulkPut(
  url: string,
  count: number,
  putOf: (at: number) => Partial<PutRequest>,
): Promise<void> {
  const session = connect(url);
  try {
    for (let lo = 0; lo < count; lo += BULK_TXN_PUTS) {
      const success = Array.from({ length: Math.min(BULK_TXN_PUTS, count - lo) }, (_, at) => ({
        kind: "put" as const,
        put: Object.assign(emptyPutRequest(), putOf(lo + at)),
      }));
      const message = marshal(encodeTxnRequest, { compare: [], success, failure: [] });
      const prefix = Buffer.alloc(5);
      prefix.writeUInt32BE(message.length, 1);
      const call = session.request({
        ":method": "POST",
        ":path": "/etcdserverpb.KV/Txn",
        "content-type": "application/grpc",
        te: "trailers",
      });
      let status: IncomingHttpHeaders = {};
      for (const event of ["response", "trailers"]) call.on(event, (headers) => (status = headers));
      call.end(Buffer.concat([prefix, message]));
      await once(call.resume(), "close");
      assert.equal(status["grpc-status"], "0", String(status["grpc-message"]));
    }
  } finally {
    session.close();
  }
}
