import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_APPLY_SETTINGS, readShortRange, startReadTxn, startSelection } from "#apply";
import { MemoryBackend } from "#fakes/memory-backend";
import { Prng, SlicedTask } from "#base";
import { Code, errors } from "#errors";
import { openStore, type RangeQuery } from "#mvcc";
import {
  decodeRangeResponse,
  decodeTxnResponse,
  emptyRangeRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  marshal,
  type RangeRequest,
  SortTarget,
  type TxnRequest,
  type TxnResponse,
} from "#wire";
import { readStore } from "../../../test/support/fixtures/read-range.ts";
import { RpcFixture } from "../../../test/support/fixtures/rpc.ts";

const SMALL_SLICES = { ...DEFAULT_APPLY_SETTINGS, sliceUnits: 128 };

/** An RpcFixture with `keys` keys. `whole` records the sizes of ranges read without yielding. */
async function openFixture(keys: number) {
  const backend = new MemoryBackend();
  const store = await openStore(backend, { yieldToLoop: () => Promise.resolve() });
  const prng = new Prng(7);
  for (let at = 0; at < keys * 2; at += 1) {
    const tx = store.begin();
    tx.put(`k${prng.below(keys)}`, Buffer.from(`v${prng.below(20)}`), 0n);
    tx.end();
  }
  const rpc = new RpcFixture();
  const { member } = rpc;
  const whole: number[] = [];
  Object.defineProperty(member, "currentRevision", { get: () => store.currentRevision });
  member.range = (request?: RangeRequest) => {
    const answer = readShortRange(store, request as RangeRequest);
    assert.ok(!("code" in answer));
    whole.push(answer.kvs.length);
    return answer;
  };
  Object.assign(member, {
    openRange: store.openRange.bind(store),
    readTxn: (request: TxnRequest) => startReadTxn(store, request, SMALL_SLICES),
    select: (request: RangeRequest, onHeld) =>
      startSelection(store, request, { ...SMALL_SLICES, onHeld }),
  });
  return { rpc, backend, store, whole, prng };
}

function randomRequest(prng: Prng, newest: number): RangeRequest {
  const revision = (): number => (prng.chance(0.7) ? 0 : prng.below(newest));
  return {
    ...emptyRangeRequest(),
    key: prng.chance(0.5) ? "k" : `k${prng.below(500)}`,
    rangeEnd: prng.chance(0.5) ? "\0" : `k${prng.below(900)}`,
    limit: prng.chance(0.4) ? 0 : prng.below(600),
    sortOrder: prng.below(3),
    sortTarget: prng.below(5),
    keysOnly: prng.chance(0.3),
    countOnly: prng.chance(0.1),
    serializable: true,
    revision: revision(),
    minModRevision: revision(),
    maxModRevision: revision(),
    minCreateRevision: revision(),
    maxCreateRevision: revision(),
  };
}

// Regression: `get --prefix --order=DESCEND --limit=1` read 300 000 keys in one step. That blocked
// the member for 0.8 s, and eight such requests at once cost a leader its leadership.
test("Range: sorted or filtered ranges are read incrementally, with the same result as in a transaction (KV-02, KV-04, KV-08)", async () => {
  const { rpc, store, whole, prng } = await openFixture(800);
  for (let run = 0; run < 150; run += 1) {
    const request = randomRequest(prng, store.currentRevision);
    const wanted = readStore(store, request);
    assert.ok(!("code" in wanted));
    const answers: Buffer[] = [];
    const bytes = marshal(encodeRangeRequest, request);
    rpc.client.unary("/etcdserverpb.KV/Range", bytes, (code, message, response) => {
      assert.equal(code, 0, message);
      answers.push(response as Buffer);
    });
    for (let turns = 0; answers.length === 0 && turns < 10; turns += 1) await rpc.settle();
    assert.deepEqual(decodeRangeResponse(answers[0] as Buffer), wanted, JSON.stringify(request));
  }
  assert.equal(Math.max(...whole), 0);
});

test("Range: the oldest or newest key of a queue that changes → as a full sort finds it, and only its record is read (KV-04, KV-08)", async (t) => {
  const { rpc, backend, store, prng } = await openFixture(300);
  const get = t.mock.method(backend, "get");
  for (let run = 0; run < 100; run += 1) {
    const tx = store.begin();
    tx.deleteRange(`k${prng.below(300)}`, "");
    tx.put(`k${prng.below(300)}`, Buffer.from("v"), 0n);
    tx.end();
    const request = {
      ...emptyRangeRequest(),
      ...{ key: "k", rangeEnd: "l", serializable: true, keysOnly: prng.chance(0.3) },
      ...{ limit: 1, sortTarget: SortTarget.CREATE, sortOrder: prng.below(3) },
      maxCreateRevision: prng.pick([0, 1, 2, prng.below(store.currentRevision)]),
    };
    const all = readStore(store, { ...request, limit: 0 });
    assert.ok(!("code" in all));
    const wanted = { ...all, kvs: all.kvs.slice(0, 1), more: all.kvs.length > 1 };
    assert.deepEqual(readStore(store, request), wanted);
    get.mock.resetCalls();
    const answers: Buffer[] = [];
    const bytes = marshal(encodeRangeRequest, request);
    rpc.client.unary("/etcdserverpb.KV/Range", bytes, (code, message, response) => {
      assert.equal(code, 0, message);
      answers.push(response as Buffer);
    });
    await rpc.settle();
    assert.deepEqual(decodeRangeResponse(answers[0]), wanted, JSON.stringify(request));
    assert.equal(get.mock.callCount(), request.keysOnly ? 0 : wanted.kvs.length);
  }
});

