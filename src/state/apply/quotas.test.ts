import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { Prng } from "#base";
import { EtcdError } from "#errors";
import { QUOTAS_MAX } from "#quotas";
import {
  decodeKeyValue,
  decodeRaftRequest,
  EMPTY_QUOTA,
  marshalRaftRequest,
  type QuotaAction,
  type QuotaSpec,
  type RaftOperation,
  type RequestOp,
} from "#wire";
import {
  compareOf,
  deleteOp,
  dump,
  type Fixture,
  openFixture,
  putOf,
  putOp,
  txnOf,
  txnRequest,
} from "../../../test/support/fixtures/apply.ts";
import { DEFAULT_APPLY_SETTINGS } from "./settings.ts";

const EXCEEDED = "PrefixQuotaExceeded";

function quotaOf(action: QuotaAction, spec: Partial<QuotaSpec>): RaftOperation {
  return { kind: "quota", action, quota: { ...EMPTY_QUOTA, ...spec } };
}

function errorOf(fixture: Fixture, operation: RaftOperation): EtcdError | undefined {
  const outcome = fixture.apply(operation);
  return outcome instanceof EtcdError ? outcome : undefined;
}

function usageOf({ machine }: Fixture, prefix: string): [bytes: number, keys: number] {
  const quota = machine.quotas.prefixes.find(({ spec }) => spec.prefix === prefix);
  assert.ok(quota !== undefined && quota.uncountedFrom === undefined);
  return [quota.bytes, quota.keys];
}

function recount({ store }: Fixture, prefix: string): [bytes: number, keys: number] {
  const all = { key: "\0", rangeEnd: "\0", revision: 0, limit: 0 };
  const pairs = store
    .locate({ ...all, countOnly: false, keysOnly: false })
    .filter(({ key }) => key.startsWith(prefix))
    .map((ref) => decodeKeyValue(ref.read()));
  return [pairs.reduce((sum, { key, value }) => sum + key.length + value.length, 0), pairs.length];
}

test("prefix quota: a full prefix → refuses only its own growth, and the error names it", async () => {
  const fixture = await openFixture();
  fixture.grant(7n);
  fixture.put("a/1", "1234", { lease: 7n });
  fixture.done("quota", quotaOf("set", { prefix: "a/", bytesMax: 14, keysMax: 2 }));
  fixture.put("a/2", "1234");
  assert.equal(fixture.refused(putOf("a/2", "12345")), EXCEEDED);
  assert.match(
    errorOf(fixture, putOf("a/3", ""))?.message ?? "",
    /prefix "a\/" holds 2 of 2 keys, and the write adds 1; delete keys .* `holdfast ctl quota set`/,
  );
  fixture.put("a0", "outside");
  fixture.put("a/2", "4321");
  fixture.done("quota", quotaOf("set", { prefix: "a/", bytesMax: 1, keysMax: 1 }));
  fixture.put("a/2", "123");
  fixture.put("a/2", "", { ignoreValue: true });
  fixture.done("leaseRevoke", { kind: "leaseRevoke", leaseRevoke: { id: 7n } });
  assert.deepEqual(usageOf(fixture, "a/"), [6, 1]);
  fixture.done("quota", quotaOf("delete", { prefix: "a/" }));
  fixture.put("a/3", "no limit");
});

test("prefix quota: a transaction → is checked by the net effect of the branch taken", async () => {
  const fixture = await openFixture();
  fixture.done("quota", quotaOf("set", { prefix: "a/", keysMax: 1 }));
  fixture.put("a/1", "");
  fixture.txn({ success: [putOp("a/2", ""), deleteOp("a/1")], failure: [putOp("a/3", "")] });
  const overlapping = [deleteOp("a/2"), deleteOp("a/2", "a/3")];
  const twoPuts = [putOp("b", ""), putOp("a/4", ""), putOp("a/5", "")];
  assert.equal(fixture.refused(txnOf({ success: [...overlapping, ...twoPuts] })), EXCEEDED);
  assert.deepEqual(usageOf(fixture, "a/"), [3, 1]);
});

