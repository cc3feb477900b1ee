/** The Lock and Election services of one member, with time under the test's control. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "#errors";
import { LocalCall, wholeMessages } from "#grpc";
import {
  CampaignRequestSchema,
  CampaignResponseSchema,
  decodeMessage,
  decodeRangeResponse,
  encodeLeaseGrantRequest,
  encodeLeaseRevokeRequest,
  encodeMessage,
  keyValueKey,
  LeaderRequestSchema,
  LeaderResponseSchema,
  LockRequestSchema,
  LockResponseSchema,
  marshal,
  ProclaimRequestSchema,
  ResignRequestSchema,
  UnlockRequestSchema,
} from "#wire";
import { range, Service, type StreamRecord } from "./harness.ts";

const name = Buffer.from("n");

async function withLeases(...ids: bigint[]): Promise<Service> {
  const service = await Service.open();
  for (const id of ids) {
    const request = marshal(encodeLeaseGrantRequest, { id, ttlSeconds: 600 });
    await service.ok("/etcdserverpb.Lease/LeaseGrant", request);
  }
  return service;
}

/** Starts a call that may block, and lets it go as far as it can. */
async function begin(service: Service, path: string, request: Buffer): Promise<StreamRecord> {
  const record = service.stream(path);
  record.send(request);
  record.call.halfClose();
  await service.pass(500);
  return record;
}

const lock = (service: Service, lease: bigint) =>
  begin(service, "/v3lockpb.Lock/Lock", encodeMessage(LockRequestSchema, { name, lease }));

const unlock = (service: Service, key: string) =>
  service.ok(
    "/v3lockpb.Lock/Unlock",
    encodeMessage(UnlockRequestSchema, { key: Buffer.from(key) }),
  );

const campaign = (service: Service, lease: bigint, value: string) =>
  begin(
    service,
    "/v3electionpb.Election/Campaign",
    encodeMessage(CampaignRequestSchema, { name, lease, value: Buffer.from(value) }),
  );

const revoke = (service: Service, id: bigint) =>
  service.ok("/etcdserverpb.Lease/LeaseRevoke", marshal(encodeLeaseRevokeRequest, { id }));

const heldKey = async (record: StreamRecord) =>
  decodeMessage(LockResponseSchema, await record.next()).key.toString();

async function queueOf(service: Service): Promise<string[]> {
  const bytes = await service.ok("/etcdserverpb.KV/Range", range({ key: "n/", rangeEnd: "n0" }));
  return decodeRangeResponse(bytes).kvs.map((kv) => keyValueKey(kv));
}

test("lock: waiters get it one at a time, in order of arrival (LO-01, LO-02)", async () => {
  const service = await withLeases(0xcn, 0xbn, 0xan);
  assert.equal(await heldKey(await lock(service, 0xcn)), "n/c");
  const second = await lock(service, 0xbn);
  const third = await lock(service, 0xan);
  assert.equal(await heldKey(await lock(service, 0xcn)), "n/c", "the holder may ask again");
  assert.deepEqual([second.messages, third.messages], [[], []]);
  await unlock(service, "n/c");
  assert.equal(await heldKey(second), "n/b");
  await service.pass(500);
  assert.deepEqual(third.messages, []);
  await revoke(service, 0xbn);
  assert.equal(await heldKey(third), "n/a");
});

test("lock: a waiter that gives up leaves the queue, and the next keeps waiting", async () => {
  const service = await withLeases(1n, 2n, 3n);
  await lock(service, 1n);
  const second = await lock(service, 2n);
  const third = await lock(service, 3n);
  second.call.cancel();
  await service.pass(500);
  assert.deepEqual(await queueOf(service), ["n/1", "n/3"]);
  assert.deepEqual(third.messages, []);
  await unlock(service, "n/1");
  assert.equal(await heldKey(third), "n/3");
});

test("lock and campaign: a waiter's lease is revoked → its call fails while the lock is still held", async () => {
  const service = await withLeases(1n, 2n, 3n);
  await lock(service, 1n);
  const waiters = [await lock(service, 2n), await campaign(service, 3n, "v")];
  for (const id of [2n, 3n]) await revoke(service, id);
  assert.deepEqual(await Promise.all(waiters.map((waiter) => waiter.ended())), [
    { code: Code.UNKNOWN, message: "mutex: session is expired" },
    { code: Code.UNKNOWN, message: "election: not leader" },
  ]);
});

