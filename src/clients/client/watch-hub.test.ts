import assert from "node:assert/strict";
import { test } from "node:test";
import { errors, statusText } from "#errors";
import { ClientError } from "./error.ts";
import {
  HEADER,
  headerAnswer,
  type WatchEnd,
  World,
} from "../../../test/support/fixtures/client.ts";
import { CompactedError, type Watch, type WatchBatch } from "./watch.ts";

/** Reads a watch in the background. `end` resolves with its error, if any. */
function read(watch: Watch): { batches: WatchBatch[]; end: Promise<unknown> } {
  const batches: WatchBatch[] = [];
  const end = (async () => {
    for await (const batch of watch) batches.push(batch);
  })().catch((error: unknown) => error);
  return { batches, end };
}

function revisions(batches: readonly WatchBatch[]): number[] {
  return batches.flatMap(({ events }) => events.map(({ kv }) => kv.modRevision));
}

/** Waits for `streams` watch streams in all, and `creates` create requests on the open stream. */
async function streamOf(world: World, streams: number, creates = 1): Promise<WatchEnd> {
  const all = (): WatchEnd[] => world.servers.flatMap(({ watches }) => watches);
  await world.untilTrue(() => all().length === streams);
  const stream = world.servers
    .flatMap(({ watches }) => watches)
    .find(({ call }) => !call.isOver && call.deadlineMs > 0) as WatchEnd;
  await world.untilTrue(() => stream.creates.length >= creates);
  return stream;
}

test("ClientWatchHub: resumes at the next revision on another endpoint, without duplicates", async () => {
  const world = new World(2);
  const { batches } = read(world.client.watch("k"));
  const first = await streamOf(world, 1);
  assert.equal(first.creates[0]?.startRevision, 0);
  first.created(1, 20);
  first.events(1, [21, 22]);
  await world.untilTrue(() => batches.length === 1);
  const used = world.servers.find(({ watches }) => watches.length > 0);
  used?.kill();
  const second = await streamOf(world, 2);
  assert.equal(second.creates[0]?.startRevision, 23);
  const { watchId } = second.creates[0] ?? { watchId: 0 };
  second.created(watchId, 30);
  second.events(watchId, [21, 22, 23, 24]);
  await world.untilTrue(() => batches.length === 2);
  assert.deepEqual(revisions(batches), [21, 22, 23, 24]);
  world.client.close();
});

test("ClientWatchHub: a watch with no events yet resumes after its creation revision", async () => {
  const world = new World(1);
  const watch = world.client.watch("k");
  read(watch);
  const first = await streamOf(world, 1);
  first.created(1, 20);
  assert.equal((await world.end(watch.created)).revision, 20);
  world.server(0).kill();
  world.server(0).isDown = false;
  const second = await streamOf(world, 2);
  assert.equal(second.creates[0]?.startRevision, 21);
  world.client.close();
});

test("ClientWatchHub: a progress notification advances nextRevision, and is delivered only on request", async () => {
  const world = new World(1);
  const quiet = world.client.watch("k");
  const told = world.client.watch("k", { progressNotify: true });
  const [one, two] = [read(quiet), read(told)];
  const stream = await streamOf(world, 1, 2);
  assert.deepEqual(
    stream.creates.map(({ progressNotify }) => progressNotify),
    [true, true],
  );
  stream.created(1, 20);
  stream.created(2, 20);
  await world.settle();
  world.client.requestProgress();
  await world.untilTrue(() => stream.progressRequests === 1);
  stream.send({ watchId: -1, header: { clusterId: 1n, memberId: 1n, revision: 90, raftTerm: 1 } });
  await world.untilTrue(() => two.batches.length === 1);
  assert.deepEqual([two.batches[0]?.kind, two.batches[0]?.header.revision], ["progress", 90]);
  assert.deepEqual([one.batches.length, quiet.nextRevision, told.nextRevision], [0, 21, 21]);
  stream.send({ watchId: 1, header: { clusterId: 1n, memberId: 1n, revision: 95, raftTerm: 1 } });
  await world.settle();
  assert.deepEqual([quiet.nextRevision, told.nextRevision], [96, 21]);
  world.client.close();
});