test("prefix quota: warn-only → reports the excess, unless another quota refuses the write", async () => {
  const fixture = await openFixture();
  const reported: string[] = [];
  fixture.machine.quotas.onExcess = ({ spec, kind }) => reported.push(`${spec.prefix} ${kind}`);
  fixture.done("quota", quotaOf("set", { prefix: "a/", keysMax: 1 }));
  fixture.done("quota", quotaOf("set", { prefix: "a/b/", bytesMax: 1, isWarnOnly: true }));
  fixture.put("a/b/1", "");
  assert.equal(fixture.refused(putOf("a/b/2", "")), EXCEEDED);
  assert.deepEqual(reported, ["a/b/ bytes", "a/ keys"]);
});

test("prefix quota: values of every length near a varint boundary → are counted exactly", async () => {
  const fixture = await openFixture();
  fixture.grant(-5n);
  fixture.done("quota", quotaOf("set", { prefix: "", keysMax: 2 }));
  // Two keys whose revisions and versions differ in encoded length.
  fixture.put("j", "");
  for (let version = 1; version <= 130; version += 1) fixture.put("k", "");
  assert.equal(fixture.store.valueBytes("j"), 0);
  for (const boundary of [2, 2 ** 7, 2 ** 14]) {
    for (let length = boundary - 2; length <= boundary + 2; length += 1) {
      fixture.put("k", "x".repeat(length), { lease: length % 2 === 0 ? -5n : 0n });
      fixture.put("j", "");
      assert.equal(fixture.store.valueBytes("k"), length);
      assert.deepEqual(usageOf(fixture, ""), [2 + length, 2]);
    }
  }
});

test("prefix quota: many existing keys → are counted in steps, across writes and a restart", async () => {
  let fixture = await openFixture();
  const keyOf = (at: number): string => `a/${String(at).padStart(4, "0")}`;
  fixture.txn({ success: Array.from({ length: 2_500 }, (_, at) => putOp(keyOf(at), "v")) });
  fixture.done("quota", quotaOf("set", { prefix: "a/", keysMax: 10 }));
  for (const step of [1, 2]) {
    const from = fixture.machine.quotas.prefixes[0]?.uncountedFrom as string;
    // On both sides of the boundary, and at it. Nothing is refused during the count.
    for (const key of [keyOf(step), from, `a/new${step}`]) fixture.put(key, "longer");
    fixture.txn({ success: [deleteOp(keyOf(1_000 * step), keyOf(1_000 * step + 60))] });
    fixture = await fixture.reopen();
    fixture.done("quota", quotaOf("count", { prefix: "a/" }));
  }
  assert.deepEqual(usageOf(fixture, "a/"), recount(fixture, "a/"));
  assert.equal(fixture.refused(putOf("a/more", "")), EXCEEDED);
});

test("quotas: an invalid, unknown or surplus quota → is refused", async () => {
  const fixture = await openFixture();
  const invalid: Partial<QuotaSpec>[] = [
    { prefix: "a" },
    { prefix: "a", keysMax: 1, bytesMax: -1 },
    { prefix: "a", keysMax: 2 ** 53 },
    { prefix: "a", keysMax: 1, requestsPerSecondMax: 1 },
    { prefix: "a".repeat(1_025), keysMax: 1 },
    { prefix: "a", user: "u", requestsPerSecondMax: 1 },
    { user: "u", requestsPerSecondMax: 1, keysMax: 1 },
  ];
  for (const spec of invalid) {
    assert.equal(errorOf(fixture, quotaOf("set", spec))?.id, "InvalidQuota");
  }
  assert.equal(errorOf(fixture, quotaOf("delete", { prefix: "a" }))?.id, "QuotaNotFound");
  const forUser = (at: number) => quotaOf("set", { user: `u${at}`, requestsPerSecondMax: 1 });
  for (let at = 0; at < QUOTAS_MAX; at += 1) fixture.done("quota", forUser(at));
  assert.equal(errorOf(fixture, forUser(QUOTAS_MAX))?.id, "TooManyQuotas");
  fixture.done("quota", forUser(0));
});

