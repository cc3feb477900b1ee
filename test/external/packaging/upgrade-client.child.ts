/** Holds a lock, watches and writes until it gets input. It exits with an error at any failure. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { compare, connect, op } from "#client";

const [directory, ...endpoints] = process.argv.slice(2);
const [ca, cert, key] = ["ca", "cert", "key"].map((name) =>
  readFileSync(`${directory}/${name}.pem`, "utf8"),
);
const client = connect({ endpoints, tls: { ca, cert, key } });
const session = await client.session({ ttlSeconds: 15 });
const lock = await client.lock("job", session);
const watch = client.watch("counter");
await watch.created;
const events = watch[Symbol.asyncIterator]();
let isOver = false;
process.stdin.once("data", () => (isOver = true)).unref();
console.log("running");
let count = 0;
for (; !isOver; count += 1) {
  const held = compare.createRevision(lock.key, "=", lock.revision);
  const txn = client.kv
    .txn()
    .if(held)
    .andThen(op.put("counter", `${count}`));
  assert.ok((await txn.commit()).succeeded, "the lock is held");
  const { value } = await events.next();
  assert.deepEqual(
    value.events.map(({ kv }) => String(kv.value)),
    [`${count}`],
  );
  await setTimeout(50);
}
await session.close();
client.close();
console.log(`${count} writes`);
