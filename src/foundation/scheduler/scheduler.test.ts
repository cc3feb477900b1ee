import assert from "node:assert/strict";
import { test } from "node:test";
import { type Requester, requesterOf, Scheduler } from "./index.ts";
import { WAITING_BYTES_MAX } from "./scheduler.ts";

/** An event loop in simulated time, which only jobs advance. */
function setUp() {
  const loop = { nowMs: 0, soon: [] as (() => void)[] };
  const timers = { soon: (run: () => void) => void loop.soon.push(run) };
  const scheduler = new Scheduler({ monotonicMs: () => loop.nowMs, wallMs: () => 0 }, timers);
  const log: string[] = [];
  const work = (name: string, ms: number): void => {
    loop.nowMs += ms;
    log.push(name);
  };
  const submit = (client: Requester, name: string, ms: number, bytes = 100): void =>
    scheduler.submit(client, bytes, {
      run: () => work(name, ms),
      refuse: () => void log.push(`${name} refused`),
    });
  /** Starts endless work in slices of 1 ms. */
  const list = (client: Requester): void =>
    scheduler.later(client, () => {
      work(client.identity, 1);
      list(client);
    });
  /** Runs one iteration, and returns what has run since the last. */
  const iterate = (): string[] => {
    for (const run of loop.soon.splice(0)) run();
    return log.splice(0);
  };
  return { loop, scheduler, log, submit, list, iterate };
}

function clientOf(user: string, port = 1) {
  const client = {
    ...requesterOf({ address: `${user}:${port}`, isTls: false }, user),
    waitedMs: 0,
    meter: { waited: (ms: number): void => void (client.waitedMs += ms) },
  };
  return client;
}

test("Scheduler: without a backlog a request runs at once, and no turn is scheduled", () => {
  const { loop, log, submit } = setUp();
  const client = clientOf("a");
  submit(client, "1", 0.01);
  submit(client, "2", 0.01);
  assert.deepEqual([log, loop.soon, client.waitedMs], [["1", "2"], [], 0]);
});

test("Scheduler: requests beyond the budget wait, and a modest client's goes first", () => {
  const { log, submit, iterate } = setUp();
  const [flood, modest] = [clientOf("flood"), clientOf("modest")];
  for (let count = 1; count <= 20; count += 1) submit(flood, `${count}`, 1);
  assert.deepEqual(log.splice(0), ["1", "2", "3", "4"]);
  assert.deepEqual(iterate(), ["5", "6", "7", "8"]);
  submit(modest, "modest", 0.05);
  assert.deepEqual(iterate(), ["modest", "9", "10", "11", "12"]);
  assert.equal(modest.waitedMs, 0);
  assert.ok(flood.waitedMs > 0);
});

test("Scheduler: turns are short only while a light client is seen beside heavy ones", () => {
  const { loop, scheduler, submit, list, iterate } = setUp();
  const runFor = (ms: number): void => {
    for (const endMs = loop.nowMs + ms; loop.nowMs < endMs;) iterate();
  };
  for (let count = 0; count < 40; count += 1) list(clientOf("lister", count % 4));
  runFor(1_000);
  assert.equal(iterate().length, 4);
  submit(clientOf("modest"), "modest", 0.05);
  runFor(300);
  assert.equal(scheduler.isContended, true);
  submit(clientOf("modest"), "modest", 0.05);
  assert.deepEqual(iterate(), ["modest", "lister"]);
  loop.nowMs += 6;
  assert.equal(iterate().length, 3, "the queue keeps a share beside other work");
  runFor(3_000);
  assert.equal(iterate().length, 4);
});

test("Scheduler: 40 lists of one identity get no more slices than two of another", () => {
  const { list, iterate } = setUp();
  for (let count = 0; count < 40; count += 1) list(clientOf("many", count));
  for (let count = 0; count < 2; count += 1) list(clientOf("few"));
  const slices = Array.from({ length: 100 }, iterate).flat();
  assert.ok(Math.abs(slices.filter((name) => name === "few").length - 200) <= 2);
});

test("Scheduler: a full queue refuses the heaviest client, not the next to arrive", () => {
  const { scheduler, log, submit, list, iterate } = setUp();
  const flood = clientOf("flood");
  submit(flood, "0", 4);
  list(flood);
  for (const name of ["1", "2"]) submit(flood, name, 1, WAITING_BYTES_MAX / 2 - 1_024);
  submit(clientOf("modest"), "modest", 1);
  assert.deepEqual(log.splice(0), ["0", "2 refused"]);
  assert.deepEqual(iterate().toSorted(), ["1", "flood", "modest"]);
  assert.equal(scheduler.refused, 1);
});
