/** The Quota service and request rates on one member, with time under the test's control. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { HttpResponse, LogFields, Logger } from "#io";
import { ClientLoad } from "#load";
import { openV2Api } from "#v2http";
import {
  EMPTY_QUOTA,
  encodeLeaseKeepAliveRequest,
  encodeMessage,
  LockRequestSchema,
  marshal,
  quotaMessageOf,
  QuotaSetRequestSchema,
  type QuotaSpec,
} from "#wire";
import { authRequest, DENIED, NO_USER, type Request, request } from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";
import { GuardedStore } from "./guarded-store.ts";

const OVER_RATE = /^8 holdfast: request rate quota exceeded: user "ann" is over its limit of 2 /;

function quota(method: "Set" | "Delete" | "List", spec: Partial<QuotaSpec> = {}): Request {
  const bytes = encodeMessage(QuotaSetRequestSchema, quotaMessageOf({ ...EMPTY_QUOTA, ...spec }));
  return { path: `/holdfastpb.Quota/Quota${method}`, bytes };
}

const put = (key: string) => request(METHODS.put, { key: Buffer.from(key) });

function loggerInto(warnings: LogFields[]): Logger {
  const logger: Logger = {
    debug() {},
    info() {},
    warn: (message, fields) => void warnings.push({ message, ...fields }),
    error() {},
    isEnabled: () => false,
    child: () => logger,
  };
  return logger;
}

test("quota methods: a stranger or a user without the root role → denied, with no log entry", async () => {
  const store = await GuardedStore.open();
  await store.must(quota("Set", { prefix: "secret/", keysMax: 1 }));
  await store.must(put("secret/1"));
  await store.service.pass(1_000);
  const { member } = store.service;
  const before = member.status().raftIndex;
  const spec = { prefix: "secret/", keysMax: 5 };
  for (const sent of [quota("Set", spec), quota("Delete", spec), quota("List"), put("secret/2")]) {
    assert.equal((await store.send(sent, undefined)).status, NO_USER);
    assert.equal((await store.send(sent, store.ann)).status, DENIED);
  }
  assert.match(
    (await store.send(quota("Delete"), store.root)).status,
    /^5 .*prefix "" has no quota/,
  );
  assert.match((await store.send(quota("Set"), store.root)).status, /^3 holdfast: invalid quota/);
  assert.equal(member.status().raftIndex, before);
});

test("prefix quota: concurrent writes → exactly as many succeed as fit, also after a crash", async () => {
  const store = await GuardedStore.open();
  await store.must(quota("Set", { prefix: "own/", keysMax: 10 }));
  const calls = Array.from({ length: 30 }, (_, at) => store.start(put(`own/${at}`), store.ann));
  await store.service.untilTrue(() => calls.every(({ status }) => status !== undefined));
  assert.equal(calls.filter(({ status }) => status === "OK").length, 10);
  assert.match(calls[29]?.status ?? "", /^9 holdfast: prefix quota exceeded: prefix "own\/"/);
  const before = store.service.member.quotas.list();
  await store.service.crash();
  assert.deepEqual(store.service.member.quotas.list(), before);
  const [finding] = store.service.member.findings(true);
  assert.equal(finding?.problem, 'the quota of prefix "own/" is used up: 10 of 10 keys');
});

test("rate quota: a user over its rate → refused, but renews leases, and others are served", async () => {
  const store = await GuardedStore.open();
  await store.must(request(METHODS.leaseGrant, { id: 7n, ttl: 60n }));
  await store.must(quota("Set", { user: "ann", requestsPerSecondMax: 2 }));
  // The steps of a lock are not counted again.
  const lock = encodeMessage(LockRequestSchema, { name: Buffer.from("own/lock"), lease: 7n });
  for (const sent of [put("own/1"), { path: "/v3lockpb.Lock/Lock", bytes: lock }]) {
    assert.equal((await store.send(sent, store.ann)).status, "OK");
  }
  assert.match((await store.send(put("own/1"), store.ann)).status, OVER_RATE);
  const bytes = marshal(encodeLeaseKeepAliveRequest, { id: 7n });
  const renewal = store.start({ path: "/etcdserverpb.Lease/LeaseKeepAlive", bytes }, store.ann);
  await store.service.untilTrue(() => renewal.messages.length > 0);
  await store.must(put("own/1"));
  await store.service.pass(1_000);
  assert.match(store.service.member.findings(true)[0]?.problem ?? "", /"ann" .* 3 of 2 per second/);
  assert.equal((await store.send(put("own/1"), store.ann)).status, "OK");
});

test("rate quota: root is over its own rate → it can still delete the quota", async () => {
  const store = await GuardedStore.open();
  await store.must(quota("Set", { user: "root", requestsPerSecondMax: 1 }));
  await store.must(put("a"));
  assert.match((await store.send(put("a"), store.root)).status, /^8 /);
  await store.must(quota("Delete", { user: "root" }));
  await store.must(put("a"));
});

test("rate quota: authentication is off → applies to the certificate's name, in v3 and v2", async (t) => {
  const store = await GuardedStore.open();
  const { service } = store;
  await store.must(quota("Set", { user: "ann", requestsPerSecondMax: 2 }));
  await store.must(authRequest({ type: "disable" }));
  const { member, time } = service;
  const options = { member, clock: time, timers: time, logger: loggerInto([]) };
  const load = new ClientLoad({ ...options, slowMs: 300 });
  const api = openV2Api({ ...options, load, traffic: () => [], trustsCertificates: true });
  t.after(() => api.close());
  const v2 = async (method: string, query: string): Promise<number> => {
    const path = "/v2/keys/a";
    const sent = { method, path, target: `${path}?${query}`, query: new URLSearchParams(query) };
    const rest = { peer: store.peer, headers: {}, body: Buffer.alloc(0), isWebSocket: false };
    const response = api.handle({ ...sent, ...rest, onGone: () => undefined });
    return (await service.until(response as Promise<HttpResponse>)).status;
  };
  for (let at = 0; at < 3; at += 1) await store.must(put("a"));
  store.peer = { ...store.peer, isTls: true, certificateCommonName: "ann" };
  await store.must(put("a"));
  assert.equal(await v2("PUT", "value=1&ttl=60"), 201);
  assert.match((await store.send(put("a"), undefined)).status, OVER_RATE);
  assert.equal(await v2("GET", ""), 429);
  assert.equal(await v2("GET", "wait=true&quorum=true"), 200, "this is a watch");
  assert.equal(await v2("PUT", "refresh=true&ttl=60&prevExist=true"), 200);
});

test("warn-only quotas: requests over the limits → served, counted, and logged once in ten seconds", async () => {
  const warnings: LogFields[] = [];
  const store = await GuardedStore.open({ logger: loggerInto(warnings) });
  await store.must(quota("Set", { prefix: "own/", keysMax: 1, isWarnOnly: true }));
  await store.must(quota("Set", { user: "ann", requestsPerSecondMax: 2, isWarnOnly: true }));
  for (const at of [1, 2, 3, 4]) {
    assert.equal((await store.send(put(`own/${at}`), store.ann)).status, "OK");
  }
  await store.service.pass(10_000);
  await store.must(put("own/5"));
  assert.deepEqual(store.service.member.quotas.exceeded, {
    refused: { bytes: 0, keys: 0, rate: 0 },
    warned: { bytes: 0, keys: 4, rate: 2 },
  });
  const logged = warnings.filter(({ message }) => message === "quota exceeded");
  assert.deepEqual(
    logged.map((line) => [line["detail"], line["not-logged"]]),
    [
      ['prefix "own/" holds 1 of 1 keys, and the write adds 1', 0],
      ['user "ann" is over its limit of 2 requests per second on this member', 0],
      ['prefix "own/" holds 4 of 1 keys, and the write adds 1', 2],
    ],
  );
});

test("prefix quota: the user may write but not read → the refusal says nothing of what is stored", async () => {
  const store = await GuardedStore.open();
  const putOf = (key: string, bytes: number) => ({
    key: Buffer.from(key),
    value: Buffer.alloc(bytes),
  });
  await store.must(request(METHODS.put, putOf("drop/a", 2)));
  await store.must(request(METHODS.put, putOf("drop/b", 8)));
  await store.must(quota("Set", { prefix: "drop/", bytesMax: 100, keysMax: 2 }));
  const writes = ["drop/a", "drop/b", "drop/new"].flatMap((key) => [
    request(METHODS.put, putOf(key, 1_000)),
    request(METHODS.txn, { success: [{ put: putOf(key, 1_000) }] }),
  ]);
  for (const write of writes) {
    const { status } = await store.send(write, store.ann);
    assert.match(status, /quota exceeded: prefix "drop\/" has no space for the write; \D*$/);
    assert.match((await store.send(write, store.root)).status, /holds \d+ of/);
  }
});
