import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "#errors";
import { openMonitoring } from "#metrics-and-probes";
import { counter, gauge } from "#prometheus";
import { diagnose } from "#runbook";
import type { HttpResponse } from "#io";
import {
  encodeAlarmRequest,
  encodeCompactionRequest,
  encodeLeaseGrantRequest,
  marshal,
} from "#wire";
import { Service } from "./harness.ts";

async function setUp(minorVersion = 7) {
  const service = await Service.open();
  const monitoring = openMonitoring({
    member: service.member,
    timers: service.time,
    serverVersion: `3.${minorVersion}.1`,
    minorVersion,
    holdfastVersion: "0.1.0",
    metrics: [gauge("process_open_fds", "Open files.", () => 12)],
    variables: () => ({ cmdline: ["holdfast"] }),
  });
  const ask =
    (handler: typeof monitoring.handler) =>
    (target: string, method = "GET") => {
      const url = new URL(target, "http://localhost");
      const request = {
        method,
        target,
        isWebSocket: false,
        onGone: () => undefined,
        path: url.pathname,
        query: url.searchParams,
        headers: {},
        body: Buffer.alloc(0),
        peer: { address: "127.0.0.1:1", isTls: false },
      };
      return service.until(handler(request));
    };
  const alarm = (action: number, type: number) =>
    service.ok(
      "/etcdserverpb.Maintenance/Alarm",
      marshal(encodeAlarmRequest, { action, memberId: service.member.id, alarm: type }),
    );
  return {
    service,
    alarm,
    get: ask(monitoring.handler),
    getMetrics: ask(monitoring.metricsHandler),
  };
}

const answer = ({ status, body }: HttpResponse) => [status, String(body)];

test("monitoring: /health reports healthy, with a reason field only when emulating etcd 3.5 or later (HT-01)", async () => {
  const { get } = await setUp();
  assert.deepEqual(answer(await get("/health")), [200, '{"health":"true","reason":""}']);
  const older = await setUp(4);
  assert.deepEqual(answer(await older.get("/health")), [200, '{"health":"true"}']);
});

test("monitoring: /health names the alarm, unless it is excluded (HT-01, HT-03)", async () => {
  const { get, alarm } = await setUp();
  await alarm(1, 1);
  const sick = [503, '{"health":"false","reason":"ALARM NOSPACE"}'];
  assert.deepEqual(answer(await get("/health")), sick);
  assert.equal((await get("/health?exclude=NOSPACE")).status, 200);
  assert.deepEqual(answer(await get("/health?exclude=OTHER")), sick);
  await alarm(1, 2);
  assert.deepEqual(answer(await get("/health?exclude=NOSPACE")), [
    503,
    '{"health":"false","reason":"ALARM CORRUPT"}',
  ]);
});

test("monitoring: an alarm is raised twice and disarmed once → its gauge is 1, and then gone (HT-06)", async () => {
  const { get, alarm } = await setUp();
  const gauge = async () =>
    /^etcd_debugging_server_alarms\{.*\} (\d+)$/m.exec(String((await get("/metrics")).body))?.[1];
  await alarm(1, 1);
  await alarm(1, 1);
  assert.equal(await gauge(), "1");
  await alarm(2, 1);
  assert.equal(await gauge(), undefined);
});

test("monitoring: /health?serializable=true reads without a leader round (HT-02)", async () => {
  const { get } = await setUp();
  assert.equal((await get("/health?serializable=true")).status, 200);
});

test("monitoring: a stopped member is not healthy (HT-01)", async () => {
  const { get, service } = await setUp();
  service.disk.failNext("writeDurable", "EIO");
  const put = service.put({ key: "k" });
  await put;
  const [status, body] = answer(await get("/health"));
  assert.equal(status, 503);
  assert.match(String(body), /RAFT NO LEADER/);
  assert.equal(service.fatal.length, 1, "a failed write is fatal and never tried again");
});

