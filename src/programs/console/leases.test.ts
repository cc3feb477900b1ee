import assert from "node:assert/strict";
import { test } from "node:test";
import { readLeases } from "./leases.ts";
import { RequestFields } from "./request.ts";

/** The leases list only the key `listed`. Afterwards the store has `keys`, oldest first. */
async function queuesOf(keys: Record<string, bigint>, listed = "jobs/a") {
  const all = Object.entries(keys).map(([key, lease]) => {
    return { key: Buffer.from(key), value: Buffer.alloc(0), lease };
  });
  const lease = {
    leases: async () => ({ leases: [0xan] }),
    timeToLive: async () => ({ keys: [Buffer.from(listed)], ttlSeconds: 9 }),
  };
  const get = async (key: Buffer, { prefix }) => ({
    header: { revision: 9 },
    kvs: prefix ? all.slice(0, 1) : all.filter((kv) => kv.key.equals(key)),
  });
  const fields = new RequestFields('{"page":0}');
  const { queues } = await readLeases({ lease, kv: { get } }, undefined, fields);
  return queues.map(({ first, isBlocked }) => ({ first, isBlocked }));
}

test("readLeases: a lock changes hands while the leases are read → its new holder is shown", async () => {
  assert.deepEqual(await queuesOf({ "jobs/b": 0xbn }), [{ first: "jobs/b", isBlocked: false }]);
});

test("readLeases: the oldest key is no contender → the lock is blocked", async () => {
  for (const first of ["jobs/nightly/b", "jobs/c"]) {
    const queues = await queuesOf({ [first]: 0xbn, "jobs/a": 0xan });
    assert.deepEqual(queues, [{ first, isBlocked: true }]);
  }
});

test("readLeases: a key is named by its lease with leading zeros → it is a contender", async () => {
  const first = "jobs/000000000000000a";
  assert.deepEqual(await queuesOf({ [first]: 0xan }, first), [{ first, isBlocked: false }]);
});
