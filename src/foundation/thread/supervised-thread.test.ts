import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { test, type TestContext } from "node:test";
import { Worker } from "node:worker_threads";
import { ThreadMonitor } from "./monitor.ts";
import { haveThreadsEnded, SupervisedThread } from "./supervised-thread.ts";

/** Timers are mocked, so that no time passes while a thread starts. */
function setUp(t: TestContext) {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval"] });
  const events = new EventEmitter();
  const delays: unknown[] = [];
  const monitor = new ThreadMonitor({
    warn: (_, fields) => delays.push(fields?.["restart-in-ms"]),
  });
  const thread = new SupervisedThread<string, string>({
    feature: "test",
    url: new URL("./faulty.child.ts", import.meta.url),
    workerData: () => events.emit("start"),
    heapMb: 64,
    monitor,
    onMessage: (reply) => events.emit("reply", reply),
    onFailure: ({ message }) => events.emit("failure", message),
  });
  t.after(() => thread.close());
  const ask = async (order: string, event: string): Promise<string> => {
    assert.ok(thread.post(order));
    thread.keepAlive(true);
    return ((await once(events, event)) as [string])[0];
  };
  const restart = async (delayMs: number): Promise<void> => {
    await thread.stop();
    t.mock.timers.tick(delayMs - 1);
    await new Promise((resolve) => setImmediate(resolve));
    assert.equal(thread.post("early"), false);
    t.mock.timers.tick(1);
    await once(events, "start");
  };
  return { thread, monitor, delays, ask, restart };
}

test("SupervisedThread: throws, rejects or exits → restarted ever later, and reported until stable", async (t) => {
  const { monitor, delays, ask, restart } = setUp(t);
  assert.match(await ask("throw", "failure"), /test thread failed.*: thrown/);
  await restart(1_000);
  assert.match(await ask("reject", "failure"), /rejected/);
  await restart(2_000);
  assert.match(await ask("exit", "failure"), /code 3/);
  await restart(4_000);
  for (let second = 0; second < 60; second += 5) {
    assert.deepEqual(monitor.problems, [
      { feature: "test", cause: "it exited with code 3", failures: 3 },
    ]);
    assert.equal(await ask("echo", "reply"), "echo");
    t.mock.timers.tick(5_000);
  }
  assert.deepEqual(monitor.problems, []);
  await ask("throw", "failure");
  assert.deepEqual(delays, [1_000, 2_000, 4_000, 1_000]);
});

test("SupervisedThread: hangs → ended and restarted", async (t) => {
  const { ask, restart } = setUp(t);
  await ask("echo", "reply");
  const failure = ask("hang", "failure");
  t.mock.timers.tick(35_000);
  assert.match(await failure, /did not respond for 30 s/);
  await restart(1_000);
  assert.equal(await ask("echo", "reply"), "echo");
});

test("SupervisedThread: an idle thread → answers pings, and is not reported as hung", async (t) => {
  const { thread, monitor, ask } = setUp(t);
  const posts = t.mock.method(Worker.prototype, "postMessage");
  await ask("echo", "reply");
  for (let check = 0; check < 20; check += 1) {
    t.mock.timers.tick(5_000);
    await once(posts.mock.calls[0]?.this as Worker, "message");
  }
  assert.deepEqual([thread.failure, monitor.problems], [undefined, []]);
});

test("SupervisedThread: stopped → a message starts it again; closed → nothing does", async (t) => {
  const { thread, monitor, ask } = setUp(t);
  await ask("echo", "reply");
  const ended = haveThreadsEnded(1);
  t.mock.timers.tick(1);
  assert.equal(await ended, false);
  await thread.stop("exit");
  assert.equal(await haveThreadsEnded(1), true);
  assert.deepEqual(monitor.problems, []);
  await ask("throw", "failure");
  await thread.close();
  t.mock.timers.tick(60_000);
  assert.deepEqual([thread.post("echo"), monitor.problems], [false, []]);
});