test("monitoring: /livez and /readyz, alone, verbose and with exclusions (HT-04, HT-05)", async () => {
  const { get, alarm } = await setUp();
  assert.deepEqual(answer(await get("/livez")), [200, "ok\n"]);
  assert.deepEqual(answer(await get("/readyz")), [200, "ok\n"]);
  assert.deepEqual(answer(await get("/livez?verbose")), [200, "[+]serializable_read ok\nok\n"]);
  const names = ["data_corruption", "serializable_read", "linearizable_read", "non_learner"];
  const all = names.map((name) => `[+]${name} ok\n`).join("");
  assert.deepEqual(answer(await get("/readyz?verbose=true")), [200, `${all}ok\n`]);
  for (const name of names) assert.equal((await get(`/readyz/${name}`)).status, 200);
  assert.equal((await get("/readyz/nothing")).status, 404);
  await alarm(1, 2);
  const [status, body] = answer(await get("/readyz"));
  assert.equal(status, 503);
  assert.match(String(body), /\[-\]data_corruption failed: alarm activated: CORRUPT/);
  assert.equal((await get("/readyz?exclude=data_corruption")).status, 200);
  assert.equal((await get("/livez")).status, 200);
});

test("monitoring: a disk rollback fails the /readyz check time_travel (HT-05)", async (t) => {
  const { service, get } = await setUp();
  assert.deepEqual(answer(await get("/readyz/time_travel?verbose")), [
    200,
    "[+]time_travel ok\nok\n",
  ]);
  const finding = diagnose("rolled-back", { name: "default", evidence: "its log ends at 3" });
  t.mock.getter(service.member, "rollbackEvidence", () => "its log ends at 3");
  t.mock.method(service.member, "faults", () => [{ ...finding, isBlocking: true }]);
  assert.equal((await get("/readyz")).status, 503);
  const [status, body] = answer(await get("/readyz/time_travel"));
  assert.equal(status, 503);
  assert.match(String(body), /^\[-\]time_travel failed: .*its log ends at 3/);
  assert.equal((await get("/readyz?exclude=time_travel")).status, 200);
});

test("monitoring: a read hits a corrupt record → DataLoss, one CORRUPT alarm, and /health reports it (HT-01, MA-02)", async () => {
  const { get, alarm, service } = await setUp();
  await service.put({ key: "bad" });
  await service.put({ key: "good" });
  await service.until(service.backend.commit());
  assert.equal((await get("/health")).status, 200);
  const record = Buffer.from("00000000000000025f0000000000000000", "hex");
  service.storage.damage("key", record);
  const refused = { code: Code.DATA_LOSS, message: "etcdserver: corrupt cluster" };
  const before = service.member.status().raftIndex;
  for (let time = 0; time < 3; time += 1) {
    assert.deepEqual(await service.range({ key: "bad" }), refused);
    await service.untilTrue(() => service.member.alarms().length === 1);
  }
  assert.equal(service.member.status().raftIndex, before + 1);
  const sick = [503, '{"health":"false","reason":"ALARM CORRUPT"}'];
  assert.deepEqual(answer(await get("/health")), sick);
  assert.equal((await get("/readyz")).status, 503);
  assert.equal((await service.range({ key: "good" })).code, Code.OK);
  assert.deepEqual(await service.put({ key: "good" }), refused);
  assert.equal(service.fatal.length, 0);
  // An alarm that is disarmed without a repair is raised again.
  await alarm(2, 2);
  assert.deepEqual(answer(await get("/health"))[0], 200);
  assert.deepEqual(await service.range({ key: "bad" }), refused);
  await service.untilTrue(() => service.member.alarms().length === 1);
});

test("monitoring: /version has etcd's compatible version and our own (HT-07)", async () => {
  const { get } = await setUp();
  const { incarnation, ...versions } = JSON.parse(String((await get("/version")).body)) as Record<
    string,
    string
  >;
  assert.deepEqual(versions, {
    etcdserver: "3.7.1",
    etcdcluster: "3.7.0",
    storage: "3.7.0",
    holdfast: "0.1.0",
  });
  assert.match(incarnation ?? "", /^[0-9a-f]{16}$/);
  const older = await setUp(5);
  const body = JSON.parse(String((await older.get("/version")).body)) as object;
  assert.deepEqual(Object.keys(body), ["etcdserver", "etcdcluster", "holdfast", "incarnation"]);
});

test("monitoring: /metrics has what tools and dashboards look for (HT-06)", async () => {
  const { get, service } = await setUp();
  await service.put({ key: "a" });
  await service.put({ key: "b" });
  await service.deleteRange({ key: "a" });
  const page = await get("/metrics");
  assert.match(page.headers["content-type"] ?? "", /^text\/plain; version=0\.0\.4/);
  const text = String(page.body);
  for (const line of [
    'etcd_server_version{server_version="3.7.1"} 1',
    'etcd_cluster_version{cluster_version="3.7"} 1',
    "etcd_mvcc_put_total 2",
    "etcd_mvcc_delete_total 1",
    "etcd_debugging_mvcc_keys_total 1",
    "etcd_server_has_leader 1",
    "etcd_server_is_leader 1",
    "process_open_fds 12",
    "# TYPE etcd_disk_wal_fsync_duration_seconds histogram",
  ]) {
    assert.ok(text.split("\n").includes(line), `${line} is missing in:\n${text}`);
  }
  assert.match(text, /^etcd_disk_wal_fsync_duration_seconds_bucket\{le="\+Inf"\} [1-9]/m);
});

