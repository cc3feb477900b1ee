import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import {
  grantAnswer,
  headerAnswer,
  rangeAnswer,
  txnAnswer,
  type WatchEnd,
  World,
} from "../../../test/support/fixtures/client.ts";

/** Cancels the watch on the server's `count`th stream as compacted. */
async function overtake(world: World, count: number): Promise<void> {
  const stream = (): WatchEnd | undefined => world.server(0).watches[count - 1];
  await world.untilTrue(() => stream()?.creates.length === 1);
  stream()?.created(1);
  stream()?.send({ watchId: 1, canceled: true, compactRevision: 20 });
}

test("Lock: a waiter whose watch is compacted reads the queue again and acquires", async () => {
  // Regression: after a compaction and a server restart, the watch on an unchanged key could not
  // resume, and the waiter failed with "compacted".
  const world = new World(1);
  const server = world.server(0);
  server.behavior = () => grantAnswer(7n, 60);
  const session = await world.end(world.client.session());
  const answers = [txnAnswer(undefined, 5), txnAnswer(5, 10), txnAnswer(undefined, 10)];
  server.behavior = () => answers.shift() ?? "silence";
  const lock = world.client.lock("lock", session);
  await world.untilTrue(() => server.watches[0]?.creates.length === 2);
  server.watches[0]?.created(1);
  server.watches[0]?.send({ watchId: 1, canceled: true, compactRevision: 20 });
  assert.equal((await world.end(lock)).revision, 10);
  world.client.close();
});

test("Election.observe: reports the current leader after its watch is compacted", async () => {
  const world = new World(1);
  world.server(0).behavior = () => rangeAnswer("first");
  const leaders = world.client.election("e").observe();
  const next = async (): Promise<string | undefined> => {
    return (await world.end(leaders.next())).value?.value.toString();
  };
  assert.equal(await next(), "first");
  const second = next();
  await overtake(world, 1);
  world.server(0).behavior = () => headerAnswer();
  await overtake(world, 2);
  world.server(0).behavior = () => rangeAnswer("second");
  assert.equal(await second, "second");
  world.client.close();
});

test("Leadership.resign: fails, and is called again → the delete is sent again", async () => {
  const world = new World(1);
  const server = world.server(0);
  server.behavior = () => grantAnswer(7n, 60);
  const session = await world.end(world.client.session());
  server.behavior = () => txnAnswer(10, 10);
  const leadership = await world.end(world.client.election("e").campaign(session, "v"));
  server.behavior = () => errors.Corrupt;
  await assert.rejects(world.end(leadership.resign()), /corrupt/);
  const paths: string[] = [];
  server.behavior = (path) => {
    paths.push(path);
    return txnAnswer();
  };
  await world.end(leadership.resign());
  assert.ok(paths.includes("/etcdserverpb.KV/Txn"));
  world.client.close();
});

test("Election.campaign: its wait fails → its key is deleted", async () => {
  const world = new World(1);
  const server = world.server(0);
  server.behavior = () => grantAnswer(7n, 60);
  const session = await world.end(world.client.session());
  // The candidate joins the queue, fails to read it, and leaves it.
  const answers = [txnAnswer(undefined, 5), errors.Corrupt, txnAnswer()];
  server.behavior = () => answers.shift() ?? "silence";
  await assert.rejects(world.end(world.client.election("e").campaign(session, "v")), /corrupt/);
  assert.deepEqual(answers, []);
  world.client.close();
});
