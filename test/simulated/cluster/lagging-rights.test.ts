/** Rights end while a member lags, restarts or forwards. sim/rights.test.ts adds random faults. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { errors } from "#errors";
import { fakeLogger } from "#fakes";
import type { CallOrigin } from "#grpc";
import { ClientLoad } from "#load";
import { openV2Api } from "#v2http";
import { FIELD_BYTES_MAX } from "../../../src/api/rpc/failover/forwarder.ts";
import { WatchSource } from "../../../src/api/rpc/failover/watch-source.ts";
import { httpRequest } from "../../support/fakes/http-request.ts";
import {
  authRequest,
  loginRequest,
  type Request,
  request,
  tokenIn,
} from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";
import { getOf, hangDisk, RANGE, setUp, WATCH, WATCH_K } from "./failover-world.ts";
import type { ClusterNode } from "./node.ts";
import { NodeCall } from "./node-call.ts";

const key = Buffer.from("k");
const EMPTY = Buffer.alloc(0);
const PUT_K = request(METHODS.put, { key });
const certified = (user: string) => ({
  peer: { address: `${user}:1`, isTls: true, certificateCommonName: user },
});

/** The users root and eve both have the role root. The key "k" has the lease 7. */
async function withUsers(t: TestContext) {
  const world = await setUp(t, 1, 3, { hasClientCertificates: true });
  const { cluster, caller, leader } = world;
  const send = (node: ClusterNode, { path, bytes }: Request, origin: Partial<CallOrigin>) =>
    caller.call(node, path, bytes, 20_000, origin);
  const asRoot = async (sent: Request): Promise<Buffer> => {
    const outcome = await cluster.settled(send(leader, sent, certified("root")));
    assert.ok("response" in outcome, JSON.stringify(outcome));
    return outcome.response;
  };
  await world.grant(7n);
  await cluster.put("k", "v", 7n);
  for (const name of ["root", "eve"]) {
    await asRoot(authRequest({ type: "userAdd", name, password: "pw" }));
    await asRoot(authRequest({ type: "userGrantRole", user: name, role: "root" }));
  }
  const enable = () => asRoot(authRequest({ type: "enable" }));
  /** Hangs the follower's disk until it forwards. */
  const untilForwarding = async (): Promise<void> => {
    hangDisk(world.follower);
    await asRoot(PUT_K);
    const { peerCalls } = world.follower.running;
    await cluster.until(() => peerCalls.forwardsTo !== undefined, "forwarding");
  };
  return { ...world, send, asRoot, enable, untilForwarding };
}

const ADMINISTRATION = [
  request(METHODS.compact, { revision: 2n }),
  request(METHODS.alarm, { action: 1, memberId: 9n, alarm: 1 }),
  request(METHODS.downgrade, { action: 1, version: "3.6" }),
  request(METHODS.memberAdd, { peerUrls: ["http://m9:2380"], isLearner: true }),
  request(METHODS.memberRemove, { id: 9n }),
  request(METHODS.memberUpdate, { id: 9n, peerUrls: ["http://m9:2380"] }),
  request(METHODS.memberPromote, { id: 9n }),
  request(METHODS.leaseRevoke, { id: 7n }),
  request(METHODS.leaseTimeToLive, { id: 7n, keys: true }),
];

for (const [name, change, error] of [
  ["the role root", { type: "userRevokeRole", name: "eve", role: "root" }, errors.PermissionDenied],
  [
    "a token",
    { type: "userChangePassword", name: "eve", password: "new" },
    errors.InvalidAuthToken,
  ],
] as const) {
  test(`rights: a follower has not heard that ${name} is revoked → it refuses administration and lease calls`, async (t) => {
    const { cluster, follower, send, asRoot, enable } = await withUsers(t);
    await enable();
    const token = tokenIn({ status: "OK", bytes: await asRoot(loginRequest("eve", "pw")) });
    // Members can be added only after all have been connected for a while.
    await cluster.run(6_000);
    const resume = hangDisk(follower);
    await asRoot(request(METHODS.put, { key: Buffer.from("other") }));
    await asRoot(authRequest(change));
    const calls = ADMINISTRATION.map((sent) =>
      send(follower, sent, { metadata: [{ name: "token", value: token }] }),
    );
    await cluster.run(10);
    resume();
    const outcomes = await cluster.settled(Promise.all(calls));
    assert.deepEqual(outcomes, Array(calls.length).fill({ error: error.message }));
  });
}

