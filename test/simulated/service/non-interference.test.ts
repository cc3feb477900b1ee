/**
 * No information leaks without permission: two stores that differ only in what the caller may not
 * read must give it the same responses. docs/reference/permissions.md lists what it can learn;
 * the stores are equal in that.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import {
  decodeMessage,
  encodeMessage,
  LeaseLeasesResponseSchema,
  METHOD_SCHEMAS,
  StatusResponseSchema,
} from "#wire";
import { authRequest, grant, READ, request, type Request } from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";
import { numberFromEnv } from "../../support/harness/process.ts";
import { GuardedStore } from "./guarded-store.ts";
import { randomRequest, REQUEST_BYTES_MAX, TXN, VALUES } from "./random-requests.ts";

const SEED = numberFromEnv("SEED", 1);
const STEPS = numberFromEnv("DIFF_RUNS", 900);
/** Event-loop iterations after which a stream or a blocked lock call has sent all that it will. */
const ROUNDS = 40;
const QUOTA_BYTES = 64 * 1024;
const WITH_KEYS = /\.(KV|Watch|Lease|Lock|Election)\//;
const BASIC = [METHODS.range.path, METHODS.put.path, METHODS.deleteRange.path];

type Side = 0 | 1;

function put(key: string, value: string, lease = 0n): Request {
  return request(METHODS.put, { key: Buffer.from(key), value: Buffer.from(value), lease });
}

/** Opens one of two stores that differ only in keys, users and roles that the caller cannot see. */
async function openStore(side: Side, quotaBytes: number): Promise<GuardedStore> {
  const settings = { requestBytesMax: REQUEST_BYTES_MAX, quotaBytes };
  const store = await GuardedStore.open({ settings });
  const value = VALUES[side] as string;
  for (const sent of [
    ...[7n, 8n].map((id) => request(METHODS.leaseGrant, { id, ttl: 600n })),
    put("own/a", "left", 8n),
    put("pub/a", "left"),
    request(METHODS.compact, { revision: 3n }),
    put("drop/a", value),
    put("secret/a", value),
    put(side === 0 ? "secret/b" : "secret/c", value, 7n),
    put(side === 0 ? "secret/a" : "secret/d", value),
    authRequest({ type: "userAdd", name: value, password: "unguessed" }),
    authRequest({ type: "roleAdd", name: value }),
    grant(value, READ, `secret/${value}`),
  ]) {
    await store.must(sent);
  }
  return store;
}

/** What the caller sees of one call, during which a hidden key changes. */
async function observe(
  store: GuardedStore,
  side: Side,
  sent: Request,
  token: string | undefined,
): Promise<{ status: string | undefined; messages: string[] }> {
  // Reset the write-only key, or the caller's writes would soon make it equal in both stores.
  if (token === store.ann && sent.bytes.includes("drop/")) {
    await store.send(put("drop/a", VALUES[side] as string), store.root);
  }
  const open = store.start(sent, token);
  const settle = async (isDone: () => boolean): Promise<void> => {
    for (let round = 0; round < ROUNDS && !isDone(); round += 1) await store.service.round();
  };
  await settle(() => open.status !== undefined);
  const { status } = open;
  if (status === undefined) {
    await store.send(put(`secret/watched-${side}`, VALUES[side] as string), store.root);
    await settle(() => false);
    open.call.cancel();
    await settle(() => false);
  }
  return { status, messages: open.messages.map((bytes) => comparable(sent.path, bytes)) };
}

/** A response as hex, without what any user may learn: the revision and the store's size. */
function comparable(path: string, bytes: Buffer): string {
  if (path === METHODS.status.path) {
    const status = decodeMessage(StatusResponseSchema, bytes);
    const sizeless = { ...status, dbSize: 0n, dbSizeInUse: 0n };
    return encodeMessage(StatusResponseSchema, sizeless).toString("hex");
  }
  if (METHOD_SCHEMAS[path]?.[1].fields["header"]?.[0] !== 1) return bytes.toString("hex");
  const end = 2 + (bytes[1] ?? 0);
  const { header } = decodeMessage(LeaseLeasesResponseSchema, bytes.subarray(0, end));
  return `${header?.clusterId} ${header?.memberId} ${header?.raftTerm} ${bytes.toString("hex", end)}`;
}

/** Resolves to the statuses that were seen. */
async function compare(
  [left, right]: readonly [GuardedStore, GuardedStore],
  steps: number,
  tokenOf: (store: GuardedStore, isForged: boolean) => string | undefined,
): Promise<string> {
  const prng = new Prng(SEED);
  const all = [...left.service.rpc.methods.keys()];
  const withKeys = all.filter((path) => WITH_KEYS.test(path));
  const statuses = new Set<string | undefined>();
  for (let step = 0; step < steps; step += 1) {
    // Call every method in turn, interleaved with random methods that access keys.
    const inTurn = all[Math.floor(step / 4) % all.length] ?? "";
    const path = [inTurn, prng.pick(withKeys), prng.pick(BASIC), TXN][step % 4] ?? "";
    const sent = { path, bytes: randomRequest(prng, path) };
    const isForged = prng.below(10) === 0;
    const seen = await observe(left, 0, sent, tokenOf(left, isForged));
    const what = `SEED=${SEED}, step ${step}: ${path} ${sent.bytes.toString("hex", 0, 200)}`;
    assert.deepEqual(await observe(right, 1, sent, tokenOf(right, isForged)), seen, what);
    statuses.add(seen.status);
  }
  assert.deepEqual([...left.service.fatal, ...right.service.fatal], []);
  return [...statuses].join("\n");
}

test("non-interference: an anonymous client, any method → the same responses from different stores", async () => {
  const stores = [await openStore(0, QUOTA_BYTES), await openStore(1, QUOTA_BYTES)] as const;
  // An anonymous client must not even learn the leases, or that a store is close to its quota.
  await stores[1].must(request(METHODS.leaseRevoke, { id: 8n }));
  for (let at = 0; at < 6; at += 1) await stores[1].must(put(`pub/${at}`, "v".repeat(9_000)));
  const seen = await compare(stores, STEPS, (_, isForged) => (isForged ? "forged.1" : undefined));
  for (const text of ["user name is empty", "invalid auth token", "too many op", "nest too deep"]) {
    assert.ok(seen.includes(text), `no request got "${text}"`);
  }
});

test("non-interference: a user with few rights, any method → the same responses, also under NOSPACE", async () => {
  const stores = [await openStore(0, 0), await openStore(1, 0)] as const;
  const seen = await compare(stores, STEPS, ({ ann }) => ann);
  for (const text of ["OK", "permission denied", "too many op", "too large", "compacted"]) {
    assert.ok(seen.includes(text), `no request got "${text}"`);
  }
  for (const store of stores) await store.must(request(METHODS.alarm, { action: 1, alarm: 1 }));
  assert.match(await compare(stores, STEPS / 4, ({ ann }) => ann), /space exceeded/);
});
