import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteWriter } from "#base";
import { marshalKeyValue } from "./key-value.ts";
import { marshal } from "./marshal.ts";
import type { WatchEvent } from "./messages.ts";
import {
  decodeWatchRequest,
  decodeWatchResponse,
  encodeEvents,
  encodeWatchResponse,
  encodeWatchResponseHead,
} from "./watch.ts";
import { encodeHeaderField } from "./header.ts";

const header = { clusterId: 7n, memberId: 2n ** 63n, revision: 12, raftTerm: 3 };
const kv = marshalKeyValue({
  key: "k",
  createRevision: 3,
  modRevision: 12,
  version: 4,
  value: Buffer.alloc(200, 1),
  lease: 0n,
});
const events: WatchEvent[] = [
  { type: "put", kv, prevKv: undefined },
  { type: "delete", kv: Buffer.from("0a016b180c", "hex"), prevKv: kv },
];

test("encodeWatchResponseHead: its output plus encodeEvents' equals encodeWatchResponse's (WA-10)", () => {
  const shared = marshal(encodeEvents, events);
  for (const watchId of [0, 1, 5_000]) {
    for (const fragment of [false, true]) {
      const whole = new ByteWriter();
      encodeWatchResponse(whole, {
        header,
        watchId,
        created: false,
        canceled: false,
        compactRevision: 0,
        cancelReason: "",
        fragment,
        events,
      });
      const split = new ByteWriter();
      encodeWatchResponseHead(split, marshal(encodeHeaderField, header), watchId, fragment);
      split.raw(shared);
      assert.equal(split.view().equals(whole.view()), true);
      assert.deepEqual(decodeWatchResponse(whole.view()).events, events);
    }
  }
});

test("decodeWatchRequest: reads packed and unpacked filters, dropping duplicate and unknown ones (WA-09)", () => {
  const filters = (hex: string): number[] => {
    const body = hex.length / 2;
    const request = decodeWatchRequest(
      Buffer.from(`0a${body.toString(16).padStart(2, "0")}${hex}`, "hex"),
    );
    assert.ok(request.kind === "create");
    return request.create.filters;
  };
  assert.deepEqual(filters("2a020100"), [1, 0]);
  assert.deepEqual(filters("280128012800"), [1, 0]);
  assert.deepEqual(filters("2a0401010502"), [1]);
});

test("decodeWatchRequest: an empty or unknown request decodes as none (WA-18)", () => {
  assert.deepEqual(decodeWatchRequest(Buffer.alloc(0)), { kind: "none" });
  assert.deepEqual(decodeWatchRequest(Buffer.from("2200", "hex")), { kind: "none" });
  assert.deepEqual(decodeWatchRequest(Buffer.from("1a00", "hex")), { kind: "progress" });
});

test("decodeWatchResponse: rejects an unknown event type", () => {
  assert.throws(() => decodeWatchResponse(Buffer.from("5a020802", "hex")), /unknown type/);
});
