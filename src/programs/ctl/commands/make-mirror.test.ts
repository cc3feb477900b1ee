import assert from "node:assert/strict";
import { test } from "node:test";
import type { Client, GetOptions } from "#client";
import { Mirror } from "./make-mirror.ts";

test("make-mirror: reads no keys outside the prefix (CT-28)", async () => {
  // Regression: pages had no range end, so a user limited to the prefix was denied.
  const spans: string[] = [];
  const header = { clusterId: 1n, memberId: 1n, revision: 7, raftTerm: 1 };
  const get = async (key: Buffer, { rangeEnd }: GetOptions) => {
    spans.push(`${JSON.stringify(key.toString())} to ${rangeEnd?.toString()}`);
    const pair = { key: Buffer.from("app/1"), value: Buffer.from("v") };
    return { header, kvs: [pair], count: 2, more: spans.length === 1 };
  };
  const source = { kv: { get } } as unknown as Client;
  const target = { kv: { txn: () => ({ commit: async () => undefined }) } } as unknown as Client;
  const mirror = new Mirror({ source, target, prefix: "app/", rename: (key) => key, opsMax: 9 });
  assert.equal(await mirror.copyAll(new AbortController().signal), 7);
  assert.deepEqual(spans, ['"app/" to app0', '"app/1\\u0000" to app0']);
  assert.equal(mirror.copied, 2);
});
