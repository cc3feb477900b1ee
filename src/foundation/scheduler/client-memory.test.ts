import assert from "node:assert/strict";
import { test } from "node:test";
import { ClientMemory, type Holding } from "./client-memory.ts";

function setUp() {
  const world = { nowMs: 0, warnings: 0 };
  const memory = new ClientMemory({
    budgetBytes: 1_000,
    what: "watches",
    clock: { monotonicMs: () => world.nowMs },
    logger: { warn: () => void (world.warnings += 1) },
  });
  const open = (identity: string, address: string, bytes = 1) =>
    memory.open({ identity, peer: { address } }, bytes);
  return { world, memory, open };
}

function leak(client: Holding | undefined): void {
  while (client?.take(1) === true);
}

test("ClientMemory: a connection leaks → it is refused, and its identity's others are not", () => {
  const { memory, open } = setUp();
  leak(open("ann", "a:1"));
  assert.equal(memory.usedBytes, 800);
  assert.equal(open("ann", "a:1"), undefined);
  assert.ok(open("ann", "a:2", 100));
});

test("ClientMemory: an identity leaks through many connections → other identities are served", () => {
  const { memory, open } = setUp();
  for (let port = 0; port < 100; port += 1) leak(open("ann", `a:${port}`));
  assert.equal(memory.usedBytes, 941);
  assert.ok(open("bob", "b:1", 40));
});

test("ClientMemory: many identities leak → the budget holds, and closing frees all of it", () => {
  const { memory, open } = setUp();
  const clients = Array.from({ length: 50 }, (_, at) => open(`user${at}`, `a:${at}`));
  for (const client of clients) leak(client);
  assert.ok(memory.usedBytes > 990 && memory.usedBytes <= 1_000);
  for (const client of [...clients, ...clients]) {
    client?.give(1);
    client?.close();
  }
  assert.equal(memory.usedBytes, 0);
  assert.ok(open("user0", "a:0", 800));
});

test("ClientMemory: refusals → are logged once, and reported for a minute", () => {
  const { world, memory, open } = setUp();
  const reported = [memory.recentlyRefused];
  for (const port of [1, 2]) open("ann", `a:${port}`, 900);
  reported.push(memory.recentlyRefused);
  world.nowMs = 60_000;
  reported.push(memory.recentlyRefused);
  assert.deepEqual([reported, world.warnings], [[undefined, "ann", undefined], 1]);
});
