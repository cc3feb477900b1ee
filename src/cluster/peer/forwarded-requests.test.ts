/** Peer RPCs other than Raft messages: client, server and error mapping. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { errors, type EtcdError } from "#errors";
import { openHttpClient, systemClock, systemTimers } from "#host";
import { readAll } from "#io";
import type { LostMember, PeerMember } from "#peer-api";
import {
  CLUSTER_ID,
  connected,
  startTestMember,
  type TestMember,
} from "../../../test/support/fixtures/peer.ts";
import { LEASE_TIMES_TARGET } from "./forwarded-requests.ts";
import { fetchCluster, fetchDowngradeEnabled, fetchVersions } from "./index.ts";
import { ANSWER_BYTES_MAX, FORWARDED_CONCURRENCY, FORWARDED_CONCURRENCY_MAX } from "./limits.ts";
import { decodeMembers, encodeMembers } from "./members-json.ts";
import type { TransportMetrics } from "./metrics.ts";
import { clockDifferenceSeconds } from "./prober.ts";

async function startPair(t: TestContext): Promise<[TestMember, TestMember]> {
  const a = await startTestMember(t, 0xan);
  const b = await startTestMember(t, 0xbn);
  a.peers.network.add(b.id, [b.url]);
  return [a, b];
}

async function ask(
  t: TestContext,
  url: string,
  options: { method?: string; target: string; headers?: Record<string, string>; body?: Buffer },
) {
  const http = openHttpClient();
  t.after(() => http.close());
  const answer = await http.request({
    method: "GET",
    headers: {},
    url,
    connectTimeoutMs: 1000,
    answerTimeoutMs: 1000,
    ...options,
  });
  const text = (await readAll(answer.body, 100_000, 1000)).toString("utf8");
  return { status: answer.status, headers: answer.headers, text };
}

test("ForwardedRequests: keepAlive returns the TTL or the peer's error (PE-09)", async (t) => {
  const [a, b] = await startPair(t);
  const leases: bigint[] = [];
  b.handler.renew = (leaseId) => {
    leases.push(leaseId);
    return Promise.resolve(60);
  };
  const leaseId = -1n;
  assert.equal(await a.peers.network.keepAlive(b.id, leaseId), 60);
  assert.deepEqual(leases, [leaseId]);
  const refusals: readonly (readonly [EtcdError, EtcdError])[] = [
    [errors.LeaseNotFound, errors.LeaseNotFound],
    [errors.NotPrimaryLessor, errors.NotPrimaryLessor],
    [errors.TimeoutWaitAppliedIndex, errors.Timeout],
    [errors.NoLeader, errors.NoLeader],
  ];
  for (const [given, heard] of refusals) {
    b.handler.renew = () => Promise.reject(given);
    await assert.rejects(a.peers.network.keepAlive(b.id, 1n), (error) => error === heard);
  }
  const target = "/leases";
  const refused = (body: Buffer) => ask(t, b.url, { method: "POST", target, body });
  b.handler.renew = () => Promise.reject(errors.LeaseNotFound);
  assert.deepEqual((({ status, text }) => ({ status, text }))(await refused(Buffer.alloc(0))), {
    status: 404,
    text: "lease not found\n",
  });
  assert.equal((await refused(Buffer.alloc(65 * 1024))).status, 400);
  b.handler.renew = () => Promise.reject(errors.TimeoutWaitAppliedIndex);
  const late = await refused(Buffer.alloc(0));
  assert.equal(late.status, 408);
  assert.equal(late.text, "waiting for node to catch up its applied index has timed out\n");
});

test("ForwardedRequests: 1,000 simultaneous renewals all succeed, with limited concurrency (PE-09)", async (t) => {
  // Regression: each renewal opened a connection, and the leader accepts only 128. Renewals sent
  // through a follower timed out and the leases expired.
  const [a, b] = await startPair(t);
  const held: ((ttlSeconds: number) => void)[] = [];
  b.handler.renew = () => new Promise((answer) => held.push(answer));
  const renewals = () => Array.from({ length: 1_000 }, () => a.peers.network.keepAlive(b.id, 1n));
  const all = Promise.all(renewals());
  const turn = () => new Promise((go) => setImmediate(go));
  while (held.length < FORWARDED_CONCURRENCY) await turn();
  // Leave ample time for any further request to arrive.
  for (let turns = 0; turns < 500; turns += 1) await turn();
  assert.equal(held.length, FORWARDED_CONCURRENCY);
  b.handler.renew = () => Promise.resolve(60);
  for (const answer of held) answer(60);
  assert.ok((await all).every((ttlSeconds) => ttlSeconds === 60));
  await b.kill();
  const late = await Promise.allSettled(renewals());
  assert.ok(late.every(({ status }) => status === "rejected"));
});

test("ForwardedRequests: a distant member gets more renewals at a time", async (t) => {
  const [a, b] = await startPair(t);
  b.peers.network.add(a.id, [a.url]);
  await connected(a, b);
  const [metrics] = a.peers.metrics() as [TransportMetrics];
  for (const ms of [150, 150]) metrics.observeRoundTrip(ms);
  const all = Promise.withResolvers<number>();
  let arrived = 0;
  b.handler.renew = () => {
    arrived += 1;
    if (arrived === FORWARDED_CONCURRENCY_MAX) all.resolve(60);
    return all.promise;
  };
  const renewals = Array.from({ length: 40 }, () => a.peers.network.keepAlive(b.id, 1n));
  assert.ok((await Promise.all(renewals)).every((ttlSeconds) => ttlSeconds === 60));
});

test("ForwardedRequests: one failed request does not fail queued lease renewals if the member responds", async (t) => {
  const [a, b] = await startPair(t);
  const { network } = a.peers;
  const renewed = Promise.withResolvers<number>();
  const name = "n".repeat(ANSWER_BYTES_MAX);
  b.handler.renew = () => renewed.promise;
  b.handler.promoted = async () => b.handler.members().map((member) => ({ ...member, name }));
  const tooLarge = network.promote(b.id, 9n);
  const renewals = Promise.allSettled(
    Array.from({ length: 2 * FORWARDED_CONCURRENCY }, () => network.keepAlive(b.id, 1n)),
  );
  await assert.rejects(tooLarge);
  renewed.resolve(60);
  for (const result of await renewals) assert.deepEqual(result, { status: "fulfilled", value: 60 });
});

test("ForwardedRequests: leaseTimes returns TTLs and binary keys, or LeaseNotFound (PE-10)", async (t) => {
  const [a, b] = await startPair(t);
  assert.deepEqual(await a.peers.network.leaseTimes(b.id, 5n, true), b.handler.lease);
  b.handler.lease = { ttlSeconds: -1, grantedTtlSeconds: 0, keys: [] };
  await assert.rejects(
    a.peers.network.leaseTimes(b.id, 5n, true),
    (error) => error === errors.LeaseNotFound,
  );
});

// Regression: 5 MB of key names exceeded the response limit. The follower retried until its client
// timed out, and the leader rebuilt the list each time.
test("ForwardedRequests: leaseTimes returns all keys of a very large lease (PE-10)", async (t) => {
  const [a, b] = await startPair(t);
  const keys = Array.from({ length: 5_000 }, (_, at) => String(at).padStart(1_000, "k"));
  b.handler.lease = { ttlSeconds: 7, grantedTtlSeconds: 60, keys };
  assert.deepEqual(await a.peers.network.leaseTimes(b.id, 5n, true), b.handler.lease);
});

test("ForwardedRequests: an empty response with status 200 → an error, not an expired lease (PE-09, PE-10)", async (t) => {
  const [a, b] = await startPair(t);
  b.route = (_request, response) => response.send(200, {}, "");
  await assert.rejects(a.peers.network.keepAlive(b.id, 7n), /not about this lease/);
  await assert.rejects(a.peers.network.leaseTimes(b.id, 7n, true), /not about this lease/);
});

test("ForwardedRequests: many simultaneous TTL queries share requests, and each gets its own answer", async (t) => {
  const [a, b] = await startPair(t);
  b.handler.leaseTimesForPeer = async (id) => ({
    ttlSeconds: id % 3n === 0n ? -1 : Math.abs(Number(id)),
    grantedTtlSeconds: 900,
    keys: [],
  });
  const ids = Array.from({ length: 300 }, (_, at) => BigInt(at - 100));
  const askAll = () =>
    Promise.all(
      ids.map((id) =>
        a.peers.network.leaseTimes(b.id, id, false).then(
          ({ ttlSeconds, grantedTtlSeconds }) => [ttlSeconds, grantedTtlSeconds],
          (error) => error,
        ),
      ),
    );
  const wanted = ids.map((id) => (id % 3n ? [Math.abs(Number(id)), 900] : errors.LeaseNotFound));
  const { handle } = b.peers;
  let requests = 0;
  let hasRoute = true;
  b.route = (request, response) => {
    if (request.path.includes("lease")) requests += 1;
    if (hasRoute || request.path !== LEASE_TIMES_TARGET) return handle(request, response);
    return response.send(404, {}, "404 page not found\n");
  };
  assert.deepEqual(await askAll(), wanted);
  assert.ok(requests < 10, `${requests} requests`);

  const { leaseTimesForPeer } = b.handler;
  b.handler.leaseTimesForPeer = () => Promise.reject(errors.NotPrimaryLessor);
  assert.ok((await askAll()).every((outcome) => outcome === errors.NotPrimaryLessor));
  b.handler.leaseTimesForPeer = leaseTimesForPeer;

  // etcd has only the route for one lease.
  hasRoute = false;
  assert.deepEqual(await askAll(), wanted);
  requests = 0;
  assert.deepEqual(await askAll(), wanted);
  assert.equal(requests, ids.length);
});

test("Router: a time-to-live request without a lease → not found (PE-10)", async (t) => {
  const b = await startTestMember(t, 0xbn);
  b.handler.lease = { ttlSeconds: -1, grantedTtlSeconds: 0, keys: [] };
  const request = { method: "POST", target: "/leases/internal", body: Buffer.alloc(0) };
  assert.equal((await ask(t, b.url, request)).status, 404);
});

test("ForwardedRequests: promote returns the members or the leader's error (PE-07)", async (t) => {
  const [a, b] = await startPair(t);
  assert.deepEqual(await a.peers.network.promote(b.id, 2n ** 64n - 1n), b.handler.members());
  for (const refusal of [
    errors.MemberNotFound,
    errors.MemberLearnerNotReady,
    errors.MemberNotLearner,
    errors.NotLeader,
  ]) {
    b.handler.promoted = () => Promise.reject(refusal);
    await assert.rejects(a.peers.network.promote(b.id, 9n), (error) => error === refusal);
  }
  const status = async (target: string) => (await ask(t, b.url, { method: "POST", target })).status;
  assert.equal(await status("/members/promote/x"), 404);
  b.handler.promoted = () => Promise.reject(errors.MemberLearnerNotReady);
  assert.equal(await status("/members/promote/9"), 412);
});

test("ForwardedRequests: prepareRemoval reaches the member, but not from a stranger", async (t) => {
  const [a, b] = await startPair(t);
  const [row] = b.handler.members();
  b.handler.members = () => [];
  await assert.rejects(a.peers.network.prepareRemoval(b.id), /not a member/);
  const target = "/holdfast/members/prepare-removal";
  assert.notEqual((await ask(t, b.url, { method: "POST", target })).status, 200);
  assert.equal(b.handler.preparedRemovals, 0);
  b.handler.members = () => [{ ...row, id: a.id }];
  await a.peers.network.prepareRemoval(b.id);
  assert.equal(b.handler.preparedRemovals, 1);
});

test("ForwardedRequests: replace sends the member to be replaced, and returns the members with their learner flags", async (t) => {
  const [a, b] = await startPair(t);
  const lost = { id: 2n ** 64n - 3n, peerUrls: ["http://lost"], isLearner: true };
  const [first, ...others] = b.handler.members() as [PeerMember, ...PeerMember[]];
  const asked: LostMember[] = [];
  b.handler.replaced = (given) => {
    asked.push(given);
    return Promise.resolve([{ ...first, staysLearner: given.isLearner }, ...others]);
  };
  const { network } = a.peers;
  const staying = [{ ...first, staysLearner: true }, ...others];
  assert.deepEqual(await network.replace?.(b.id, lost), staying);
  assert.deepEqual(await network.replace?.(b.id, { ...lost, isLearner: false }), [
    first,
    ...others,
  ]);
  assert.deepEqual(
    asked.map(({ id, peerUrls, isLearner }) => ({ id, peerUrls, isLearner })),
    [lost, { ...lost, isLearner: false }],
  );
});

test("ForwardedRequests: hashKv returns the hash, or a revision or cluster ID error (PE-08)", async (t) => {
  const [a, b] = await startPair(t);
  const answer = await a.peers.network.hashKv(b.id, 8);
  assert.deepEqual(answer, { hash: 42, revision: 9, compactRevision: 3, hashRevision: 8 });
  for (const refusal of [errors.Compacted, errors.FutureRev]) {
    b.handler.hash = () => Promise.reject(refusal);
    await assert.rejects(a.peers.network.hashKv(b.id, 8), (error) => error === refusal);
  }
  b.handler.clusterId = 1n;
  await assert.rejects(
    a.peers.network.hashKv(b.id, 8),
    (error) => error === errors.ClusterIDMismatch,
  );
  const target = "/members/hashkv";
  assert.equal((await ask(t, b.url, { target, body: Buffer.from("{") })).status, 400);
});

test("fetchCluster, fetchVersions: return what the first reachable member reports (PE-06, PE-11, PE-12, PV-02, PV-04)", async (t) => {
  const [a, b] = await startPair(t);
  assert.deepEqual(await a.peers.network.versions(b.id), { server: "3.7.1", cluster: "3.7.0" });
  const http = openHttpClient();
  t.after(() => http.close());
  const options = { http, timeoutMs: 60_000 };
  const cluster = await fetchCluster(options, ["http://127.0.0.1:1", b.url]);
  assert.deepEqual([cluster.clusterId, cluster.members], [CLUSTER_ID, b.handler.members()]);
  assert.equal(await fetchDowngradeEnabled(options, b.url), false);
  assert.deepEqual(await fetchVersions(options, b.url), { server: "3.7.1", cluster: "3.7.0" });
  b.route = () => undefined;
  await assert.rejects(
    fetchCluster({ http, timeoutMs: 100 }, [b.url]),
    /cannot fetch the members of the cluster: .*no response within 100 ms/,
  );
});

test("ForwardedRequests: an unknown or unreachable member fails with the reason", async (t) => {
  const a = await startTestMember(t, 0xan);
  await assert.rejects(a.peers.network.versions(9n), /member 9 is not known/);
  a.peers.network.add(9n, ["http://127.0.0.1:1", "http://127.0.0.1:2"]);
  await assert.rejects(
    a.peers.network.keepAlive(9n, 1n),
    /cannot reach the member: http:\/\/127\.0\.0\.1:\d: ECONNREFUSED; .*ECONNREFUSED/,
  );
});

test("Prober: measures round-trip time and clock difference, and warns of skew (PE-05)", async (t) => {
  const often = {
    ...systemTimers,
    every: (_ms: number, run: () => void) => systemTimers.every(10, run),
  };
  const ahead = { ...systemClock, wallMs: () => systemClock.wallMs() + 10_000 };
  const a = await startTestMember(t, 0xan, { timers: often });
  const b = await startTestMember(t, 0xbn, { clock: ahead });
  a.peers.network.add(b.id, [b.url]);
  await a.log.line("clock skew with a peer");
  const [row] = a.peers.metrics();
  assert.ok((row?.roundTripSeconds.count ?? 0) >= 1);
  assert.ok(Math.abs((row?.clockDifferenceSeconds ?? 0) - 10) < 2);
  const { status, text } = await ask(t, b.url, { target: "/raft/probing" });
  assert.equal(status, 200);
  const health = JSON.parse(text) as { OK: boolean; Now: string };
  assert.equal(health.OK, true);
  assert.match(health.Now, /^\d{4}-\d\d-\d\dT[\d:.]+Z$/);
});

test("Router: an unknown path gets 404, and a wrong method 405 with an Allow header", async (t) => {
  const [, b] = await startPair(t);
  assert.equal((await ask(t, b.url, { target: "/v3/kv/range" })).status, 404);
  const refused = await ask(t, b.url, { method: "POST", target: "/members" });
  assert.deepEqual([refused.status, refused.headers["allow"]], [405, "GET"]);
  const headers = { "x-etcd-cluster-id": "1" };
  const raft = await ask(t, b.url, { method: "POST", target: "/raft", headers });
  assert.deepEqual([raft.status, raft.text], [412, "incompatible version\n"]);
});

test("encodeMembers, decodeMembers: keep 64-bit IDs, omit empty fields, reject bad input (PE-06)", () => {
  const peerUrls = ["http://a:1"];
  const rows = [
    { id: 2n ** 64n - 1n, name: "x", peerUrls, clientUrls: ["http://c:2"], isLearner: true },
    { id: 1n, name: "", peerUrls, clientUrls: [], isLearner: false },
  ];
  const text = encodeMembers(rows);
  assert.equal(
    text,
    '[{"id":18446744073709551615,"peerURLs":["http://a:1"],"isLearner":true,"name":"x",' +
      '"clientURLs":["http://c:2"]},{"id":1,"peerURLs":["http://a:1"]}]',
  );
  assert.deepEqual(decodeMembers(text), rows);
  for (const bad of [
    "{}",
    "[null]",
    '[{"id":"1"}]',
    '[{"id":0}]',
    "[1]",
    '[{"id":18446744073709551616}]',
  ]) {
    assert.throws(() => decodeMembers(bad), Error, bad);
  }
});

test("Prober: a delay on either side is no clock skew, and does not hide a larger one", () => {
  const seconds = [0, -4_000, 10_000, -14_000].map((ms) => clockDifferenceSeconds(ms, 4_000));
  assert.deepEqual(seconds, [0, 0, 10, -10]);
});

test("connectForCalls: a member gets a connection, a stranger none, and etcd has no route", async (t) => {
  const [a, b] = await startPair(t);
  const ignored = { onDrain() {}, onClose() {} };
  b.handler.acceptCalls = (caller, connection) => {
    const onData = (chunk: Buffer) =>
      chunk.length > 0 && connection.write(Buffer.from(`${caller.id} ${chunk.toString()}`));
    connection.events = { ...ignored, onData };
  };
  const refused = () => a.peers.network.connectForCalls(b.id, () => assert.fail("no upgrade"));
  await assert.rejects(refused(), /403.*the sender is not a member/);

  b.peers.network.add(a.id, [a.url]);
  const echo = Promise.withResolvers<string>();
  const isSupported = await a.peers.network.connectForCalls(b.id, (connection) => {
    const onData = (chunk: Buffer) => chunk.length > 0 && echo.resolve(chunk.toString());
    connection.events = { ...ignored, onData };
    connection.write(Buffer.from("hello"));
  });
  assert.deepEqual([isSupported, await echo.promise], [true, "10 hello"]);

  b.handler.admits = () => false;
  await assert.rejects(refused(), /412/);
  b.route = (_request, response) => response.send(404, {}, "404 page not found");
  assert.equal(await refused(), false);
});