test("rights: a follower has not heard that the role root is revoked → the v2 API changes no member", async (t) => {
  const { cluster, follower, other, asRoot, enable } = await withUsers(t);
  await enable();
  await cluster.untilApplied();
  const { running: member, process } = follower;
  const host = { member, clock: process, timers: process, logger: fakeLogger() };
  const load = new ClientLoad({ ...host, slowMs: 300 });
  const v2 = openV2Api({ ...host, trustsCertificates: true, traffic: () => [], load });
  const resume = hangDisk(follower);
  await asRoot(request(METHODS.put, { key: Buffer.from("other") }));
  await asRoot(authRequest({ type: "userRevokeRole", name: "eve", role: "root" }));
  const path = `/v2/members/${other.id.toString(16)}`;
  const removal = v2.handle(
    httpRequest({ method: "DELETE", target: path, path, ...certified("eve") }),
  );
  await cluster.run(10);
  resume();
  assert.equal((await cluster.settled(Promise.resolve(removal)))?.status, 401);
});

test("rights: a follower has not heard that authentication is on → a write with a token does not run as its certificate's user", async (t) => {
  const { cluster, follower, send, asRoot, enable } = await withUsers(t);
  await asRoot(authRequest({ type: "userRevokeRole", name: "eve", role: "root" }));
  await cluster.untilApplied();
  const resume = hangDisk(follower);
  await asRoot(PUT_K);
  await enable();
  const token = tokenIn({ status: "OK", bytes: await asRoot(loginRequest("eve", "pw")) });
  const metadata = [{ name: "token", value: token }];
  assert.equal(follower.running.auth.store.isEnabled, false);
  const write = send(follower, PUT_K, { ...certified("root"), metadata });
  await cluster.run(10);
  resume();
  assert.deepEqual(await cluster.settled(write), { error: errors.UserEmpty.message });
});

test("rights: authentication is enabled while a member is down, and it can then only forward → it serves nothing itself", async (t) => {
  const { cluster, leader, follower, isolate, send, enable } = await withUsers(t);
  await cluster.untilApplied();
  await cluster.settled(follower.stop());
  await enable();
  cluster.network.cut(leader.host, follower.host);
  const { servingReport } = await cluster.settled(follower.start());
  await cluster.settled(servingReport.forwardsAtStart);
  assert.ok("response" in (await cluster.settled(send(follower, PUT_K, certified("eve")))));
  const local = [
    { path: "/etcdserverpb.Maintenance/Snapshot", bytes: EMPTY },
    request(METHODS.hashKv, {}),
    { path: RANGE, bytes: getOf(true) },
    { path: WATCH, bytes: WATCH_K },
  ];
  isolate(follower);
  await cluster.run(10_000);
  for (const sent of local)
    assert.ok("error" in (await cluster.settled(send(follower, sent, {}))), sent.path);
});

/** Opens eve's watch, and tells how many responses it has had and how it has ended. */
function watchOn(node: ClusterNode) {
  const seen = { responses: 0, end: "" };
  const events = {
    onMessage: () => (seen.responses += 1) > 0,
    onEnd: (error: string) => void (seen.end = error),
  };
  new NodeCall(node, WATCH, certified("eve"), events).send(WATCH_K);
  return seen;
}

test("rights: only the serving member knows that a certificate is revoked → forwarded calls fail, and streams end", async (t) => {
  const { cluster, leader, follower, other, send, enable, untilForwarding } = await withUsers(t);
  await enable();
  await untilForwarding();
  const watch = watchOn(follower);
  await cluster.until(() => watch.responses === 1, "the watch");
  for (const node of [leader, other]) node.revoked.add("eve");
  const outcome = await cluster.settled(send(follower, PUT_K, certified("eve")));
  assert.match(JSON.stringify(outcome), /refuses the client certificate/);
  await cluster.until(() => watch.end !== "", "the end of the watch", 1_000);
  assert.match(watch.end, /refuses the client certificate/);
});

test("rights: a call has long certificates and the longest metadata → it is still forwarded", async (t) => {
  const { cluster, follower, send, untilForwarding } = await withUsers(t);
  await untilForwarding();
  const names = ["token", "authorization", "grpcgateway-accept"];
  const metadata = names.map((name) => ({ name, value: "x".repeat(FIELD_BYTES_MAX) }));
  // In the simulator, the host stands for the certificates.
  const peer = { ...certified("eve").peer, address: `${"e".repeat(8_000)}:1` };
  const outcome = await cluster.settled(send(follower, PUT_K, { peer, metadata }));
  assert.ok("response" in outcome, JSON.stringify(outcome));
});

test("rights: a member that forwards a watch is removed, and does not notice → it gets no more events", async (t) => {
  const { cluster, leader, follower, other, asRoot, untilForwarding } = await withUsers(t);
  await untilForwarding();
  const watch = watchOn(follower);
  await cluster.until(() => watch.responses === 1, "the watch");
  // Left to itself, the member would take the watch back.
  t.mock.method(WatchSource.prototype, "check", () => 0);
  for (const { running } of [leader, other]) running.isRemovedMember = (id) => id === follower.id;
  await cluster.run(200);
  await asRoot(PUT_K);
  await cluster.run(1_000);
  assert.equal(watch.responses, 1);
});
