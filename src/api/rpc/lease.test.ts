import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import type { ServerStream } from "#grpc";
import {
  decodeLeaseKeepAliveResponse,
  encodeLeaseKeepAliveRequest,
  encodeMessage,
  LeaseTimeToLiveRequestSchema,
  LeaseTimeToLiveResponseSchema,
  marshal,
} from "#wire";
import { idleStream, RpcFixture, seen } from "../../../test/support/fixtures/rpc.ts";

const renewal = (id: bigint) => marshal(encodeLeaseKeepAliveRequest, { id });

test("LeaseKeepAlive: a failed renewal ends the stream with its error (LE-04, FR-32)", async () => {
  for (const error of [errors.NotPrimaryLessor, errors.Timeout, errors.NoLeader]) {
    const rpc = new RpcFixture();
    rpc.member.renewal = error;
    const stream = rpc.stream("Lease/LeaseKeepAlive");
    stream.call.send(renewal(5n));
    await rpc.settle();
    assert.deepEqual(stream.end, seen(error));
    assert.equal(stream.messages.length, 0);
  }
});

test("LeaseKeepAlive: the error also reaches a client that has half-closed (LE-04)", async () => {
  const rpc = new RpcFixture();
  rpc.member.holdsRenewals = true;
  const stream = rpc.stream("Lease/LeaseKeepAlive");
  stream.call.send(renewal(5n));
  stream.call.halfClose();
  await rpc.settle();
  assert.equal(stream.end, undefined);
  rpc.member.renewing[0]?.refused(errors.NotPrimaryLessor);
  await rpc.settle();
  assert.deepEqual(stream.end, seen(errors.NotPrimaryLessor));
});

test("LeaseKeepAlive: an unknown lease yields TTL 0, and the stream stays open (LE-04)", async () => {
  const rpc = new RpcFixture();
  rpc.member.renewal = { result: 0 };
  const stream = rpc.stream("Lease/LeaseKeepAlive");
  stream.call.send(renewal(5n));
  await rpc.settle();
  assert.equal(decodeLeaseKeepAliveResponse(stream.messages[0] as Buffer).ttlSeconds, 0);
  assert.equal(stream.end, undefined);
});

/** Regression: the paused stream resumed at once, so responses piled up until memory ran out. */
test("LeaseKeepAlive: requests are paused while the client reads no responses (LE-04)", () => {
  const state = { isPaused: false };
  const path = "/etcdserverpb.Lease/LeaseKeepAlive";
  const call: ServerStream = {
    ...idleStream(path),
    send: () => false,
    pauseMessages: () => void (state.isPaused = true),
    resumeMessages: () => void (state.isPaused = false),
  };
  const method = new RpcFixture().services.methods.get(path);
  assert.ok(method?.kind === "stream");
  method.handle(call);
  call.onMessage?.(renewal(5n));
  assert.equal(state.isPaused, true);
  call.onDrain?.();
  assert.equal(state.isPaused, false);
});

test("LeaseTimeToLive: returns the leader's answer or its error (LE-05)", async () => {
  const rpc = new RpcFixture();
  const request = encodeMessage(LeaseTimeToLiveRequestSchema, { ID: 5n, keys: true });
  rpc.member.times = { result: { ttlSeconds: 7, grantedTtlSeconds: 60, keys: ["a", "ÿ"] } };
  const answer = await rpc.ok("Lease/LeaseTimeToLive", request, LeaseTimeToLiveResponseSchema);
  assert.deepEqual([answer.TTL, answer.grantedTTL], [7n, 60n]);
  assert.deepEqual(
    answer.keys.map((key) => Buffer.from(key).toString("latin1")),
    ["a", "ÿ"],
  );
  rpc.member.times = errors.Timeout;
  const refused = await rpc.call("Lease/LeaseTimeToLive", request);
  assert.deepEqual({ code: refused.code, message: refused.message }, seen(errors.Timeout));
});

// Regression: an etcd leader answers a follower with LeaseNotFound, which made `lease timetolive`
// fail. Clients expect -1 for an expired lease, as the leader itself returns.
test("LeaseTimeToLive: LeaseNotFound from the leader becomes TTL -1 (LE-05)", async () => {
  const rpc = new RpcFixture();
  const request = encodeMessage(LeaseTimeToLiveRequestSchema, { ID: 5n });
  rpc.member.times = errors.LeaseNotFound;
  const answer = await rpc.ok("Lease/LeaseTimeToLive", request, LeaseTimeToLiveResponseSchema);
  assert.deepEqual([answer.ID, answer.TTL, answer.grantedTTL], [5n, -1n, 0n]);
});
