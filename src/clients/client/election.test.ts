import assert from "node:assert/strict";
import { test } from "node:test";
import { keyValue } from "../../../test/support/fixtures/stub-client.ts";
import { Election } from "./election.ts";
import type { Bytes, GetOptions } from "./types.ts";
import type { WatchBatch, WatchOptions } from "./watch.ts";

/** Each candidate key's [revision, value] changes, oldest key first. Undefined = deleted. */
const HISTORY: Readonly<Record<string, readonly (readonly [number, string | undefined])[]>> = {
  "e/a": [
    [5, "a"],
    [8, undefined],
  ],
  "e/b": [
    [6, "b"],
    [9, "b again"],
    [10, undefined],
  ],
  "e/c": [[7, "c"]],
};

/** A fake client that serves HISTORY, with `now()` as the current revision. */
function store(now: () => number) {
  const header = () => ({ clusterId: 1n, memberId: 1n, revision: now(), raftTerm: 1 });
  const get = async (_: Bytes, { revision = 0 }: GetOptions = {}) => {
    const kvs = Object.values(HISTORY)
      .map((said) => said.findLast(([at]) => at <= (revision || now()))?.[1])
      .flatMap((text, at) => (text === undefined ? [] : [keyValue(`e/${"abc"[at]}`, text)]));
    return { header: header(), kvs: kvs.slice(0, 1), count: kvs.length, more: kvs.length > 1 };
  };
  async function* batches(
    key: Bytes,
    { startRevision = 0 }: WatchOptions,
  ): AsyncGenerator<WatchBatch> {
    for (const [modRevision, value] of HISTORY[key.toString()] ?? []) {
      const type = value === undefined ? "delete" : "put";
      if (modRevision < startRevision) continue;
      const kv = keyValue(key.toString(), value ?? "", modRevision);
      yield { kind: "events", header: header(), events: [{ type, kv, prevKv: undefined }] };
    }
    await new Promise(() => undefined);
  }
  const state = { created: Promise.resolve(header()), nextRevision: 0, incarnation: undefined };
  return {
    core: { backoff: () => ({ reset() {} }), onClose: () => () => {} },
    store: { get },
    watch: (key: Bytes, options = {}) =>
      Object.assign(batches(key, options), state, { cancel() {} }),
  };
}

test("Election.observe: reports every leader, even to a slow reader", async () => {
  // Regression: when a leader left, `observe` jumped to the current one and skipped any between.
  let revision = 7;
  const seen: string[] = [];
  const client = store(() => revision);
  for await (const { value } of new Election(client, Buffer.from("e")).observe()) {
    seen.push(value.toString());
    revision = 10;
    if (seen.at(-1) === "c") break;
  }
  assert.deepEqual(seen, ["a", "b", "b again", "c"]);
});
