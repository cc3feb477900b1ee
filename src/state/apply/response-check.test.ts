import assert from "node:assert/strict";
import { test } from "node:test";
import { SlicedTask } from "#base";
import { MemoryBackend } from "#fakes/memory-backend";
import type { RequestOp, TxnRequest } from "#wire";
import {
  compareOf,
  deleteOp,
  openFixture,
  putOp,
  rangeOp,
  txnRequest,
} from "../../../test/support/fixtures/apply.ts";
import { startResponseCheck } from "./response-check.ts";
import { DEFAULT_APPLY_SETTINGS } from "./settings.ts";

const KEYS = Array.from({ length: 20 }, (_, at) => `k${10 + at}`);
const ALL = { rangeEnd: "l" };
const txn = (parts: Partial<TxnRequest>): RequestOp => ({ kind: "txn", txn: txnRequest(parts) });
const all = (...success: RequestOp[]): RequestOp => txn({ success });
/** Holds, because the key does not exist. */
const ABSENT = compareOf("absent", {});

const WRITES: Record<string, [write: RequestOp, isTooLarge: boolean]> = {
  "a delete that returns its values": [deleteOp("k", "l", true), true],
  "a delete that does not": [deleteOp("k", "l", false), false],
  "a delete of a few": [deleteOp("k10", "k13", true), false],
  "deletes of single keys": [all(...KEYS.map((key) => deleteOp(key, "", true))), true],
  "puts that return the old values": [
    all(...KEYS.map((key) => putOp(key, "", { prevKv: true }))),
    true,
  ],
  "a range before a delete": [all(rangeOp("k", ALL), deleteOp("k", "l", false)), true],
  "a range after a delete": [all(deleteOp("k", "l", false), rangeOp("k", ALL)), false],
  "a past range after a delete": [
    all(deleteOp("k", "l", false), rangeOp("k", { ...ALL, revision: 21 })),
    true,
  ],
  "a range after puts": [all(...KEYS.map((key) => putOp(key, "")), rangeOp("k", ALL)), false],
  "a nested range": [all(putOp("a", ""), all(rangeOp("k", ALL))), true],
  "a range of keys only": [all(putOp("a", ""), rangeOp("k", { ...ALL, keysOnly: true })), false],
  "a range with a limit": [all(putOp("a", ""), rangeOp("k", { ...ALL, limit: 7 })), false],
  "the branch that is not taken": [
    txn({ compare: [ABSENT], success: [putOp("a", "")], failure: [rangeOp("k", ALL)] }),
    false,
  ],
};

test("startResponseCheck: finds the writes whose response is too large when they are applied", async () => {
  const settings = { ...DEFAULT_APPLY_SETTINGS, bytesMax: 10_000, sliceUnits: 3 };
  for (const [name, [write, isTooLarge]] of Object.entries(WRITES)) {
    const fixture = await openFixture(new MemoryBackend(), settings);
    for (const key of KEYS) fixture.put(key, "v".repeat(1_000));
    const check = SlicedTask.finish(startResponseCheck(fixture.store, write, settings, 2_000));
    assert.ok("excess" in check, name);
    assert.equal(check.excess !== undefined, isTooLarge, name);
    if (write.kind !== "txn" && write.kind !== "deleteRange") assert.fail(name);
    fixture.done(isTooLarge ? "responseTooLarge" : write.kind, write);
  }
});

test("startResponseCheck: too many pairs → found; a conditional put → the store is not read", async () => {
  const settings = { ...DEFAULT_APPLY_SETTINGS, recordsMax: 10 };
  const fixture = await openFixture(new MemoryBackend(), settings);
  for (const key of KEYS) fixture.put(key, "");
  const check = (write: RequestOp) =>
    SlicedTask.finish(startResponseCheck(fixture.store, write, settings, 2_000));
  assert.match(JSON.stringify(check(deleteOp("k", "l", true))), /more than 10 key-value pairs/);
  fixture.store.locate = fixture.store.count = () => assert.fail("the store was read");
  const update = txn({ compare: [ABSENT], success: [putOp("k10", "")], failure: [rangeOp("k10")] });
  assert.deepEqual(check(update), { excess: undefined });
});
