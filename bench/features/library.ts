/**
 * One job with Holdfast's client library. `goClient` in rows-library.go does the same with etcd's.
 * Arguments: the library's file, the job, the endpoint, how often, the number of keys under k/, and
 * the first revision that wrote them.
 */
import assert from "node:assert/strict";
import type * as Library from "#client";

const [file = "", job = "", endpoint = "", ...numbers] = process.argv.slice(2);
const [count = 0, keys = 0, startRevision = 0] = numbers.map(Number);
const { compare, connect, op } = (await import(file)) as typeof Library;
const client = connect({ endpoints: [endpoint], timeoutMs: 300_000 });
const VALUE = "0123456789".repeat(10);

const name = (directory: string, i: number): string => `${directory}/${`${i}`.padStart(8, "0")}`;

/** Calls `work` with 0 to `times` - 1, with so many calls in flight. */
async function each(times: number, callers: number, work: (i: number) => Promise<unknown>) {
  let next = 0;
  const loop = async (): Promise<void> => {
    while (next < times) await work(next++);
  };
  await Promise.all(Array.from({ length: callers }, loop));
}

const JOBS: Readonly<Record<string, () => Promise<void>>> = {
  put: () => each(count, 64, (i) => client.kv.put(name("p", i), VALUE)),
  get: () =>
    each(count, 64, async (i) => {
      assert.equal((await client.kv.get(name("k", i % keys))).kvs.length, 1);
    }),
  txn: () =>
    each(count, 64, async (i) => {
      const key = name("t", i);
      const txn = client.kv.txn().if(compare.version(key, "=", 0));
      assert((await txn.andThen(op.put(key, VALUE)).orElse(op.get(key)).commit()).succeeded);
    }),
  range: () =>
    each(count, 1, async () => {
      assert.equal((await client.kv.get("k/", { prefix: true })).kvs.length, keys);
    }),
  pages: () =>
    each(count, 1, async () => {
      let read = 0;
      for await (const { kvs } of client.kv.pages("k/", { pageSize: 1_000 })) read += kvs.length;
      assert.equal(read, keys);
    }),
  watch: () =>
    each(count, 1, async () => {
      let left = keys;
      for await (const { events } of client.watch("k/", { prefix: true, startRevision })) {
        left -= events.length;
        if (left === 0) break;
      }
    }),
  lock: () =>
    each(16, 16, async (i) => {
      const session = await client.session();
      await each(Math.floor(count / 16), 1, async () => {
        await (await client.lock(name("lock", i), session)).unlock();
      });
      await session.close();
    }),
};

await (JOBS[job] ?? assert.fail(`no such job: ${job}`))();
client.close();