test("Txn: large ranges are read over several event-loop iterations, all at one revision (TX-12)", async () => {
  const { rpc, store, prng } = await openFixture(800);
  const ranges = Array.from({ length: 5 }, () => randomRequest(prng, store.currentRevision));
  const success = ranges.map((range) => ({ kind: "range" as const, range }));
  const request = { compare: [], success, failure: [] };
  const wanted = SlicedTask.finish(startReadTxn(store, request));
  assert.ok(!("code" in wanted));
  const answers: Buffer[] = [];
  // One write per event-loop iteration during the read.
  let writes = 0;
  const write = (): void => {
    writes += 1;
    if (writes > 20 || answers.length > 0) return;
    const tx = store.begin();
    tx.put(`k${store.currentRevision}`, Buffer.from("later"), 0n);
    tx.end();
    rpc.time.soon(write);
  };
  const { readTxn } = rpc.member;
  Object.assign(rpc.member, {
    readTxn: (asked: TxnRequest) => {
      rpc.time.soon(write);
      return (readTxn as (asked: TxnRequest) => TxnResponse)(asked);
    },
  });
  const bytes = marshal(encodeTxnRequest, request);
  rpc.client.unary("/etcdserverpb.KV/Txn", bytes, (code, message, response) => {
    assert.equal(code, 0, message);
    answers.push(response as Buffer);
  });
  for (let turns = 0; answers.length === 0 && turns < 10; turns += 1) await rpc.settle();
  assert.deepEqual(decodeTxnResponse(answers[0] as Buffer), wanted);
  assert.ok(writes > 5);
});

test("Txn: a range at a negative revision → reads the current one, as a plain range does (TX-11)", async () => {
  const { rpc } = await openFixture(10);
  const answerAt = (revision: number) => {
    const range = { ...emptyRangeRequest(), key: "k", rangeEnd: "l", revision };
    const request = { compare: [], success: [{ kind: "range" as const, range }], failure: [] };
    return rpc.call("KV/Txn", marshal(encodeTxnRequest, request));
  };
  const current = await answerAt(0);
  assert.equal(current.code, 0);
  assert.deepEqual(await answerAt(-5), current);
});

// Regression: a quarantined member refused new reads, but finished those in progress.
test("Range: a read in progress fails when the member is quarantined", async () => {
  for (const [method, sortTarget] of [
    ["Range", SortTarget.KEY],
    ["Range", SortTarget.MOD],
    ["RangeStream", SortTarget.KEY],
  ] as const) {
    const { rpc, store } = await openFixture(3000);
    const { openRange } = store;
    const quarantine = () =>
      rpc.time.soon(() => {
        rpc.member.isQuarantined = true;
      });
    Object.assign(rpc.member, {
      openRange: (query: RangeQuery) => {
        quarantine();
        return openRange.call(store, query);
      },
      select: (request: RangeRequest) => {
        quarantine();
        return startSelection(store, request, SMALL_SLICES);
      },
    });
    const ends: string[] = [];
    const all = { key: "k", rangeEnd: "l", serializable: true };
    const bytes = marshal(encodeRangeRequest, { ...emptyRangeRequest(), ...all, sortTarget });
    rpc.client.unary(`/etcdserverpb.KV/${method}`, bytes, (_, message) => void ends.push(message));
    for (let turns = 0; ends.length === 0 && turns < 10; turns += 1) await rpc.settle();
    assert.deepEqual(ends, [errors.MemberQuarantined.message]);
  }
});

// Regression: a small read-only transaction could request one large value thousands of times, and
// the whole response was built before it was refused for its size.
test("Txn: an oversized response is refused before any record is read (FR-02)", async () => {
  const { rpc, store } = await openFixture(0);
  const tx = store.begin();
  tx.put("large", Buffer.alloc(20 * 1024 * 1024), 0n);
  tx.end();
  store.backend.get = () => assert.fail("a record was read");
  for (const rangeEnd of ["", "m"]) {
    const range = { ...emptyRangeRequest(), key: "large", rangeEnd };
    const success = Array.from({ length: 128 }, () => ({ kind: "range" as const, range }));
    const request = marshal(encodeTxnRequest, { compare: [], success, failure: [] });
    const ends: string[] = [];
    rpc.client.unary("/etcdserverpb.KV/Txn", request, (code, message) => {
      ends.push(`${code} ${message.replace(/\(\d+/, "(N")}`);
    });
    for (let turns = 0; ends.length === 0 && turns < 50; turns += 1) await rpc.settle();
    const text = "grpc: trying to send message larger than max (N vs. 2147483647)";
    assert.deepEqual(ends, [`${Code.RESOURCE_EXHAUSTED} ${text}`]);
  }
});
