import assert from "node:assert/strict";
import { test } from "node:test";
import type { RecipeClient } from "./contender.ts";
import { Election } from "./election.ts";
import type { GetOptions } from "./types.ts";
import type { WatchOptions } from "./watch.ts";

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
function store(now: () => number): RecipeClient {
  const header = () => ({ clusterId: 1n, memberId: 1n, revision: now(), raftTerm: 1 });
  const get = async (_: Buffer, { revision = 0 }: GetOptions) => {
    const kvs = Object.values(HISTORY)
      .map((said) => said.findLast(([at]) => at <= (revision || now()))?.[1])
      .map((text, at) => ({ key: Buffer.from(`e/${"abc"[at]}`), value: text }))
      .filter(({ value }) => value !== undefined);
    return { header: header(), kvs: kvs.slice(0, 1) };
  };
  async function* watch(key: Buffer, { startRevision = 0 }: WatchOptions = {}) {
    for (const [modRevision, value] of HISTORY[key.toString()] ?? []) {
      const type = value === undefined ? "delete" : "put";
      if (modRevision >= startRevision) yield { events: [{ type, kv: { value, modRevision } }] };
    }
    await new Promise(() => undefined);
  }
  return { kv: { get }, watch } as unknown as RecipeClient;
}

test("Election.observe: reports every leader, even to a slow reader", async () => {
  // Regression: when a leader left, `observe` jumped to the current one and skipped any between.
  let revision = 7;
  const seen: string[] = [];
  const client = store(() => revision);
  for await (const { value } of new Election(client, "e").observe()) {
    seen.push(value.toString());
    revision = 10;
    if (seen.at(-1) === "c") break;
  }
  assert.deepEqual(seen, ["a", "b", "b again", "c"]);
});
