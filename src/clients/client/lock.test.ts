import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { isRefusal } from "./error.ts";
import { grantAnswer, txnAnswer, World } from "../../../test/support/fixtures/client.ts";
import type { Lock } from "./lock.ts";
import type { Session } from "./session.ts";

/** Opens a session on a server where the lock holder's key has create revision `holder`. */
async function open(holder: number): Promise<{ world: World; session: Session }> {
  const world = new World(1);
  world.server(0).behavior = (path) => {
    if (path.endsWith("LeaseGrant")) return grantAnswer(7n, 3_600);
    const isJoin = world.asked.filter((name) => name === "Txn").length === 1;
    return isJoin || holder === 10 ? txnAnswer(undefined, holder) : txnAnswer(holder, 10);
  };
  return { world, session: await world.end(world.client.session()) };
}

test("Lock: two tasks that share a session hold the lock one at a time", async () => {
  // Regression: a session has one key per lock, so the second task found it and also held the lock,
  // and cancelling its wait deleted the first task's key.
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

test("Lock: a wait ends at once when its session is closed", async () => {
  // Regression: the wait ended only when the holder released the lock.
  const { world, session } = await open(5);
  const waiting = world.client.lock("lock", session);
  waiting.catch(() => undefined);
  await world.untilTrue(() => world.server(0).watches.length === 1);
  await world.end(session.close());
  await assert.rejects(world.end(waiting), (error) => isRefusal(error, "SessionExpired"));
  world.client.close();
});

test("Lock: after unlock, a listener on `lost` is freed while the session lives", async () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const { world, session } = await open(10);
  const listenAndUnlock = async (): Promise<WeakRef<object>> => {
    const lock = await world.end(world.client.lock("lock", session));
    const listener = (): void => undefined;
    lock.lost.addEventListener("abort", listener);
    await world.end(lock.unlock());
    return new WeakRef(listener);
  };
  const listener = await listenAndUnlock();
  for (let round = 0; round < 3; round += 1) {
    await world.settle();
    collect();
  }
  assert.equal(listener.deref(), undefined);
  assert.equal(session.lost.aborted, false);
  world.client.close();
});
