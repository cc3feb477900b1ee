import assert from "node:assert/strict";
import { test } from "node:test";
import { type Backend, CLUSTER_FORCED_OUT } from "#backend";
import { MemoryBackend, StableStorage } from "#fakes/memory-backend";
import { sameDigest } from "./state-chain.ts";
import { DigestingBackend } from "./digesting-backend.ts";

const bytes = (text: string): Buffer => Buffer.from(text);

function twins(): [DigestingBackend, DigestingBackend] {
  return [new DigestingBackend(new MemoryBackend()), new DigestingBackend(new MemoryBackend())];
}

function isAlike(change: (backend: Backend) => void, other: (backend: Backend) => void): boolean {
  const [one, two] = twins();
  change(one);
  other(two);
  for (const backend of [one, two]) backend.setApplied({ index: 1, term: 1 });
  return sameDigest(one.chain.current, two.chain.current);
}

test("DigestingBackend: any difference in table, key, value or operation changes the digest", () => {
  const put = (backend: Backend): unknown => backend.put("lease", bytes("k"), bytes("v"));
  assert.ok(isAlike(put, put));
  assert.ok(!isAlike(put, (backend) => backend.put("lease", bytes("k"), bytes("w"))));
  assert.ok(!isAlike(put, (backend) => backend.put("lease", bytes("l"), bytes("v"))));
  assert.ok(!isAlike(put, (backend) => backend.put("alarm", bytes("k"), bytes("v"))));
  assert.ok(!isAlike(put, (backend) => backend.put("lease", bytes("kv"), bytes(""))));
  assert.ok(!isAlike(put, (backend) => backend.delete("lease", bytes("k"))));
  assert.ok(!isAlike(put, () => undefined));
});

test("DigestingBackend: writes to the table 'local', deletes by compaction and compaction progress do not change the state digest", () => {
  const nothing = (): void => undefined;
  assert.ok(isAlike(nothing, (backend) => backend.put("local", bytes("k"), bytes("v"))));
  assert.ok(isAlike(nothing, (backend) => backend.delete("key", Buffer.alloc(17))));
  const finished = bytes("finishedCompactRev");
  assert.ok(isAlike(nothing, (backend) => backend.put("meta", finished, Buffer.alloc(17))));
  const scheduled = bytes("scheduledCompactRev");
  assert.ok(!isAlike(nothing, (backend) => backend.put("meta", scheduled, Buffer.alloc(17))));
});

test("DigestingBackend: the digest is committed with the writes, and continues after a restart", async () => {
  const storage = new StableStorage();
  const before = new DigestingBackend(new MemoryBackend({ storage }));
  before.put("key", Buffer.alloc(17, 1), bytes("v"));
  before.setApplied({ index: 7, term: 2 });
  await before.commit();
  // This write is never committed, so the simulated restart loses it.
  before.put("key", Buffer.alloc(17, 2), bytes("w"));
  before.setApplied({ index: 8, term: 2 });
  const after = new DigestingBackend(new MemoryBackend({ storage }));
  assert.equal(after.chain.isKnown, true);
  assert.ok(sameDigest(after.chain.current, before.chain.at(7) as never));
  after.put("key", Buffer.alloc(17, 2), bytes("w"));
  after.setApplied({ index: 8, term: 2 });
  assert.ok(sameDigest(after.chain.current, before.chain.current));
});

test("DigestingBackend: the state digest of a store written by etcd is unknown, and no digest is saved while it is unknown", async () => {
  const storage = new StableStorage();
  const etcds = new MemoryBackend({ storage });
  etcds.put("key", Buffer.alloc(17, 1), bytes("v"));
  etcds.setApplied({ index: 7, term: 2 });
  await etcds.commit();
  const backend = new DigestingBackend(new MemoryBackend({ storage }));
  assert.equal(backend.chain.isKnown, false);
  backend.setApplied({ index: 8, term: 2 });
  await backend.commit();
  assert.equal(new DigestingBackend(new MemoryBackend({ storage })).chain.isKnown, false);
});

test("DigestingBackend: the list of forced removals, which older members lack, does not change the digest", () => {
  const put = (backend: Backend): unknown => backend.put("cluster", CLUSTER_FORCED_OUT, bytes("a"));
  assert.ok(isAlike(put, () => undefined));
});
