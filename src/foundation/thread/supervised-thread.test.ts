import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { test, type TestContext } from "node:test";
import { setImmediate as yieldNow, setTimeout as sleep } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import type { FaultyMethods } from "./faulty.child.ts";
import { ThreadMonitor } from "./monitor.ts";
import { haveThreadsEnded, SupervisedThread, ThreadLost } from "./supervised-thread.ts";

/** Timers are mocked, so that no time passes while a thread starts. */
function setUp(t: TestContext, isMonitored = true) {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval"] });
  const events = new EventEmitter();
  const delays: unknown[] = [];
  const monitor = new ThreadMonitor({
    warn: (_, fields) => delays.push(fields?.["restart-in-ms"]),
  });
  const thread = new SupervisedThread<FaultyMethods>({
    feature: "test",
    entry: ["faulty.child", import.meta.url],
    workerData: () => events.emit("start"),
    heapMb: 64,
    monitor: isMonitored ? monitor : undefined,
  });
  t.after(() => thread.close());
  /** The reply, or the text of the failure. */
  const ask = async (order: string, outcome: "reply" | "failure"): Promise<string> => {
    const [result] = await Promise.allSettled([thread.call("obey", order)]);
    assert.equal(result.status, outcome === "reply" ? "fulfilled" : "rejected");
    if (result.status === "fulfilled") return result.value;
    assert.ok(result.reason instanceof ThreadLost);
    return result.reason.message;
  };
  const restart = async (delayMs: number): Promise<void> => {
    await thread.stop();
    t.mock.timers.tick(delayMs - 1);
    await new Promise((resolve) => setImmediate(resolve));
    assert.match(await ask("early", "failure"), /will be restarted/);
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
  const { monitor, ask } = setUp(t);
  const posts = t.mock.method(Worker.prototype, "postMessage");
  await ask("echo", "reply");
  for (let check = 0; check < 20; check += 1) {
    t.mock.timers.tick(5_000);
    await once(posts.mock.calls[0]?.this as Worker, "message");
  }
  assert.deepEqual([await ask("echo", "reply"), monitor.problems], ["echo", []]);
});

test("SupervisedThread: stopped → a call starts it again; closed → nothing does", async (t) => {
  const { thread, monitor, ask } = setUp(t);
  await ask("echo", "reply");
  const ended = haveThreadsEnded(1);
  t.mock.timers.tick(1);
  assert.equal(await ended, false);
  await thread.stop();
  assert.equal(await haveThreadsEnded(1), true);
  assert.deepEqual(monitor.problems, []);
  await ask("throw", "failure");
  await thread.close();
  t.mock.timers.tick(60_000);
  assert.deepEqual([thread.start(), monitor.problems], [false, []]);
});

test("SupervisedThread: fails without a monitor → every call fails, and it is not restarted", async (t) => {
  const { ask } = setUp(t, false);
  const failures = await Promise.all([ask("never answer", "failure"), ask("throw", "failure")]);
  t.mock.timers.tick(120_000);
  await yieldNow();
  failures.push(await ask("echo", "failure"));
  assert.deepEqual(new Set(failures), new Set(["the test thread failed: thrown"]));
});

test("SupervisedThread: a method throws → its call rejects with the error's data, and the thread goes on", async (t) => {
  const { thread, monitor, ask } = setUp(t);
  const wanted = { name: "Refused", message: "no", code: 7, key: Uint8Array.of(1) };
  await assert.rejects(thread.call("refuse", undefined), wanted);
  assert.deepEqual([await ask("echo", "reply"), monitor.problems], ["echo", []]);
});

test("SupervisedThread: a slow consumer → holds the method back, is no hang, and can cancel it", async (t) => {
  const { thread, monitor } = setUp(t);
  const chunks = thread.stream("count", undefined);
  for (let taken = 1; taken <= 10; taken += 1) {
    assert.deepEqual((await chunks.next()).value, Uint8Array.of(taken));
    const { produced } = await thread.call("counter", undefined);
    assert.ok(produced <= taken + 2, `${produced} chunks were produced, and ${taken} taken`);
    t.mock.timers.tick(25_000);
  }
  await chunks.return(undefined);
  await thread.call("counter", undefined);
  assert.equal((await thread.call("counter", undefined)).isCounting, false);
  assert.deepEqual(monitor.problems, []);
});

test("SupervisedThread: the input throws → the method gets the error, and the call rejects with it", async (t) => {
  const { thread } = setUp(t);
  const error = new Error("no more");
  async function* input(): AsyncGenerator<Uint8Array> {
    yield* [Uint8Array.of(1), Uint8Array.of(2), Uint8Array.of(3)];
    throw error;
  }
  const items: unknown[] = [];
  const echoed = thread.call("echo", undefined, {
    input: input(),
    onItem: (one) => items.push(one),
  });
  await assert.rejects(echoed, (found) => found === error);
  assert.deepEqual(items, [1, 2, 3, "no more"]);
});

test("SupervisedThread: the process is suspended for longer than a hang, during a call → no hang", async (t) => {
  // Its checks run ten times as fast, so 3 s would be a hang.
  const code = `import { SupervisedThread } from "${import.meta.resolve("./index.ts")}";
    const realInterval = setInterval;
    globalThis.setInterval = (check, ms) => realInterval(check, ms / 10);
    const entry = ["faulty.child", "${import.meta.url}"];
    const thread = new SupervisedThread({ feature: "test", entry });
    await thread.call("obey", "echo");
    const busy = thread.call("obey", "be busy");
    console.log("started");
    await busy;`;
  const child = spawn(process.execPath, ["-e", code], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.after(() => child.kill("SIGKILL"));
  const exited = once(child, "exit");
  await once(child.stdout, "data");
  child.kill("SIGSTOP");
  await sleep(4_000);
  child.kill("SIGCONT");
  assert.deepEqual(await exited, [0, null]);
});

test("SupervisedThread: long synchronous work that notes its progress → no hang", async (t) => {
  const { thread, monitor } = setUp(t);
  const posts = t.mock.method(Worker.prototype, "postMessage");
  const working = assert.rejects(thread.call("work", undefined), /was closed/);
  for (let step = 0; step < 4; step += 1) {
    await once(posts.mock.calls[0]?.this as Worker, "message");
    t.mock.timers.tick(25_000);
  }
  assert.deepEqual(monitor.problems, []);
  await thread.close();
  await working;
});
