import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteWriter, Prng } from "#base";
import { decodeHeaderOf, sizeHeaderField } from "./header.ts";
import { marshalKeyValue } from "./key-value.ts";
import {
  decodeRangeResponse,
  encodePair,
  encodeRangeHead,
  encodeRangeResponse,
  encodeRangeStreamHead,
  encodeRangeTail,
  sizeFramedPair,
  sizeFramedPairs,
  sizeRangeResponse,
} from "./range-response.ts";
import { decodeRangeStreamResponse } from "../../../test/support/fixtures/wire-decoders.ts";

const header = { clusterId: 2n ** 64n - 1n, memberId: 5n, revision: 9, raftTerm: 2 };

function pairs(count: number, valueBytes: number): Buffer[] {
  const prng = new Prng(3);
  return Array.from({ length: count }, (_, at) =>
    marshalKeyValue({
      key: `key${at}`,
      createRevision: 2,
      modRevision: at,
      version: 1,
      value: prng.bytes(prng.below(valueBytes)),
      lease: 0n,
    }),
  );
}

test("encodeRangeResponse: incremental encoding gives the same bytes and the predicted size (KV-09)", () => {
  for (const [count, valueBytes] of [
    [0, 1],
    [1, 10],
    [200, 400],
  ] as const) {
    const kvs = pairs(count, valueBytes);
    const whole = new ByteWriter();
    encodeRangeResponse(whole, header, { revision: 9, kvs, more: true, count: 1000 });
    const parts = new ByteWriter();
    encodeRangeHead(parts, header);
    let framed = 0;
    for (const kv of kvs) {
      encodePair(parts, kv);
      framed += sizeFramedPair(kv.length);
    }
    encodeRangeTail(parts, true, 1000);
    assert.equal(parts.view().equals(whole.view()), true);
    assert.equal(sizeFramedPairs(kvs), framed);
    assert.equal(sizeRangeResponse(header, framed, true, 1000), whole.length);
    assert.equal(sizeHeaderField(header), whole.length - framed - 2 - 3);
  }
});

test("decodeRangeResponse: returns the header's revision and the key-values", () => {
  const kvs = pairs(3, 20);
  const writer = new ByteWriter();
  encodeRangeResponse(writer, header, { revision: 0, kvs, more: false, count: 3 });
  const bytes = writer.take();
  assert.deepEqual(decodeRangeResponse(bytes), { revision: 9, kvs, more: false, count: 3 });
  assert.deepEqual(decodeHeaderOf(bytes), header);
});

test("decodeRangeStreamResponse: merged chunks equal the unary response; only the last has a header (RS-04)", () => {
  const kvs = pairs(5, 300);
  const writer = new ByteWriter();
  const chunks = [kvs.slice(0, 2), kvs.slice(2, 4), kvs.slice(4)].map((some, at) => {
    const isLast = at === 2;
    const bytes = sizeFramedPairs(some);
    encodeRangeStreamHead(writer, isLast ? sizeRangeResponse(header, bytes, true, 17) : bytes);
    if (isLast)
      encodeRangeResponse(writer, header, { revision: 0, kvs: some, more: true, count: 17 });
    else for (const kv of some) encodePair(writer, kv);
    return writer.take();
  });
  assert.equal(decodeRangeStreamResponse(chunks[0] as Buffer).revision, 0);
  assert.deepEqual(decodeRangeStreamResponse(Buffer.concat(chunks)), {
    revision: 9,
    kvs,
    more: true,
    count: 17,
  });
});
