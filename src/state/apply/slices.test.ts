/** Large entries are applied in bounded steps ("slices"), with the same result as in one step. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { Prng, SlicedTask } from "#base";
import { errors } from "#errors";
import { CompareResult, CompareTarget, type RaftOperation } from "#wire";
import {
  compareOf,
  deleteOp,
  dump,
  type Fixture,
  openFixture,
  pairs,
  putOp,
  rangeOp,
  rangeRequest,
  txnOf,
  txnRequest,
} from "../../../test/support/fixtures/apply.ts";
import { readStore } from "../../../test/support/fixtures/read-range.ts";
import { startReadTxn } from "./read-txn.ts";
import { type ApplySettings, DEFAULT_APPLY_SETTINGS } from "./settings.ts";

const KEYS = 900;
const SLICE = 50;
const ALL = { rangeEnd: "l" };
const HEADER = { memberPrefix: 1, sequence: 1, username: "", authRevision: 0 };
const ALL_SMALL = compareOf("k", {
  ...ALL,
  target: CompareTarget.VALUE,
  result: CompareResult.LESS,
  operand: { kind: "value", value: Buffer.from("w") },
});

/** A store with `KEYS` keys, attached to lease 7 and written in random order. */
async function filled(settings: Partial<ApplySettings>): Promise<Fixture> {
  const fixture = await openFixture(new MemoryBackend(), {
    ...DEFAULT_APPLY_SETTINGS,
    ...settings,
  });
  const prng = new Prng(5);
  fixture.grant(7n);
  for (let at = 0; at < KEYS; at += 1) {
    fixture.put(`k${1_000 + ((at * 487) % KEYS)}`, `v${prng.below(30)}`, { lease: 7n });
  }
  return fixture;
}

function start({ machine }: Fixture, operation: RaftOperation) {
  return machine.applyInSlices(machine.appliedIndex + 1, 1, { header: HEADER, operation }, true);
}

/** Counts the records that are read or written. */
function countAccesses(backend: MemoryBackend): { count: number } {
  const accesses = { count: 0 };
  const { get, put } = backend;
  backend.get = (...given) => ((accesses.count += 1), get.apply(backend, given));
  backend.put = (...given) => ((accesses.count += 1), put.apply(backend, given));
  return accesses;
}

/** The state that a client can observe, for comparing two state machines. */
function visible({ store, lessor, machine, changes }: Fixture) {
  return {
    all: readStore(store, rangeRequest("\0", { rangeEnd: "\0" })),
    first: store.get("k1000", 0),
    history: store.changesFrom(store.currentRevision, 10),
    counts: [store.keyCount, lessor.size, machine.appliedIndex, changes.length],
  };
}

const LARGE: Record<string, RaftOperation> = {
  delete: { kind: "deleteRange", deleteRange: { key: "k", ...ALL, prevKv: true } },
  revocation: { kind: "leaseRevoke", leaseRevoke: { id: 7n } },
  comparison: txnOf({ compare: [ALL_SMALL], success: [putOp("a", "1")] }),
  transaction: txnOf({
    success: [
      putOp("k1000", "new", { prevKv: true }),
      rangeOp("k", ALL),
      deleteOp("k1001", "l"),
      rangeOp("k", ALL),
    ],
  }),
};

for (const [name, operation] of Object.entries(LARGE)) {
  test(`applyInSlices: a large ${name} runs in bounded steps, is atomic, and gives the same result as a single step`, async () => {
    const atOnce = await filled({ sliceUnits: 1e9 });
    const fixture = await filled({ sliceUnits: SLICE });
    const before = visible(fixture);
    const accesses = countAccesses(fixture.backend);
    const task = start(fixture, operation);
    assert.ok(task instanceof SlicedTask);
    let outcome: unknown;
    while (outcome === undefined) {
      assert.ok(accesses.count <= SLICE + 1, `${accesses.count} records in one slice`);
      assert.deepEqual(visible(fixture), before);
      accesses.count = 0;
      outcome = task.step();
    }
    assert.ok(accesses.count <= SLICE + 1, `${accesses.count} records in the last slice`);
    assert.deepEqual(outcome, atOnce.apply(operation));
    assert.deepEqual(dump(fixture.backend), dump(atOnce.backend));
    assert.equal(fixture.store.currentRevision, KEYS + 2);
  });
}

test("applyInSlices: a revocation deletes its keys in key order, in one revision", async () => {
  const fixture = await filled({ sliceUnits: SLICE });
  fixture.done("leaseRevoke", LARGE["revocation"] as RaftOperation);
  assert.deepEqual(
    fixture.changes.at(-1)?.changes.map(({ key, sub }) => `${sub} ${key}`),
    Array.from({ length: KEYS }, (_, at) => `${at} k${1_000 + at}`),
  );
});

test("startReadTxn: reads one revision despite writes and a compaction while it yields", async () => {
  const fixture = await filled({});
  const { store } = fixture;
  const request = txnRequest({ compare: [ALL_SMALL], success: [rangeOp("k", ALL)] });
  const wanted = SlicedTask.finish(startReadTxn(store, request));
  const settings = { ...DEFAULT_APPLY_SETTINGS, sliceUnits: SLICE };
  const [patient, late] = [0, 1].map(() => startReadTxn(store, request, settings));
  assert.ok(patient instanceof SlicedTask && late instanceof SlicedTask);
  fixture.put("k1899", "x");
  store.compact(store.currentRevision);
  let outcome: unknown;
  while ((outcome = patient.step()) === undefined) store.compactStep(10_000);
  assert.deepEqual(outcome, wanted);
  while (store.compactStep(10_000));
  assert.equal(late.step(), errors.Compacted);
});

test("txn: a write with an oversized response is applied, and fails without reading records", async () => {
  for (const limits of [{ bytesMax: 100_000 }, { recordsMax: 2 * KEYS }]) {
    const fixture = await filled(limits);
    const success = [putOp("a", "1"), rangeOp("k", ALL), deleteOp("k", "l", true)];
    success.unshift(...Array.from({ length: 5 }, () => rangeOp("k", ALL)));
    const { get } = fixture.backend;
    fixture.backend.get = () => assert.fail("a record was read");
    const { error } = fixture.done("responseTooLarge", txnOf({ success }));
    fixture.backend.get = get;
    assert.match(
      error.message,
      "bytesMax" in limits ? /vs\. 100000\)/ : /more than 1800 key-value/,
    );
    assert.match(error.message, /the writes of the request were done/);
    const left = readStore(fixture.store, rangeRequest("\0", { rangeEnd: "\0" }));
    assert.deepEqual("kvs" in left && pairs(left.kvs), ["a=1"]);
  }
});