test("ClientWatchHub: progress below a watch's start revision → it still resumes from its start", async () => {
  const world = new World(1);
  const { batches } = read(world.client.watch("k", { startRevision: 50, progressNotify: true }));
  const first = await streamOf(world, 1);
  first.created(1, 20);
  for (const watchId of [1, -1]) first.send({ watchId, header: { ...HEADER, revision: 30 } });
  await world.untilTrue(() => batches.length === 2);
  world.server(0).kill();
  world.server(0).isDown = false;
  const second = await streamOf(world, 2);
  assert.equal(second.creates[0]?.startRevision, 50);
  world.client.close();
});

test("ClientWatchHub: no event is lost if a progress response overtakes pending events", async () => {
  // Regression: etcd 3.4.23 responds to a progress request at once. The watch advanced to that
  // revision, dropped the pending events as duplicates, and would have resumed after them.
  const world = new World(1);
  const { batches } = read(world.client.watch("k", { startRevision: 5 }));
  const first = await streamOf(world, 1);
  first.created(1, 30);
  await world.settle();
  world.client.requestProgress();
  await world.untilTrue(() => first.progressRequests === 1);
  first.send({ watchId: -1, header: { ...HEADER, revision: 30 } });
  first.events(1, [5, 6]);
  await world.untilTrue(() => batches.length === 1);
  first.send({ watchId: -1, header: { ...HEADER, revision: 30 } });
  await world.settle();
  world.server(0).kill();
  world.server(0).isDown = false;
  const second = await streamOf(world, 2);
  assert.equal(second.creates[0]?.startRevision, 7);
  second.created(2, 30);
  // Events must be delivered even if a progress notification of a later revision came first.
  second.send({ watchId: 2, header: { ...HEADER, revision: 30 } });
  second.events(2, [6, 7, 31]);
  await world.untilTrue(() => batches.length === 2);
  assert.deepEqual(revisions(batches), [5, 6, 7, 31]);
  world.client.close();
});

test("ClientWatchHub: joins fragments, and requests a partial response again on reconnect", async () => {
  const world = new World(1);
  const { batches } = read(world.client.watch("k", { startRevision: 5 }));
  const first = await streamOf(world, 1);
  first.created(1);
  first.events(1, [5, 6], { fragment: true });
  first.events(1, [6], { fragment: true });
  first.events(1, [6, 7], { fragment: false });
  await world.untilTrue(() => batches.length === 1);
  assert.deepEqual(revisions(batches), [5, 6, 6, 6, 7]);
  first.events(1, [8, 9], { fragment: true });
  await world.settle();
  world.server(0).kill();
  world.server(0).isDown = false;
  const second = await streamOf(world, 2);
  assert.equal(second.creates[0]?.startRevision, 8);
  second.created(2);
  second.events(2, [8, 9]);
  await world.untilTrue(() => batches.length === 2);
  assert.deepEqual(revisions(batches), [5, 6, 6, 6, 7, 8, 9]);
  world.client.close();
});

test("ClientWatchHub: delivers complete revisions early when too many fragments are buffered", async () => {
  const world = new World(1);
  const { batches } = read(world.client.watch("k", { startRevision: 1 }));
  const stream = await streamOf(world, 1);
  stream.created(1);
  for (let revision = 1; revision <= 200; revision += 1) {
    stream.events(1, [revision], { fragment: true });
    await world.settle();
  }
  const seen = revisions(batches);
  assert.ok(seen.length > 100 && seen.length < 200, `${seen.length}`);
  assert.deepEqual(
    seen,
    Array.from({ length: seen.length }, (_, index) => index + 1),
  );
  world.client.close();
});

