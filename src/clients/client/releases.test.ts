import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import {
  type Behavior,
  grantAnswer,
  headerAnswer,
  txnAnswer,
  World,
} from "../../../test/support/fixtures/client.ts";

async function open() {
  const world = new World(1);
  const server = world.server(0);
  const state: { fault?: Behavior | undefined } = {};
  server.behavior = (path) => {
    if (path.endsWith("LeaseGrant")) return grantAnswer(7n, 3_600);
    if (path.endsWith("Range")) return "silence";
    return state.fault ?? (path.endsWith("Txn") ? txnAnswer(undefined, 10) : headerAnswer());
  };
  const count = (name: string) => world.asked.filter((one) => one === name).length;
  const idle = () => world.end(new Promise<void>((done) => world.time.after(30_000, done)));
  return { world, state, count, idle, session: await world.end(world.client.session()) };
}

test("unlock: times out → is sent again after the outage, and the session's next lock follows", async () => {
  const { world, state, session } = await open();
  const lock = await world.end(world.client.lock("lock", session));
  state.fault = "silence";
  await assert.rejects(world.end(lock.unlock()), { id: "DeadlineExceeded", isUnprocessed: false });
  state.fault = undefined;
  await world.end(world.client.lock("lock", session));
  world.client.close();
});

test("campaign: a resignation is unfinished → does not adopt the key that it will delete", async () => {
  const { world, state, count, session } = await open();
  const election = world.client.election("lock");
  const leadership = await world.end(election.campaign(session, "a"));
  state.fault = "silence";
  await assert.rejects(world.end(leadership.resign()), { id: "DeadlineExceeded" });
  state.fault = undefined;
  const before = count("Txn");
  await world.end(election.campaign(session, "b"));
  assert.equal(count("Txn"), before + 2);
  world.client.close();
});

test("session.close: times out → is repeated until it succeeds, and a second call is no error", async () => {
  const { world, state, count, idle, session } = await open();
  state.fault = "silence";
  await assert.rejects(world.end(session.close()), { id: "DeadlineExceeded" });
  state.fault = undefined;
  await idle();
  assert.equal(count("LeaseRevoke"), 2);
  state.fault = errors.LeaseNotFound;
  await world.end(session.close());
  world.client.close();
});

test("lease.revoke: is refused, or the ID is granted again → is not repeated", async () => {
  const { world, state, count, idle } = await open();
  const { lease } = world.client;
  state.fault = errors.PermissionDenied;
  await assert.rejects(world.end(lease.revoke(8n)), { id: "PermissionDenied" });
  state.fault = "silence";
  await assert.rejects(world.end(lease.revoke(9n)), { id: "DeadlineExceeded" });
  await world.end(lease.grant(60, { id: 9n }));
  await idle();
  assert.equal(count("LeaseRevoke"), 2);
  world.client.close();
});

test("lease.revoke: the ID is granted again while the call is in flight → is not repeated", async () => {
  const { world, state, count, idle } = await open();
  const { lease } = world.client;
  state.fault = "silence";
  const failed = assert.rejects(lease.revoke(9n), { id: "DeadlineExceeded" });
  await world.end(lease.grant(60, { id: 9n }));
  await world.end(failed);
  state.fault = undefined;
  await idle();
  assert.equal(count("LeaseRevoke"), 1);
  world.client.close();
});

test("lease.revoke: the program repeats it with success, or renews the lease → the client stops", async () => {
  const { world, state, count, idle } = await open();
  const { lease } = world.client;
  for (const [act, revocations] of [
    [() => lease.revoke(9n), 2],
    [() => assert.rejects(lease.keepAliveOnce(9n, { timeoutMs: 100 })), 1],
  ] as const) {
    const before = count("LeaseRevoke");
    state.fault = "silence";
    const failed = assert.rejects(lease.revoke(9n), { id: "DeadlineExceeded" });
    await world.end(
      failed.then(async () => {
        state.fault = undefined;
        await act();
      }),
    );
    await idle();
    assert.equal(count("LeaseRevoke") - before, revocations);
  }
  world.client.close();
});

test("campaign: a resignation is in flight, and then times out → nothing deletes the new key", async () => {
  const { world, state, count, idle, session } = await open();
  const election = world.client.election("lock");
  const leadership = await world.end(election.campaign(session, "a"));
  state.fault = "silence";
  const failed = assert.rejects(leadership.resign(), { id: "DeadlineExceeded" });
  await world.end(new Promise<void>((done) => world.time.after(500, done)));
  state.fault = undefined;
  await world.end(election.campaign(session, "b"));
  const whenElected = count("Txn");
  await world.end(failed);
  await idle();
  assert.equal(count("Txn"), whenElected);
  world.client.close();
});
