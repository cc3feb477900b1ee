import assert from "node:assert/strict";
import { test } from "node:test";
import {
  HEADER,
  headerAnswer,
  type WatchEnd,
  World,
} from "../../../test/support/fixtures/client.ts";
import { ClusterResetError, ResetDetector } from "./cluster-reset.ts";

/** A watch that has seen revision 20, and the stream on which it resumes after a disconnect. */
async function resumedWatch(world: World) {
  const server = world.server(0);
  const watch = world.client.watch("k");
  await world.untilTrue(() => server.watches[0]?.creates.length === 1);
  server.watches[0]?.created(1, 20);
  await world.end(watch.created);
  server.kill();
  server.isDown = false;
  await world.untilTrue(() => server.watches[1]?.creates.length === 1);
  return { watch, server, stream: server.watches[1] as WatchEnd };
}

test("Watch: resuming on a member that merely lags does not end the watch", async () => {
  const world = new World(1);
  const { watch, server, stream } = await resumedWatch(world);
  server.behavior = () => headerAnswer(25);
  stream.created(2, 15);
  await world.untilTrue(() => stream.creates.length === 2);
  assert.equal(stream.creates[1]?.startRevision, 21);
  stream.created(3, 25);
  stream.events(3, [21]);
  assert.equal((await world.end(watch.next())).value?.events[0]?.kv.modRevision, 21);
  world.client.close();
});

test("Watch: if a member reports a lower revision, events wait until a wipe or restore is ruled out", async () => {
  const world = new World(1);
  const { watch, server, stream } = await resumedWatch(world);
  server.behavior = () => headerAnswer(16);
  stream.created(2, 15);
  stream.events(2, [21]);
  await assert.rejects(world.end(watch.next()), {
    reason: "revision",
    message: "the cluster was wiped or restored: its revision went back from 20 to 16",
  });
  world.client.close();
});

test("ResetDetector: a changed cluster ID or incarnation ID means a wipe or restore; a missing ID does not", () => {
  const resetDetector = new ResetDetector();
  assert.equal(resetDetector.checkIdentity(HEADER, undefined), undefined);
  assert.equal(resetDetector.checkIdentity(HEADER, "aa"), undefined);
  assert.equal(resetDetector.checkIdentity(HEADER, undefined), undefined);
  assert.ok(resetDetector.checkIdentity(HEADER, "bb") instanceof ClusterResetError);
  assert.equal(
    resetDetector.checkIdentity({ ...HEADER, clusterId: 8n }, "aa")?.reason,
    "cluster-id",
  );
});