test("quotas: none was ever set → nothing about them is stored", async () => {
  const fixture = await openFixture();
  fixture.put("a", "1");
  fixture.txn({ success: [deleteOp("a"), putOp("b", "2")] });
  assert.deepEqual(dump(fixture.backend)["cluster"], []);
});

test("quota entries: encoded and decoded → are unchanged", () => {
  const header = { memberPrefix: 1, sequence: 2, username: "root", authRevision: 3 };
  const operations = [
    quotaOf("set", { prefix: "\0\xff", bytesMax: 2 ** 40, keysMax: 3, isWarnOnly: true }),
    quotaOf("set", { user: "zoë", requestsPerSecondMax: 5 }),
    quotaOf("delete", {}),
    quotaOf("count", { prefix: "a" }),
  ];
  for (const operation of operations) {
    const request = { header, operation };
    assert.deepEqual(decodeRaftRequest(marshalRaftRequest(request)), request);
  }
});

const PREFIXES = ["", "a", "aa", "aab", "ab", "a\xff", "\xff", "\xff\xff"];

function randomWrite(prng: Prng, depth: number): RequestOp {
  const key = (): string => prng.pick(PREFIXES.slice(1)) + prng.pick(["", "a", "\xff"]);
  if (depth > 0 && prng.chance(depth === 2 ? 0.6 : 0.15)) {
    const branch = () => Array.from({ length: prng.below(5) }, () => randomWrite(prng, depth - 1));
    const compare = [compareOf(key(), { operand: { kind: "version", value: 0 } })];
    return { kind: "txn", txn: txnRequest({ compare, success: branch(), failure: branch() }) };
  }
  if (prng.chance(0.25)) return deleteOp(key(), prng.pick(["", "", "", key(), "\0"]));
  if (prng.chance(0.08)) return putOp(key(), "", { ignoreValue: true });
  return putOp(key(), "x".repeat(prng.below(12)));
}

test("prefix quotas: random writes under nested quotas → refused exactly if a store without quotas would grow past a limit", async () => {
  const prng = new Prng(45);
  const settings = { ...DEFAULT_APPLY_SETTINGS, sliceUnits: 2 };
  let refusals = 0;
  for (let run = 0; run < 8; run += 1) {
    const fixture = await openFixture(new MemoryBackend(), settings);
    let twin = await openFixture();
    for (let step = 0; step < 100; step += 1) {
      if (prng.chance(0.12)) {
        const limits = { bytesMax: prng.pick([0, 20, 60]), keysMax: prng.pick([0, 2, 6]) };
        const action = prng.pick(["set", "set", "delete"] as const);
        fixture.apply(quotaOf(action, { prefix: prng.pick(PREFIXES), ...limits }));
      }
      const specs = fixture.machine.quotas.prefixes.map(({ spec }) => spec);
      const write = randomWrite(prng, 2) as RaftOperation;
      await twin.backend.commit();
      const expected = errorOf(twin, write)?.id;
      const isOver = specs.some(({ prefix, bytesMax, keysMax }) => {
        const [before, after] = [recount(fixture, prefix), recount(twin, prefix)];
        const grows = (at: 0 | 1, max: number) => max > 0 && after[at] > Math.max(max, before[at]);
        return grows(0, bytesMax) || grows(1, keysMax);
      });
      assert.equal(errorOf(fixture, write)?.id, isOver ? EXCEEDED : expected);
      if (isOver) twin = await openFixture(twin.backend.crash());
      refusals += Number(isOver);
      for (const { prefix } of specs) {
        assert.deepEqual(usageOf(fixture, prefix), recount(twin, prefix));
      }
    }
    const { quotas } = (await fixture.reopen()).machine;
    assert.deepEqual(quotas.prefixes, fixture.machine.quotas.prefixes);
  }
  assert.ok(refusals > 30, `${refusals} refusals`);
});
