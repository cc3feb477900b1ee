/** Permission is checked first: unauthorized requests have no effect, and rejections are logged. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { LogFields, Logger } from "#io";
import { decodeTxnResponse } from "#wire";
import {
  BAD_TOKEN,
  DENIED,
  grant,
  loginRequest,
  NO_USER,
  request,
  WRITE,
} from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";
import { GuardedStore } from "./guarded-store.ts";
import { nestedTxn, TXN } from "./random-requests.ts";

const key = Buffer.from("secret");

test("permission: unauthorized writes → no log entry, and no quota alarm", async () => {
  const store = await GuardedStore.open({ settings: { quotaBytes: 64 * 1024 } });
  const { member } = store.service;
  // The leader records that authentication is in use.
  await store.service.pass(1_000);
  const before = member.status().raftIndex;
  const put = { key, value: Buffer.alloc(100 * 1024) };
  for (const sent of [
    request(METHODS.put, put),
    request(METHODS.deleteRange, { key }),
    request(METHODS.txn, { failure: [{ put }] }),
  ]) {
    assert.equal((await store.send(sent, undefined)).status, NO_USER);
    assert.equal((await store.send(sent, store.ann)).status, DENIED);
  }
  assert.equal((await store.send({ path: TXN, bytes: nestedTxn(5) }, undefined)).status, "OK");
  await store.service.pass(200);
  assert.deepEqual([member.status().raftIndex, member.alarms()], [before, []]);
});

test("permission: a write is permitted only by a grant that the member has yet to apply → the member catches up and allows it", async (t) => {
  const store = await GuardedStore.open();
  const { member } = store.service;
  const held = t.mock.method(member, "readIndex", () => undefined);
  const write = store.start(request(METHODS.put, { key }), store.ann);
  held.mock.restore();
  await store.must(grant("ann", WRITE, "secret"));
  const [waiter] = held.mock.calls[0]?.arguments ?? [];
  waiter?.done();
  await store.service.untilTrue(() => write.status !== undefined);
  assert.equal(write.status, "OK");
});

test("permission: a grant of an unknown type → refused, and the role keeps its permission", async () => {
  const store = await GuardedStore.open();
  for (const type of [-1, 3]) {
    const { status } = await store.send(grant("ann", type, "own/", "own0"), store.root);
    assert.match(status, /invalid auth management/);
  }
  const put = request(METHODS.put, { key: Buffer.from("own/a") });
  assert.equal((await store.send(put, store.ann)).status, "OK");
});

test("txn: nested as deep as validation allows → applied, also for an anonymous client (TX-02)", async () => {
  const store = await GuardedStore.open();
  const deepest = { path: TXN, bytes: nestedTxn(128) };
  const applied = await store.must(deepest);
  assert.equal(decodeTxnResponse(applied.bytes).succeeded, true);
  assert.deepEqual(await store.send(deepest, undefined), applied);
  const deeper = await store.send({ path: TXN, bytes: nestedTxn(129) }, store.root);
  assert.match(deeper.status, /too many operations/);
});

test("txn: a write nested deeper than 128 levels, within --max-txn-ops → applied", async () => {
  const store = await GuardedStore.open({ txnOpsMax: 200 });
  const before = store.service.member.currentRevision;
  const put = request(METHODS.txn, { success: [{ put: { key } }] }).bytes;
  const { status } = await store.send({ path: TXN, bytes: nestedTxn(128, put) }, store.root);
  assert.deepEqual([status, store.service.member.currentRevision], ["OK", before + 1]);
});

test("rejected credentials → logged with their cause, ten lines a second, the rest counted", async () => {
  const lines: LogFields[] = [];
  const logger: Logger = {
    debug: () => undefined,
    info: () => undefined,
    warn: (message, fields) => void lines.push({ message, ...fields }),
    error: () => undefined,
    isEnabled: () => false,
    child: () => logger,
  };
  const store = await GuardedStore.open({ logger });
  const get = request(METHODS.range, { key, serializable: true });
  lines.length = 0;
  for (let count = 0; count < 50; count += 1) {
    assert.equal((await store.send(get, "a.b.c")).status, BAD_TOKEN);
  }
  await store.send(loginRequest("ann", "guess"), undefined);
  await store.service.pass(1_000);
  await store.send(get, "forged.1");
  assert.equal(lines.length, 12);
  assert.equal(lines[10]?.["cause"], "wrong password");
  assert.match(JSON.stringify(lines[1]), /invalid auth token.*not a simple token.*127\.0\.0\.1:1/);
  assert.match(JSON.stringify(lines[11]), /it is unknown.*"suppressed":40/);
  assert.doesNotMatch(JSON.stringify(lines), /guess|forged|a\.b\.c/);
});
