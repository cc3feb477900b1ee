/** The same history in real etcd and in our store: HashKV must agree at every revision (MA-06). */
import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { setImmediate as yieldToLoop } from "node:timers/promises";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { Prng } from "#base";
import { openStore } from "#mvcc";
import { COMPARED_SERIES, etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { type Server, start } from "../../support/harness/process.ts";

function base64(text: string): string {
  return Buffer.from(text, "latin1").toString("base64");
}

async function call(etcd: Server, path: string, body: object): Promise<Record<string, unknown>> {
  const response = await fetch(`${etcd.url}/v3/${path}`, {
    method: "POST",
    body: JSON.stringify(body),
  });
  return (await response.json()) as Record<string, unknown>;
}

/** Calls the peer HashKV endpoint, which is a GET with a body. */
async function hashOf(etcd: Server, revision: number): Promise<Record<string, unknown>> {
  const body = JSON.stringify({ revision });
  const headers = { "content-length": String(body.length) };
  const call = request(`http://127.0.0.1:${etcd.ports.peer}/members/hashkv`, {
    method: "GET",
    agent: false,
    headers,
  });
  call.end(body);
  const [response] = (await once(call, "response")) as [AsyncIterable<Buffer>];
  let text = "";
  for await (const chunk of response) text += chunk.toString();
  return JSON.parse(text) as Record<string, unknown>;
}

function randomKey(prng: Prng): string {
  return `k${prng.below(12)}${prng.chance(0.2) ? "\xff" : ""}`;
}

test("hashKv: random histories and compactions → etcd's value at each revision (MA-06 AP-09)", {
  skip: etcdBinaries().skip,
  timeout: 120_000,
}, async () => {
  const prng = new Prng(7);
  for (let round = 0; round < 4; round += 1) {
    const etcd = await start("etcd", { flags: ["--unsafe-no-fsync"] });
    try {
      const store = await openStore(new MemoryBackend(), { yieldToLoop: () => yieldToLoop() });
      for (let step = 0; step < 150; step += 1) {
        await change(etcd, store, prng);
        if (prng.chance(0.06)) await compact(etcd, store, prng);
        if (prng.chance(0.3)) await compareHashes(etcd, store, prng);
      }
    } finally {
      await etcd.dispose();
    }
  }
});

type Store = Awaited<ReturnType<typeof openStore>>;

async function change(etcd: Server, store: Store, prng: Prng): Promise<void> {
  const tx = store.begin();
  const key = randomKey(prng);
  const choice = prng.below(10);
  if (choice < 5) {
    const value = "v".repeat(prng.below(40));
    tx.put(key, Buffer.from(value), 0n);
    await call(etcd, "kv/put", { key: base64(key), value: base64(value) });
  } else if (choice < 8) {
    const end = prng.chance(0.7) ? "" : prng.chance(0.5) ? "\0" : randomKey(prng);
    tx.deleteRange(key, end);
    await call(etcd, "kv/deleterange", { key: base64(key), range_end: base64(end) });
  } else {
    const keys = [...new Set([key, randomKey(prng), randomKey(prng)])];
    for (const name of keys) tx.put(name, Buffer.from("txn"), 0n);
    tx.deleteRange("z", "\0");
    await call(etcd, "kv/txn", {
      success: keys
        .map((name): object => ({ requestPut: { key: base64(name), value: base64("txn") } }))
        .concat([{ requestDeleteRange: { key: base64("z"), range_end: base64("\0") } }]),
    });
  }
  tx.end();
}

async function compact(etcd: Server, store: Store, prng: Prng): Promise<void> {
  const revision = store.currentRevision - prng.below(12);
  const answer = await call(etcd, "kv/compaction", { revision: String(revision), physical: true });
  const wasCompacting = store.isCompacting;
  const outcome = store.compact(revision);
  assert.equal(outcome === "ok", answer["header"] !== undefined, JSON.stringify(answer));
  // Half the time, leave the compaction unfinished, so that hashing meets superseded records.
  if (prng.chance(0.5)) return;
  while (store.compactStep(3));
  if (outcome !== "ok" || wasCompacting || revision === 0 || COMPARED_SERIES === "3.4") return;
  const wanted = await hashOf(etcd, revision);
  assert.deepEqual(store.compactionHash(revision), {
    hash: wanted["hash"],
    compactRevision: wanted["compact_revision"] ?? 0,
    hashRevision: revision,
  });
}

async function compareHashes(etcd: Server, store: Store, prng: Prng): Promise<void> {
  const oldest = Math.max(1, store.compactRevision + 1);
  const span = store.currentRevision - oldest + 1;
  const revisions = [0, store.currentRevision];
  if (span > 0) revisions.push(oldest, oldest + prng.below(span));
  for (const revision of revisions) {
    if (revision !== 0 && revision <= store.compactRevision) continue;
    const wanted = await hashOf(etcd, revision);
    const found = await store.hashKv(revision);
    assert.ok(typeof found === "object");
    const context = `revision ${revision}, compacted ${store.compactRevision}`;
    assert.equal(found.hash, wanted["hash"], context);
    assert.equal(found.compactRevision, wanted["compact_revision"] ?? 0, context);
  }
}
