import assert from "node:assert/strict";
import { test } from "node:test";
import { searchKeys, waitForChange } from "./keys.ts";
import { RequestFields } from "./request.ts";

const nameOf = (at: number): string => String(at).padStart(6, "0");

/** Searches a store of 120 000 keys to its end, and returns each step. */
async function stepsOf(contains: string) {
  const all = Array.from({ length: 120_000 }, (_, at) => ({ key: Buffer.from(nameOf(at)) }));
  const get = async (from: Buffer, { limit, keysOnly }) => {
    assert.equal(keysOnly, true);
    const start = all.findIndex(({ key }) => key.compare(from) >= 0);
    const more = start + limit < all.length;
    return { header: { revision: 1 }, kvs: all.slice(start, start + limit), more };
  };
  const steps = [];
  for (let from = ""; from !== undefined; from = steps.at(-1).next) {
    const fields = new RequestFields(JSON.stringify({ prefix: "", contains, from, revision: 0 }));
    steps.push(await searchKeys({ kv: { get } }, fields));
  }
  return steps;
}

test("key search: every step is bounded, and together they find each match once", async () => {
  for (const contains of ["119999", "777"]) {
    const steps = await stepsOf(contains);
    assert.ok(steps.every(({ keys, searched }) => keys.length <= 100 && searched <= 50_000));
    const names = Array.from({ length: 120_000 }, (_, at) => nameOf(at));
    assert.deepEqual(
      steps.flatMap(({ keys }) => keys),
      names.filter((name) => name.includes(contains)),
    );
  }
});

test("waitForChange: the watch is on a member that lags → the next wait covers what it lacked", async () => {
  const resumesAfter = async (memberRevision: number): Promise<number> => {
    const created = Promise.resolve({ revision: memberRevision });
    const client = {
      kv: { get: async () => ({ header: { revision: 9 } }) },
      watch: () => Object.assign([], { created, cancel: () => {} }),
    };
    return (await waitForChange(client, new RequestFields('{"prefix":"a","after":5}'))).revision;
  };
  assert.deepEqual(await Promise.all([3, 7, 12].map(resumesAfter)), [5, 7, 9]);
});