test("monitoring: the exposition escapes labels and leaves out what has no sample (HT-06)", async () => {
  const { exposition } = await import("#prometheus");
  const text = exposition([
    {
      name: "b",
      help: "B.",
      type: "gauge",
      samples: () => [{ labels: { k: 'a"\\\n' }, value: 1 }],
    },
    { name: "c", help: "C.", type: "gauge", samples: () => [] },
    counter("a", "A.", () => 2),
  ]);
  assert.equal(
    text,
    '# HELP a A.\n# TYPE a counter\na 2\n# HELP b B.\n# TYPE b gauge\nb{k="a\\"\\\\\\n"} 1\n',
  );
});

test("monitoring: /debug/vars shows the raft state as JSON (HT-08)", async () => {
  const { get, service } = await setUp();
  const body = JSON.parse(String((await get("/debug/vars")).body)) as Record<string, unknown>;
  assert.deepEqual(body["cmdline"], ["holdfast"]);
  const status = body["raft.status"] as Record<string, unknown>;
  assert.equal(status["id"], service.member.id.toString(16));
  assert.equal(status["raftState"], "StateLeader");
  assert.equal(status["vote"], status["id"]);
});

test("monitoring: /debug/vars shows a vote for another member, or 0 for none (HT-08)", async (t) => {
  const { get, service } = await setUp();
  const status = service.member.status();
  for (const raftVote of [0xabn, 0n]) {
    t.mock.method(service.member, "status", () => ({ ...status, raftVote }));
    const body = JSON.parse(String((await get("/debug/vars")).body));
    assert.equal(body["raft.status"].vote, raftVote.toString(16));
  }
});

test("monitoring: /debug/vars names each Raft role as etcd does (HT-08)", async (t) => {
  const { get, service } = await setUp();
  const states = [];
  for (const role of ["follower", "preCandidate", "candidate", "leader"] as const) {
    const { mock } = t.mock.getter(service.member.core.raft, "role", () => role);
    states.push(JSON.parse(String((await get("/debug/vars")).body))["raft.status"].raftState);
    mock.restore();
  }
  assert.deepEqual(states, ["StateFollower", "StatePreCandidate", "StateCandidate", "StateLeader"]);
});

test("monitoring: the metrics port has the health pages and no more (HT-11)", async () => {
  const { getMetrics } = await setUp();
  for (const path of ["/metrics", "/health", "/livez", "/readyz"]) {
    assert.equal((await getMetrics(path)).status, 200);
  }
  assert.equal((await getMetrics("/version")).status, 404);
});

test("monitoring: an unknown path → 404; a method other than GET → 405 (HT-01)", async () => {
  const { get } = await setUp();
  assert.equal((await get("/nothing")).status, 404);
  const refused = await get("/health", "POST");
  assert.deepEqual([refused.status, refused.headers["allow"]], [405, "GET"]);
});

test("metrics: puts, leases and a compaction → their sizes, TTLs and steps are counted", async () => {
  const { get, service } = await setUp();
  for (const value of ["1", "22", "333"])
    await service.put({ key: "ab", value: Buffer.from(value) });
  const grant = marshal(encodeLeaseGrantRequest, { id: 1n, ttlSeconds: 600 });
  await service.ok("/etcdserverpb.Lease/LeaseGrant", grant);
  const compaction = marshal(encodeCompactionRequest, { revision: 4, physical: false });
  await service.ok("/etcdserverpb.KV/Compact", compaction);
  await service.pass(1_000);
  const lines = String((await get("/metrics")).body).split("\n");
  for (const line of [
    "etcd_debugging_mvcc_total_put_size_in_bytes 12",
    "etcd_debugging_lease_ttl_total_sum 600",
    "etcd_debugging_mvcc_db_compaction_keys_total 2",
    "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_count 1",
    "etcd_debugging_auth_revision 1",
    "etcd_disk_defrag_inflight 0",
  ]) {
    assert.ok(lines.includes(line), line);
  }
  assert.ok(lines.some((line) => /index_compaction_pause\w+_count [1-9]/.test(line)));
});
