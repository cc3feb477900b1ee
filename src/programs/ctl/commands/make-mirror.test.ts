import assert from "node:assert/strict";
import { test } from "node:test";
import type { GetOptions } from "#client";
import { keyValue, stubClient } from "../../../../test/support/fixtures/stub-client.ts";
import { Store } from "../../../clients/client/store.ts";
import { Mirror } from "./make-mirror.ts";

test("make-mirror: reads no keys outside the prefix (CT-28)", async (t) => {
  // Regression: pages had no range end, so a user limited to the prefix was denied.
  const spans: string[] = [];
  const header = { clusterId: 1n, memberId: 1n, revision: 7, raftTerm: 1 };
  const get = async (key: Buffer, { rangeEnd }: GetOptions = {}) => {
    spans.push(`${JSON.stringify(key.toString())} to ${rangeEnd?.toString()}`);
    const pair = keyValue("app/1", "v");
    return { header, kvs: [pair], count: 2, more: spans.length === 1 };
  };
  t.mock.method(Store.prototype, "get", get);
  const source = stubClient({});
  const target = stubClient({
    kv: { commit: async () => ({ header, succeeded: true, responses: [] }) },
  });
  const mirror = new Mirror({ source, target, prefix: "app/", rename: (key) => key, opsMax: 9 });
  assert.equal(await mirror.copyAll(new AbortController().signal), 7);
  assert.deepEqual(spans, ['"app/" to app0', '"app/1\\u0000" to app0']);
  assert.equal(mirror.copied, 2);
});