test("ClientWatchHub: a slow reader's watch is paused and later resumes without a gap", async () => {
  const world = new World(1);
  const slow = world.client.watch("k", { startRevision: 1 });
  const quick = read(world.client.watch("k", { startRevision: 1 }));
  const stream = await streamOf(world, 1, 2);
  stream.created(1);
  stream.created(2);
  for (let revision = 1; revision <= 300; revision += 1) {
    if (stream.cancels.length === 0) stream.events(1, [revision]);
    stream.events(2, [revision]);
    await world.settle();
  }
  assert.deepEqual(stream.cancels, [1]);
  assert.equal(quick.batches.length, 300);
  const taken: number[] = [];
  while (taken.length < 256) {
    const { value } = await slow.next();
    if (value !== undefined) taken.push(...revisions([value]));
  }
  await world.untilTrue(() => stream.creates.length === 3);
  const { watchId, startRevision } = stream.creates[2] ?? { watchId: 0, startRevision: 0 };
  assert.equal(startRevision, 257);
  stream.created(watchId, 300);
  stream.events(watchId, [257]);
  const { value } = await world.end(slow.next());
  assert.equal(value?.events[0]?.kv.modRevision, 257);
  assert.deepEqual(
    taken,
    Array.from({ length: 256 }, (_, index) => index + 1),
  );
  world.client.close();
});

test("ClientWatchHub: CompactedError gives the compact revision (WA-06)", async () => {
  const world = new World(1);
  const { end } = read(world.client.watch("k", { startRevision: 3 }));
  const stream = await streamOf(world, 1);
  stream.created(1);
  stream.send({ watchId: 1, canceled: true, compactRevision: 9 });
  const error = await world.end(end);
  assert.ok(error instanceof CompactedError);
  assert.equal(error.compactRevision, 9);
  assert.equal(error.message, errors.Compacted.message);
  world.client.close();
});

test("ClientWatchHub: a cancel reason becomes the watch's error (WA-03, WA-07)", async () => {
  const world = new World(1);
  const [one, two, three] = ["a", "b", "c"].map((key) => read(world.client.watch(key)));
  const stream = await streamOf(world, 1, 3);
  const refuse = (cancelReason: string): void => {
    stream.send({ watchId: -1, created: true, canceled: true, cancelReason });
  };
  refuse("mvcc: watcher range is empty");
  refuse("rpc error: code = PermissionDenied desc = etcdserver: permission denied");
  stream.created(3);
  const ends = await world.end(Promise.all([one?.end, two?.end]));
  assert.deepEqual(
    ends.map((error) => error instanceof ClientError && [error.code, error.message]),
    [
      [2, "mvcc: watcher range is empty"],
      [7, "etcdserver: permission denied"],
    ],
  );
  stream.events(3, [11]);
  await world.untilTrue(() => three?.batches.length === 1);
  world.client.close();
});

test("ClientWatchHub: a watch fails if its token is still rejected after two new logins", async () => {
  // Regression: each rejection reset the login count, so it logged in forever.
  const world = new World(1, { user: { name: "root", password: "secret" } });
  const server = world.server(0);
  server.behavior = () => Buffer.concat([Buffer.from([0x12, 2]), Buffer.from("t1")]);
  const { end } = read(world.client.watch("k"));
  const { message } = errors.InvalidAuthToken;
  const cancelReason = `rpc error: code = Unauthenticated desc = ${message}`;
  for (let count = 1; count <= 3; count += 1) {
    const stream = await streamOf(world, count);
    stream.send({ watchId: -1, created: true, canceled: true, cancelReason });
  }
  assert.match(String(await world.end(end)), /invalid auth token/);
  assert.deepEqual(server.asked, ["Authenticate", "Authenticate", "Authenticate"]);
  world.client.close();
});

for (const outcome of ["succeeds", "times out"]) {
  test(`ClientWatchHub: many watches are refused for one token, and the login ${outcome} → all resume`, async () => {
    const world = new World(1, { user: { name: "root", password: "secret" }, timeoutMs: 1_000 });
    const server = world.server(0);
    const token = Buffer.concat([Buffer.from([0x12, 2]), Buffer.from("t1")]);
    server.behavior = () => token;
    const keys = ["a", "b", "c", "d"];
    for (const key of keys) read(world.client.watch(key));
    const stream = await streamOf(world, 1, keys.length);
    let silences = outcome === "times out" ? 1 : 0;
    server.behavior = () => ((silences -= 1) >= 0 ? "silence" : token);
    const cancelReason = `rpc error: code = Unauthenticated desc = ${errors.InvalidAuthToken.message}`;
    for (const _ of keys) stream.send({ watchId: -1, created: true, canceled: true, cancelReason });
    const next = await streamOf(world, 2, keys.length);
    assert.deepEqual(
      next.creates.map(({ key }) => key),
      keys,
    );
    world.client.close();
  });
}

