import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decodeWatchResponse,
  emptyRangeRequest,
  encodeTxnRequest,
  encodeWatchRequest,
  marshal,
} from "#wire";
import { Service } from "./harness.ts";

const CALLS = 40;

/** Stores 8 MB, so that the responses of all calls together exceed a connection's buffer limit. */
async function withKeys(): Promise<Service> {
  const service = await Service.open();
  const value = Buffer.alloc(1_000_000, "v");
  for (let at = 0; at < 8; at += 1) await service.put({ key: `k${at}`, value });
  return service;
}

// Regression: the connection was closed with all its calls, and again after each reconnect.
test("service: many watch streams of one connection see one large change → each gets it", async () => {
  const service = await withKeys();
  const watch = { progressNotify: false, filters: [], watchId: 0, fragment: false, prevKv: true };
  const create = { ...watch, key: "k", rangeEnd: "l", startRevision: 0 };
  const request = marshal(encodeWatchRequest, { kind: "create", create });
  const streams = Array.from({ length: CALLS }, () => service.stream("/etcdserverpb.Watch/Watch"));
  for (const stream of streams) stream.send(request);
  for (const stream of streams) await stream.next();
  await service.deleteRange({ key: "k", rangeEnd: "l" });
  for (const stream of streams) {
    assert.equal(decodeWatchResponse(await stream.next()).events.length, 8);
  }
});

test("service: many large transactions of one connection → all are answered", async () => {
  const service = await withKeys();
  const range = { ...emptyRangeRequest(), key: "k", rangeEnd: "l" };
  const txn = { compare: [], success: [{ kind: "range" as const, range }], failure: [] };
  const request = marshal(encodeTxnRequest, txn);
  const codes: number[] = [];
  for (let at = 0; at < CALLS; at += 1) {
    service.client.unary("/etcdserverpb.KV/Txn", request, (code) => codes.push(code));
  }
  await service.untilTrue(() => codes.length === CALLS);
  assert.deepEqual([...new Set(codes)], [0]);
});
