import assert from "node:assert/strict";
import { test } from "node:test";
import type { ApplyResponse } from "#apply";
import { Code } from "#errors";
import type { Waiter } from "#member";
import {
  emptyPutRequest,
  encodeTxnRequest,
  marshal,
  type RangeResponse,
  type ResponseOp,
} from "#wire";
import { RpcFixture } from "../../../test/support/fixtures/rpc.ts";

const TXN = marshal(encodeTxnRequest, {
  compare: [],
  success: [{ kind: "put", put: { ...emptyPutRequest(), key: "x" } }],
  failure: [],
});

/** A RpcFixture whose member has accepted one write and not applied it yet. */
async function writing(path: string, request: Buffer) {
  const rpc = new RpcFixture();
  let waiter: Waiter<ApplyResponse> | undefined;
  rpc.member.propose = (_operation, waiting) => {
    waiter = waiting;
  };
  const seen: [number, string][] = [];
  const onDone = (code: number, message: string) => seen.push([code, message]);
  rpc.client.unary(`/etcdserverpb.${path}`, request, onDone);
  await rpc.settle();
  assert.ok(waiter !== undefined);
  return { rpc, waiter, seen };
}

test("Txn: a response over 2 GiB fails with ResourceExhausted before it is built (FR-02)", async () => {
  // Regression: a 22 KB request read a 1 MB value 2 400 times. Encoding the response threw inside
  // the apply loop, which took that for a broken store and stopped the member.
  const { rpc, waiter, seen } = await writing("KV/Txn", TXN);
  const value = Buffer.alloc(1024 * 1024);
  const range: RangeResponse = { revision: 42, kvs: [value], more: false, count: 1 };
  const responses = Array<ResponseOp>(2_400).fill({ kind: "range", range });
  const before = process.memoryUsage().arrayBuffers;
  waiter.done({ kind: "txn", txn: { revision: 42, succeeded: true, responses } });
  assert.ok(process.memoryUsage().arrayBuffers - before < 1024 * 1024);
  await rpc.settle();
  const [[code, message] = []] = seen;
  assert.equal(code, Code.RESOURCE_EXHAUSTED);
  assert.match(
    String(message),
    /^grpc: trying to send message larger than max \(2516\d+ vs\. 2147483647\); the writes of the request were done/,
  );
});

for (const path of ["KV/Put", "KV/Txn", "KV/Compact", "Lease/LeaseRevoke", "Maintenance/Alarm"]) {
  test(`${path}: an error while encoding the response fails the call, not the apply loop`, async () => {
    const put = Buffer.from([10, 1, 0x78]);
    const request = path === "KV/Txn" ? TXN : path === "KV/Put" ? put : Buffer.alloc(0);
    const { rpc, waiter, seen } = await writing(path, request);
    Object.defineProperty(rpc.member, "raftTerm", {
      get: () => {
        throw new Error("broken");
      },
    });
    const outcomes: Record<string, ApplyResponse> = {
      "KV/Put": { kind: "put", put: { revision: 42, prevKv: undefined } },
      "KV/Txn": { kind: "txn", txn: { revision: 42, succeeded: true, responses: [] } },
      "KV/Compact": { kind: "compaction", revision: 42 },
      "Lease/LeaseRevoke": { kind: "leaseRevoke", revision: 42 },
      "Maintenance/Alarm": { kind: "alarm", revision: 42, alarms: [] },
    };
    waiter.done(outcomes[path] as ApplyResponse);
    await rpc.settle();
    assert.deepEqual(seen, [[Code.INTERNAL, "etcdserver: broken"]]);
  });
}