test("ClientWatchHub: recreates a watch that the server cancels without a reason", async () => {
  const world = new World(1);
  const { batches } = read(world.client.watch("k"));
  const stream = await streamOf(world, 1);
  stream.created(1, 20);
  stream.send({ watchId: 1, canceled: true });
  await world.untilTrue(() => stream.creates.length === 2);
  assert.equal(stream.creates[1]?.startRevision, 21);
  stream.created(2, 20);
  stream.events(2, [21]);
  await world.untilTrue(() => batches.length === 1);
  world.client.close();
});

test("ClientWatchHub: a permanent stream error fails all watches on the stream", async () => {
  const world = new World(1);
  const { end } = read(world.client.watch("k"));
  const stream = await streamOf(world, 1);
  stream.call.fail(errors.PermissionDenied.code, errors.PermissionDenied.message);
  assert.match(String(await world.end(end)), /permission denied/);
  world.client.close();
});

test("ClientWatchHub: leaving the loop cancels a watch, and the last one closes the stream", async () => {
  const world = new World(1);
  const one = world.client.watch("k");
  const two = world.client.watch("k");
  const stream = await streamOf(world, 1, 2);
  stream.created(1);
  stream.created(2);
  stream.events(1, [11]);
  await world.end(
    (async () => {
      for await (const { events } of one) if (events.length > 0) break;
    })(),
  );
  await world.settle();
  assert.deepEqual(stream.cancels, [1]);
  const pending = two.next();
  two.cancel();
  assert.deepEqual(await pending, { value: undefined, done: true });
  await world.settle();
  assert.equal(stream.call.isOver, true);
  world.client.close();
});

test("ClientWatchHub: a watch cancelled during creation is then cancelled on the server", async () => {
  const world = new World(1);
  const early = world.client.watch("k");
  const { batches } = read(world.client.watch("k"));
  const stream = await streamOf(world, 1, 2);
  early.cancel();
  stream.created(1);
  stream.events(1, [11]);
  stream.created(2);
  stream.events(2, [11]);
  await world.untilTrue(() => batches.length === 1);
  await world.settle();
  assert.deepEqual(stream.cancels, [1]);
  world.client.close();
});

test("ClientWatchHub: a paused watch resumes on a new stream only after its queue is read", async () => {
  const world = new World(1);
  const slow = world.client.watch("k", { startRevision: 1 });
  read(world.client.watch("other"));
  const first = await streamOf(world, 1, 2);
  first.created(1);
  first.created(2);
  for (let revision = 1; revision <= 256; revision += 1) {
    first.events(1, [revision]);
    await world.settle();
  }
  assert.deepEqual(first.cancels, [1]);
  world.server(0).kill();
  world.server(0).isDown = false;
  const second = await streamOf(world, 2);
  await world.settle();
  assert.equal(second.creates.length, 1);
  for (let taken = 0; taken < 256; taken += 1) await slow.next();
  await world.untilTrue(() => second.creates.length === 2);
  assert.equal(second.creates[1]?.startRevision, 257);
  world.client.close();
});

test("ClientWatchHub: aborting the signal or closing the client rejects the reader", async () => {
  const world = new World(1);
  const control = new AbortController();
  const aborted = read(world.client.watch("k", { signal: control.signal }));
  const closed = read(world.client.watch("k"));
  const early = read(world.client.watch("k", { signal: AbortSignal.abort() }));
  await streamOf(world, 1, 2);
  control.abort();
  assert.match(String(await world.end(aborted.end)), /context canceled/);
  assert.match(String(await world.end(early.end)), /context canceled/);
  world.client.close();
  assert.match(String(await world.end(closed.end)), /closing/);
  assert.match(String(await world.end(read(world.client.watch("k")).end)), /closing/);
});

test("ClientWatchHub: requires a leader by default (FR-21)", async () => {
  const world = new World(1);
  read(world.client.watch("k"));
  read(world.client.watch("k", { requireLeader: false }));
  await world.untilTrue(() => world.server(0).watches.length === 2);
  assert.deepEqual(new Set(world.server(0).metadata), new Set(["true", undefined]));
  world.client.close();
});