for (const [kind, contend] of [
  ["lock", lock],
  ["campaign", (service: Service, lease: bigint) => campaign(service, lease, "v")],
] as const) {
  for (const leaver of [0, 1]) {
    test(`${kind}: two calls wait with the same lease, and call ${leaver + 1} is canceled → the other call succeeds`, async () => {
      const service = await withLeases(1n, 2n);
      await contend(service, 1n);
      const calls = [await contend(service, 2n), await contend(service, 2n)];
      calls[leaver]?.call.cancel();
      await service.pass(500);
      assert.deepEqual(await queueOf(service), ["n/1", "n/2"]);
      await unlock(service, "n/1");
      assert.deepEqual(await calls[1 - leaver]?.ended(), { code: Code.OK, message: "" });
    });

    test(`${kind}: two calls wait with the same lease and both are canceled, call ${leaver + 1} first → their key is deleted`, async () => {
      const service = await withLeases(1n, 2n);
      await contend(service, 1n);
      const calls = [await contend(service, 2n), await contend(service, 2n)];
      for (const at of [leaver, 1 - leaver]) {
        calls[at]?.call.cancel();
        await service.pass(500);
      }
      assert.deepEqual(await queueOf(service), ["n/1"]);
    });
  }
}

test("lock: a call is canceled at any step → it leaves no key behind, and never deletes the holder's key", async () => {
  const service = await withLeases(1n);
  const outcomes = new Set<string>();
  for (const isHeld of [false, true]) {
    for (let rounds = 0; rounds < 12; rounds += 1) {
      if (isHeld) await lock(service, 1n);
      const path = "/v3lockpb.Lock/Lock";
      const method = service.rpc.methods.get(path);
      assert.ok(method);
      let isGranted = false;
      const receiver = wholeMessages(
        () => (isGranted = true),
        () => undefined,
      );
      const caller = { peer: { address: "", isTls: false }, metadata: [], deadlineMs: Infinity };
      const call = new LocalCall({ path, method }, caller, receiver);
      call.request(encodeMessage(LockRequestSchema, { name, lease: 1n }));
      for (let round = 0; round < rounds; round += 1) await service.round();
      call.cancel();
      await service.pass(500);
      assert.deepEqual(await queueOf(service), isHeld || isGranted ? ["n/1"] : []);
      outcomes.add(`${isHeld} ${isGranted}`);
      await unlock(service, "n/1");
    }
  }
  assert.equal(outcomes.size, 4, "calls were canceled both before and after their grant");
});

test("lock: without a lease it is held for 60 seconds", async () => {
  const service = await withLeases();
  const key = await heldKey(await lock(service, 0n));
  await service.pass(58_000);
  assert.deepEqual(await queueOf(service), [key]);
  await service.pass(3_000);
  assert.deepEqual(await queueOf(service), []);
});

test("lock: a stopping member ends waiting calls with Unavailable", async () => {
  const service = await withLeases(1n, 2n);
  await lock(service, 1n);
  const waiter = await lock(service, 2n);
  service.rpc.drain();
  assert.equal((await waiter.ended()).code, Code.UNAVAILABLE);
});

test("lock: a stopping member sends a waiter of Go's client on → its key is deleted", async () => {
  const service = await withLeases(1n, 2n);
  await lock(service, 1n);
  const waiter = service.stream("/v3lockpb.Lock/Lock", ["client-api-version", "3.7"]);
  waiter.send(encodeMessage(LockRequestSchema, { name, lease: 2n }));
  waiter.call.halfClose();
  await service.pass(500);
  service.rpc.drain();
  assert.match((await waiter.ended()).message, /no connection available/);
  assert.deepEqual(await queueOf(service), ["n/1"]);
});

test("election: observers see each leader and value once (EL-01, EL-02, EL-03, EL-04, EL-05)", async () => {
  const service = await withLeases(1n, 2n);
  const path = (method: string) => `/v3electionpb.Election/${method}`;
  const byName = encodeMessage(LeaderRequestSchema, { name });
  const valueOf = (bytes: Buffer) =>
    decodeMessage(LeaderResponseSchema, bytes).kv?.value.toString();
  const observer = await begin(service, path("Observe"), byName);
  const none = await service.call(path("Leader"), byName);
  assert.deepEqual(none, { code: Code.UNKNOWN, message: "election: no leader" });

  const won = await (await campaign(service, 1n, "a")).next();
  const { leader } = decodeMessage(CampaignResponseSchema, won);
  const second = await campaign(service, 2n, "b");
  const proclaim = encodeMessage(ProclaimRequestSchema, { leader, value: Buffer.from("a2") });
  await service.ok(path("Proclaim"), proclaim);
  assert.equal(valueOf(await service.ok(path("Leader"), byName)), "a2");
  assert.deepEqual(second.messages, []);
  await service.ok(path("Resign"), encodeMessage(ResignRequestSchema, { leader }));
  await second.next();
  const late = await service.call(path("Proclaim"), proclaim);
  assert.deepEqual(late, { code: Code.UNKNOWN, message: "election: not leader" });
  await service.pass(500);
  assert.deepEqual(observer.messages.map(valueOf), ["a", "a2", "b"]);
});
