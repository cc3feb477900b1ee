import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { FairQueue, Lane } from "./index.ts";

interface Item {
  readonly name: string;
  readonly cost: number;
}

/** A flow is written as its identity's letter and its connection's digit: "a1". */
function setUp() {
  const queue = new FairQueue<Item>(1, ({ cost }) => cost);
  const push = (flow: string, count = 1, cost = 1, lane: Lane = Lane.SMALL, name = flow): void => {
    const requester = { identity: flow.charAt(0), peer: { address: flow } };
    for (let left = count; left > 0; left -= 1) queue.push(requester, lane, { name, cost });
  };
  const serve = (count: number): string[] =>
    Array.from({ length: count }, () => {
      const { name, cost } = queue.shift() as Item;
      queue.charge(cost);
      return name;
    });
  return { queue, push, serve };
}

const countOf = (names: string[], name: string) => names.filter((each) => each === name).length;

test("FairQueue: identities take turns, however many connections each has", () => {
  const { push, serve } = setUp();
  for (const flow of ["a1", "a2", "a3", "b1"]) push(flow, 10);
  assert.equal(serve(8).join(" "), "a1 b1 a2 b1 a3 b1 a1 b1");
});

test("FairQueue: shares are equal in cost, not in items", () => {
  const { push, serve } = setUp();
  push("a1", 200, 10);
  push("b1", 2_000, 1);
  serve(100);
  assert.equal(countOf(serve(1_100), "a1"), 100);
});

test("FairQueue: a light identity, connection or lane overtakes every backlog, each time", () => {
  for (const [flow, lane] of [
    ["b1", Lane.LARGE],
    ["a9", Lane.LARGE],
    ["a1", Lane.SMALL],
  ] as const) {
    const { queue, push, serve } = setUp();
    for (const heavy of flow === "a1" ? ["a1"] : ["a1", "a2", "a3"]) push(heavy, 99, 4, Lane.LARGE);
    for (let round = 0; round < 5; round += 1) {
      serve(7);
      assert.equal(queue.isNextLight, false);
      push(flow, 1, 0.5, lane, "light");
      assert.equal(queue.isNextLight, true);
      assert.deepEqual(serve(1), ["light"], flow);
    }
  }
});

test("FairQueue: a new connection for each request starves no backlogged one", () => {
  const { push, serve } = setUp();
  push("a1", 100);
  serve(2);
  for (let port = 100; port < 200; port += 1) push(`a${port}`);
  assert.ok(countOf(serve(90), "a1") >= 9);
});

test("FairQueue: popHeaviest takes the newest item of the heaviest identity's heaviest connection", () => {
  const { queue, push } = setUp();
  push("a1", 1, 3, Lane.SMALL, "old");
  push("a1", 1, 3, Lane.SMALL, "new");
  push("a2", 1, 5);
  push("b1", 1, 7);
  const popped = Array.from({ length: 5 }, () => queue.popHeaviest()?.name);
  assert.deepEqual(popped, ["new", "a2", "b1", "old", undefined]);
  assert.equal(queue.weight, 0);
});

test("FairQueue: under random use each item leaves once, and a lane keeps its order", () => {
  const prng = new Prng(1);
  const { queue, push } = setUp();
  const waiting = new Map<string, number>();
  const lastServed = new Map<string, number>();
  const leave = (item: Item): void => assert.ok(waiting.delete(item.name));
  for (let step = 0; step < 20_000; step += 1) {
    const action = prng.below(100);
    if (action < 50) {
      const flow = `${"abc".charAt(prng.below(3))}${prng.below(4)}`;
      const [lane, cost] = [prng.below(3) as Lane, 1 + prng.below(5)];
      push(flow, 1, cost, lane, `${flow}/${lane} ${step}`);
      waiting.set(`${flow}/${lane} ${step}`, cost);
    } else if (action === 50) {
      queue.retain(({ name }) => prng.below(4) > 0 || !waiting.delete(name));
    } else if (queue.size > 0 && action < 55) {
      leave(queue.popHeaviest() as Item);
    } else if (queue.size > 0) {
      const item = queue.shift() as Item;
      queue.charge(item.cost);
      leave(item);
      const [lane = "", pushedAt] = item.name.split(" ");
      assert.ok(Number(pushedAt) > (lastServed.get(lane) ?? -1));
      lastServed.set(lane, Number(pushedAt));
    }
    const weight = [...waiting.values()].reduce((sum, cost) => sum + cost, 0);
    assert.ok(queue.size === waiting.size && queue.weight === weight);
  }
});

test("FairQueue: popHeaviest among 50 000 clients → it looks at one of them for each item", () => {
  const queue = new FairQueue<Item>(1, ({ cost }) => cost);
  const count = 50_000;
  for (let cost = 1; cost <= count; cost += 1) {
    const name = String(cost);
    queue.push({ identity: name, peer: { address: name } }, Lane.SMALL, { name, cost });
  }
  let looks = 0;
  for (let cost = count; cost > 0; cost -= 1) {
    assert.equal(queue.popHeaviest(() => ++looks > 0)?.cost, cost);
    assert.equal(looks, count - cost + 1);
  }
});

test("FairQueue: popHeaviest follows later pushes and shifts, and skips other identities", () => {
  const { queue, push, serve } = setUp();
  push("a1", 4);
  push("b1", 2);
  assert.equal(queue.popHeaviest()?.name, "a1");
  push("c1", 1, 9);
  assert.equal(queue.popHeaviest((identity) => identity !== "c")?.name, "a1");
  assert.deepEqual(serve(1), ["a1"]);
  assert.deepEqual([queue.popHeaviest()?.name, queue.popHeaviest()?.name], ["c1", "b1"]);
});
