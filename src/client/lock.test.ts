import assert from "node:assert/strict";
import { test } from "node:test";
import { isRefusal } from "./error.ts";
import { grantAnswer, txnAnswer, World } from "./fixture.test.ts";
import type { Lock } from "./lock.ts";
import type { Session } from "./session.ts";

/** A session at a server where the lock is held since `holder`. */
async function open(holder: number): Promise<{ world: World; session: Session }> {
  const world = new World(1);
  world.server(0).fate = (path) => {
    if (path.endsWith("LeaseGrant")) return grantAnswer(7n, 3_600);
    const isJoin = world.asked.filter((name) => name === "Txn").length === 1;
    return isJoin || holder === 10 ? txnAnswer(undefined, holder) : txnAnswer(holder, 10);
  };
  return { world, session: await world.end(world.client.session()) };
}

test("lock: two tasks share a session → one after the other holds it", async () => {
  // A session has one key for each lock: the second task found it there and held the lock as well,
  // and when it gave up its wait, the key of the first was gone.
  const { world, session } = await open(10);
  const first = await world.end(world.client.lock("lock", session));
  let second: Lock | undefined;
  void world.client.lock("lock", session).then((lock) => (second = lock));
  const control = new AbortController();
  const aborted = world.client.lock("lock", session, { signal: control.signal });
  await world.settle();
  control.abort();
  await assert.rejects(world.end(aborted), /context canceled/);
  const tried = world.client.lock("lock", session, { tryOnly: true });
  await assert.rejects(world.end(tried), /Locked by another/);
  await world.end(world.client.lock("other", session));
  assert.equal(second, undefined);
  assert.deepEqual(world.asked.filter((name) => name === "Txn").length, 2);
  await world.end(first.unlock());
  await world.untilTrue(() => second !== undefined);
  world.client.close();
});

test("lock: its session is closed while it waits → ends at once", async () => {
  // It ended when the holder left, which may be never.
  const { world, session } = await open(5);
  const waiting = world.client.lock("lock", session);
  waiting.catch(() => undefined);
  await world.untilTrue(() => world.server(0).watches.length === 1);
  await world.end(session.close());
  await assert.rejects(world.end(waiting), (error) => isRefusal(error, "SessionExpired"));
  world.client.close();
});
