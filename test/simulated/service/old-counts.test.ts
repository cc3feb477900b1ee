import assert from "node:assert/strict";
import { test } from "node:test";
import {
  emptyPutRequest,
  emptyRangeRequest,
  encodeTxnRequest,
  marshal,
  type RequestOp,
} from "#wire";
import { Service } from "./harness.ts";

const OPS = 128;

async function txn(service: Service, success: RequestOp[]): Promise<void> {
  const request = marshal(encodeTxnRequest, { compare: [], success, failure: [] });
  await service.ok("/etcdserverpb.KV/Txn", request);
}

// Regression: with a million keys the member was silent for 3 to 5 s, and lost leadership.
test("service: a transaction with many counts at an old revision → yields to the event loop between them", async () => {
  const service = await Service.open();
  const write = async (value: string): Promise<void> => {
    for (let lo = 0; lo < 10 * OPS; lo += OPS) {
      const puts = Array.from({ length: OPS }, (_, at): RequestOp => {
        const key = `k${String(lo + at).padStart(5, "0")}`;
        return { kind: "put", put: { ...emptyPutRequest(), key, value: Buffer.from(value) } };
      });
      await txn(service, puts);
    }
  };
  await write("old");
  const revision = service.member.currentRevision;
  await write("new");
  const range = { ...emptyRangeRequest(), key: "k", rangeEnd: "l", countOnly: true, revision };
  let turns = 0;
  const soon = service.time.soon.bind(service.time);
  service.time.soon = (run) => {
    turns += 1;
    soon(run);
  };
  await txn(
    service,
    Array.from({ length: OPS }, () => ({ kind: "range", range })),
  );
  assert.ok(turns >= OPS - 1, `${turns} turns of the loop`);
});