test("ClientWatchHub: reopens the stream after a malformed event", async () => {
  const world = new World(1);
  const { batches } = read(world.client.watch("k", { startRevision: 1 }));
  const first = await streamOf(world, 1);
  first.created(1);
  const broken = { type: "put" as const, kv: Buffer.from([0xff, 0xff]), prevKv: undefined };
  first.send({ watchId: 1, events: [broken] });
  await world.untilTrue(() => world.server(0).watches.length === 2);
  const second = world.server(0).watches[1];
  await world.untilTrue(() => second?.creates.length === 1);
  second?.created(2);
  second?.events(2, [1]);
  await world.untilTrue(() => batches.length === 1);
  world.client.close();
});

const TOKEN = Buffer.concat([Buffer.from([0x12, 2]), Buffer.from("t1")]);
const USER = { user: { name: "app", password: "secret" } };

test("ClientWatchHub: a working watch's new tokens are refused many times → it resumes", async () => {
  const world = new World(1, USER);
  world.server(0).behavior = () => TOKEN;
  const { batches } = read(world.client.watch("k"));
  const first = await streamOf(world, 1);
  first.created(1, 20);
  first.call.fail(errors.Stopped.code, errors.Stopped.message);
  for (let count = 2; count < 10; count += 1) {
    const cancelReason = statusText(count % 2 ? errors.AuthOldRevision : errors.InvalidAuthToken);
    (await streamOf(world, count)).send({
      watchId: -1,
      created: true,
      canceled: true,
      cancelReason,
    });
  }
  const last = await streamOf(world, 10);
  last.created(10, 20);
  last.events(10, [21]);
  await world.untilTrue(() => batches.length === 1);
  world.client.close();
});

test("ClientWatchHub: permission is denied → believed only after a new login", async () => {
  const world = new World(1, USER);
  const server = world.server(0);
  server.behavior = () => errors.AuthNotEnabled;
  const { end } = read(world.client.watch("k"));
  const cancelReason = statusText(errors.PermissionDenied);
  const first = await streamOf(world, 1);
  first.created(1, 20);
  server.behavior = () => TOKEN;
  first.send({ watchId: 1, canceled: true, cancelReason });
  const second = await streamOf(world, 2);
  assert.deepEqual([second.call.metadata("token"), second.creates[0]?.startRevision], ["t1", 21]);
  second.send({ watchId: -1, created: true, canceled: true, cancelReason });
  assert.match(String(await world.end(end)), /permission denied/);
  world.client.close();
});

test("ClientWatchHub: a member's limit refuses a resumption → it is tried again on that stream", async () => {
  const world = new World(1);
  const { batches } = read(world.client.watch("k"));
  const first = await streamOf(world, 1);
  first.created(1, 20);
  first.call.fail(errors.Stopped.code, errors.Stopped.message);
  const second = await streamOf(world, 2);
  const cancelReason = statusText({ code: 8, message: "holdfast: this client has too many open" });
  second.send({ watchId: -1, created: true, canceled: true, cancelReason });
  await streamOf(world, 2, 2);
  second.created(3, 20);
  second.events(3, [21]);
  await world.untilTrue(() => batches.length === 1);
  world.client.close();
});

test("ClientWatchHub: permission is denied on a stream with an old token → it logs in once more", async () => {
  const world = new World(1, USER);
  let logins = 0;
  const refusals = [errors.InvalidAuthToken];
  world.server(0).behavior = (path) => {
    if (!path.endsWith("Authenticate")) return refusals.shift() ?? headerAnswer();
    logins += 1;
    return TOKEN;
  };
  read(world.client.watch("k"));
  const first = await streamOf(world, 1);
  await world.end(world.client.kv.put("a", "b"));
  assert.equal(logins, 2);
  const cancelReason = statusText(errors.PermissionDenied);
  first.send({ watchId: -1, created: true, canceled: true, cancelReason });
  await streamOf(world, 2);
  assert.equal(logins, 3);
  world.client.close();
});
