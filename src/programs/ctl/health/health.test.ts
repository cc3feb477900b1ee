import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { httpGet } from "#cli/http-get";
import { ClientError, type MemberAlarm } from "#client";
import { errors } from "#errors";
import { diagnose, type Finding, findingText } from "#runbook";
import { type ClusterReader, listByFirst, pollCluster, waitingMembers } from "#health-report";
import { assessPoll, tlsHintOf } from "#verdict";
import {
  clusterReaderOf,
  type Fake,
  TUNNEL,
} from "../../../../test/support/fixtures/health-cluster.ts";
import { changes, reportText, healthJson } from "./show.ts";

const PLAIN: readonly Fake[] = [
  { id: 1n, name: "a" },
  { id: 2n, name: "b" },
  { id: 3n, name: "c" },
];
const ETCD = PLAIN.map((fake) => ({ ...fake, isOld: true }));

const found = async (fakes: readonly Fake[], alarms: readonly MemberAlarm[] = []) =>
  assessPoll(await pollCluster(clusterReaderOf(fakes, alarms)), 7);

const codesOf = ({ findings }: { findings: readonly Finding[] }): string[] =>
  findings.map(({ state }) => state);

/** Member a answers at the tunnel, and no advertised client URL can be reached. */
const throughTunnel = async (fakes: readonly Fake[]) => {
  const reader = clusterReaderOf(fakes.map((fake) => ({ ...fake, isOutOfReach: true })));
  return assessPoll(await pollCluster(reader, [TUNNEL]), 7);
};

const listedProblems = ({ problems }: { problems: readonly string[] }): string[] =>
  problems.map((problem) => problem.replace(/\. Risk: .*/, ""));

/** The default members, with overrides for the one called `name`. */
const but = (name: string, other: Partial<Fake>): Fake[] =>
  PLAIN.map((fake) => (fake.name === name ? { ...fake, ...other } : fake));

test("health: asks for credentials if there is no leader and /health/details requires a user", async () => {
  const page = JSON.stringify({ clusterId: "1", revision: 1, findings: [], needs: "user" });
  const reader: ClusterReader = {
    ...clusterReaderOf([]),
    list: () => Promise.reject(new Error("context deadline exceeded")),
    get: () => Promise.resolve(page),
  };
  await assert.rejects(pollCluster(reader, ["http://a:2379"]), /needs credentials; pass --user/);
});

test("pollCluster: reads a member's revision and events from /health/details", async () => {
  const page = JSON.stringify({ clusterId: "9", revision: 5, log: [{ kind: "damage" }] });
  const reader = clusterReaderOf(ETCD);
  const pages: Record<string, string> = {
    "http://a:2379/health/details": page,
    "http://b:2379/health/details": page,
  };
  const { members } = await pollCluster({
    ...reader,
    get: async (url) => pages[url] ?? (await reader.get(url)),
  });
  assert.deepEqual(
    members.map(({ details, repairEvents }) => [details?.revision, repairEvents?.[0]?.kind]),
    [
      [5, "damage"],
      [5, "damage"],
      [undefined, undefined],
    ],
  );
});

test("health: three healthy members have no problems and tolerate one failure", async () => {
  const { verdict, leader, failureTolerance, problems, rows } = await found(PLAIN);
  assert.deepEqual(
    { verdict, leader, failureTolerance, problems },
    {
      verdict: "healthy",
      leader: "a",
      failureTolerance: 1,
      problems: [],
    },
  );
  assert.deepEqual(
    rows.map(({ role, lagEntries }) => `${role} ${lagEntries}`),
    ["leader 0", "follower 0", "follower 0"],
  );
});

test("health: with one member down, reports degraded, names it, and tolerates no failure", async () => {
  const { verdict, failureTolerance, problems, rows } = await found(but("b", { state: "down" }));
  assert.deepEqual(
    { verdict, failureTolerance, role: rows[1]?.role },
    {
      verdict: "degraded",
      failureTolerance: 0,
      role: "silent",
    },
  );
  assert.match(
    problems.join("\n"),
    /^the cluster cannot tolerate another voter failure.*\nb: it does not respond/,
  );
});

// Regression: the partitioned member responded, so it was counted towards the failure tolerance.
test("health: a member partitioned from its peers leaves no failure tolerance", async () => {
  const { failureTolerance, answeringVoters, problems } = await found(but("b", { state: "alone" }));
  assert.deepEqual(
    { failureTolerance, answeringVoters },
    { failureTolerance: 0, answeringVoters: 3 },
  );
  assert.match(
    problems.join("\n"),
    /^the cluster cannot tolerate another voter failure.*\nb: it has no leader/,
  );
});

// Regression: a survivor was forced into a new cluster and the others came back as the old one. The
// result was "cluster is healthy", with two leaders.
test("health: a server of another cluster at a member's address is reported, not counted", async () => {
  const { verdict, failureTolerance, rows, problems } = await found(
    but("b", { clusterId: 0xbadn }),
  );
  assert.deepEqual([verdict, failureTolerance, rows[1]?.role], ["degraded", 0, "silent"]);
  assert.match(
    problems[1] ?? "",
    /^b: member 2 of cluster bad responds at its address.* stop the process/,
  );
});

// Regression: `health` advised replacing a missing member, although none was missing.
test("health: two healthy voters tolerate no failure, but have no problems", async () => {
  const { verdict, failureTolerance, problems } = await found(PLAIN.slice(0, 2));
  assert.deepEqual(
    { verdict, failureTolerance, problems },
    { verdict: "healthy", failureTolerance: 0, problems: [] },
  );
});

test("health: with two of three down, reports unavailable and how many must return", async () => {
  const { verdict, failureTolerance, problems } = await found([
    { id: 1n, name: "a", state: "down" },
    { id: 2n, name: "b", state: "alone" },
    { id: 3n, name: "c", state: "down" },
  ]);
  assert.deepEqual({ verdict, failureTolerance }, { verdict: "unavailable", failureTolerance: -1 });
  assert.match(problems[0] ?? "", /^no quorum: 1 more of the 3 voters/);
  assert.ok(problems.some((problem) => problem.startsWith("b: it has no leader")));
});

test("health: NOSPACE with a quorum → the cluster is degraded, with advice", async () => {
  const alarms = [{ memberId: 2n, alarm: "nospace" }] as const;
  const full = but("b", { inUseBytes: 1_000_000, isOld: true });
  const { verdict, failureTolerance, problems, rows } = await found(full, alarms);
  assert.deepEqual({ verdict, failureTolerance }, { verdict: "degraded", failureTolerance: 1 });
  assert.deepEqual(rows[1]?.alarms, ["NOSPACE"]);
  assert.match(problems.join("\n"), /^b: alarm NOSPACE: the storage quota is used up.*compaction/);
});

test("health: NOSPACE at the quota → the commands compact, defragment etcd and disarm", async () => {
  const full = but("b", { inUseBytes: 1_000_000, isOld: true });
  const { findings } = JSON.parse(
    healthJson(await found(full, [{ memberId: 2n, alarm: "nospace" }])),
  );
  const compaction = "holdfast ctl compaction --physical 5";
  assert.deepEqual(
    findings.map(({ state, commands }: Finding) => [state, commands]),
    [
      [
        "quota-exceeded",
        [compaction, "holdfast ctl defrag --cluster", "holdfast ctl alarm disarm"],
      ],
      ["partly-checked", undefined],
      ["quota-nearly-used", [compaction]],
    ],
  );
});

test("health: etcd is compacted, but its file fills the quota → defragment, then disarm", async () => {
  const metrics = "etcd_debugging_mvcc_compact_revision 5\n";
  const fakes = ETCD.map((fake) => ({ ...fake, dbBytes: 1_100_000, metrics }));
  const { findings } = await found(fakes, [{ memberId: 2n, alarm: "nospace" }]);
  const { action = "" } = findings.find(({ state }) => state === "quota-exceeded") ?? {};
  assert.match(action, /discard: `holdfast ctl defrag --cluster`, then `[a-z ]+ disarm`; if the/);
});

test("health: one client port can be reached → the whole cluster report, and no finding", async () => {
  const { verdict, failureTolerance, findings, rows, lines } = await throughTunnel(PLAIN);
  assert.deepEqual([verdict, failureTolerance, findings], ["healthy", 1, []]);
  assert.deepEqual(
    rows.map(({ role }) => role),
    ["leader", "follower", "follower"],
  );
  assert.match(lines[1] ?? "", /^member 2 is healthy: .* its report; .*b:2379. cannot be checked/);
  const failing = diagnose("backup-failing", { name: "c", cause: "ENOSPC" });
  assert.deepEqual((await throughTunnel(but("c", { findings: [failing] }))).findings, [failing]);
  const lost = await throughTunnel(but("b", { state: "down" }));
  assert.deepEqual(
    [lost.verdict, codesOf(lost)],
    ["degraded", ["no-fault-tolerance", "unreachable"]],
  );
});

test("health: a member that --endpoints names runs, but cannot be reached → said so, not down", async () => {
  const reader = clusterReaderOf(but("b", { isOutOfReach: true }));
  const named = assessPoll(await pollCluster(reader, ["http://a:2379", "http://b:2379"]), 7);
  assert.deepEqual([named.verdict, codesOf(named)], ["healthy", ["endpoint-unreachable"]]);
  // Member c can be reached too, so the caller is behind no tunnel.
  assert.deepEqual(codesOf(assessPoll(await pollCluster(reader, ["http://a:2379"]), 7)), [
    "endpoint-unreachable",
  ]);
});

test("health: an endpoint is a removed member that is cut off → said so, and its standbys are ignored", async () => {
  const reader = clusterReaderOf(PLAIN);
  const stale = JSON.stringify({
    ...{ clusterId: "9", collector: "4", members: [], alarms: [], findings: [] },
    standbys: [{ name: "c", peerUrls: [], absence: { kind: "silent", text: "timeout" } }],
  });
  const get: ClusterReader["get"] = async (url) => (url.includes("//d:") ? stale : reader.get(url));
  const poll = await pollCluster({ ...reader, get }, ["http://a:2379", "http://d:2379"]);
  assert.deepEqual(codesOf(assessPoll(poll, 7)), ["endpoint-removed"]);
});

test("health: an endpoint is a removed etcd member → said so, but not of a tunnel to a listed one", async () => {
  const all = clusterReaderOf([...ETCD, { id: 4n, name: "d", isOld: true, state: "alone" }]);
  const reader = { ...all, list: clusterReaderOf(ETCD).list };
  const isReported = async (url: string): Promise<boolean> =>
    codesOf(assessPoll(await pollCluster(reader, [url]), 7)).includes("endpoint-removed");
  assert.deepEqual([await isReported("http://d:2379"), await isReported(TUNNEL)], [true, false]);
});

test("health: an endpoint accepts connections and never answers, as a former etcd member → is not taken for a dead one", async (t) => {
  const server = createServer((socket) => socket.resume());
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const endpoint = `http://127.0.0.1:${server.address().port}`;
  const problemsOf = async (fakes: readonly Fake[]): Promise<string> => {
    const reader = clusterReaderOf(fakes);
    const get = async (url: string): Promise<string> =>
      url.startsWith(endpoint) ? (await httpGet(url, { timeoutMs: 300 })).body : reader.get(url);
    return assessPoll(await pollCluster({ ...reader, get }, [endpoint]), 7).problems.join();
  };
  assert.match(await problemsOf(PLAIN), /accepts connections but does not answer/);
  // It may be a tunnel to the member that is silent.
  assert.doesNotMatch(await problemsOf(but("b", { state: "silent" })), /accepts connections/);
  server.close();
  assert.equal(await problemsOf(PLAIN), "");
});

test("health: all members advertise one client URL → each keeps its own report", async () => {
  const failing = diagnose("disk-unwritable", { name: "b", cause: "EROFS" });
  const reader = clusterReaderOf(but("b", { findings: [failing] }));
  const list = async () => {
    const { header, members } = await reader.list();
    return { header, members: members.map((one) => ({ ...one, clientUrls: ["http://a:2379"] })) };
  };
  const assessment = assessPoll(await pollCluster({ ...reader, list }, ["http://a:2379"]), 7);
  assert.deepEqual(codesOf(assessment), ["client-url-shared", "disk-unwritable"]);
  assert.deepEqual(
    assessment.rows.map(({ role }) => role),
    ["leader", "follower", "follower"],
  );
});

test("health: the others are silent, and could have a quorum → no claim that it is lost", async () => {
  const cutOff = (b: Fake["state"]) =>
    throughTunnel([
      { id: 1n, name: "a", state: "alone" },
      { id: 2n, name: "b", state: b },
      { id: 3n, name: "c", state: "silent" },
    ]);
  const unknown = await cutOff("silent");
  assert.equal(unknown.findings[0]?.state, "quorum-unknown");
  const text = reportText(unknown, { hasColours: false, columns: 200 });
  assert.doesNotMatch(text, /no quorum|holdfast disaster/);
  const [refused] = (await cutOff("down")).findings;
  assert.equal(refused?.state, "no-quorum");
  assert.doesNotMatch(refused?.action ?? "", /holdfast disaster/);
  const [ofTwo] = (
    await found([
      { ...PLAIN[0], state: "alone" },
      { ...PLAIN[1], state: "down" },
    ])
  ).findings;
  assert.match(ofTwo?.action ?? "", /holdfast disaster/);
});

test("health: etcd → healthy, and it says what was not checked", async () => {
  const all = await found(ETCD);
  assert.deepEqual([all.verdict, all.leader], ["healthy", "a"]);
  assert.deepEqual(codesOf(all), Array(3).fill("partly-checked"));
  assert.match(all.problems[0] ?? "", /disk, memory, files and settings were not checked/);
});

test("health: etcd through a tunnel → what its one member knows, and no lost quorum", async () => {
  const metrics = [2, 3].map((id) => `etcd_network_active_peers{Local="1",Remote="${id}"} 1`);
  const linked = await throughTunnel(
    ETCD.map((fake) => ({ ...fake, metrics: metrics.join("\n") })),
  );
  assert.deepEqual([linked.verdict, linked.leader, linked.unknownVoters], ["unknown", "a", 2]);
  assert.deepEqual(codesOf(linked), ["partly-checked", "report-missing", "report-missing"]);
  const blind = await throughTunnel(ETCD);
  assert.equal(blind.failureTolerance, 0);
  assert.match(
    blind.problems.join("\n"),
    /^b: it cannot be reached from here, and no other member/m,
  );
  assert.doesNotMatch(blind.problems.join("\n"), /no quorum|disaster|member replace/);
});

test("health: etcd → its round trips are the means of its histogram", async () => {
  const metrics = [
    'etcd_network_active_peers{Local="1",Remote="2"} 1',
    'etcd_network_peer_round_trip_time_seconds_sum{To="2"} 2',
    'etcd_network_peer_round_trip_time_seconds_count{To="2"} 8',
  ].join("\n");
  const { roundTrips } = await found(but("a", { isOld: true, metrics }));
  assert.deepEqual(roundTrips, [{ from: "a", to: "b", seconds: 0.25 }]);
});

test("health: a report that cannot be read → a finding, never an empty list", async () => {
  const reader = clusterReaderOf(PLAIN);
  for (const page of ["", "<html>", '{"members":7}', '{"needs":"user"}']) {
    const get = async (url: string) => (url.includes("/health/cluster") ? page : reader.get(url));
    const assessment = assessPoll(await pollCluster({ ...reader, get }), 7);
    assert.deepEqual(codesOf(assessment), Array(3).fill("report-missing"), page);
  }
});

test("health: several members report one problem of the cluster → it is listed once", async () => {
  const side = (incarnation: string, revision: number) => ({
    incarnation,
    members: ["x"],
    keys: 1,
    revision,
  });
  const conflict = (ours: string, theirs: string, revision: number) =>
    diagnose("incarnation-conflict", {
      name: "",
      ours: side(ours, revision),
      theirs: side(theirs, 2),
    });
  const { verdict, findings } = await found([
    { id: 1n, name: "a", faults: [conflict("aa", "bb", 5), conflict("aa", "cc", 5)] },
    { id: 2n, name: "b", faults: [conflict("bb", "aa", 6)] },
  ]);
  assert.deepEqual([verdict, findings.length], ["degraded", 2]);
});

test("health: a member advertises other peer URLs than the list has → a finding", async () => {
  const more = { peerUrls: ["http://new:2380"] };
  const [reached] = (await found(but("b", { more }))).findings;
  assert.deepEqual([reached?.state, reached?.commands], ["peer-url-differs", undefined]);
  const [moved] = (await found(but("b", { more, hasMoved: true }))).findings;
  assert.deepEqual(moved?.commands, ["holdfast ctl member update 2 --peer-urls=http://new:2380"]);
});

test("health: each cause → its code", async () => {
  const codes = async (fakes: readonly Fake[], ...alarms: MemberAlarm[]) =>
    (await found(fakes, alarms)).findings.map(({ state }) => state);
  assert.deepEqual(await codes(PLAIN, { memberId: 0n, alarm: "corrupt" }), ["corrupt-cluster"]);
  assert.deepEqual(await codes(PLAIN, { memberId: 2n, alarm: "corrupt" }), ["corrupt-member"]);
  assert.deepEqual(await codes(PLAIN, { memberId: 7n, alarm: "corrupt" }), [
    "alarm-of-removed-member",
  ]);
  assert.ok((await codes(but("c", { state: "unstarted" }))).includes("never-started"));
  assert.deepEqual(await codes(but("c", { tlsCode: "UNABLE_TO_VERIFY_LEAF_SIGNATURE" })), [
    "tls-rejected",
  ]);
  assert.deepEqual(await codes(but("b", { more: { leaderPriority: 2 } })), [
    "leader-ignores-priorities",
  ]);
  assert.deepEqual(await codes(but("b", { more: { leaderPriority: 1 } })), []);
});

// Regression: other files had filled a member's disk. The advice was to compact and disarm, after
// which the alarm came back each time.
test("health: NOSPACE below the quota, of a member that does not say why → no advice to compact", async () => {
  const alarms = [{ memberId: 2n, alarm: "nospace" }] as const;
  const [finding] = (await found(but("b", { isOld: true }), alarms)).findings;
  assert.deepEqual([finding?.state, finding?.commands], ["alarm-unexplained", undefined]);
  assert.match(finding?.action ?? "", /check its disk/);
});

test("health: NOSPACE of a member that is down → its disk if it concerns no other, else a nearly used quota", async () => {
  const causesAt = async (inUseBytes: number, isScoped: boolean) => {
    const fakes = but("b", { state: "down" }).map((fake) => ({ ...fake, inUseBytes }));
    const { findings } = await found(fakes, [{ memberId: 2n, alarm: "nospace", isScoped }]);
    return findings.filter(({ problem }) => problem.includes("NOSPACE")).map(({ state }) => state);
  };
  assert.deepEqual(await causesAt(900_000, true), ["disk-full"]);
  assert.deepEqual(await causesAt(995_000, true), ["disk-full"]);
  assert.deepEqual(await causesAt(900_000, false), ["quota-exceeded"]);
  assert.deepEqual(await causesAt(500_000, false), ["alarm-unexplained"]);
});

test("health: NOSPACE, and no member reports its quota → the quota is not called used up", async () => {
  const reader = clusterReaderOf(ETCD, [{ memberId: 2n, alarm: "nospace" }]);
  const status: ClusterReader["status"] = async (...args) => ({
    ...(await reader.status(...args)),
    dbSizeQuotaBytes: 0,
  });
  const { findings } = assessPoll(await pollCluster({ ...reader, status }), 7);
  assert.equal(findings[0]?.state, "alarm-unexplained");
});

// Regression: without the cluster's certificates, a healthy cluster was reported as having lost
// quorum, with advice to start disaster recovery.
test("health: a TLS failure names the flag to pass, and is not reported as lost quorum", async () => {
  const tlsCode = "UNABLE_TO_VERIFY_LEAF_SIGNATURE";
  const closed = await found(PLAIN.map((fake) => ({ ...fake, tlsCode })));
  assert.equal(closed.verdict, "unknown");
  assert.deepEqual(
    closed.problems.map((problem) => problem.replace(/ but the TLS .* with /, " ... ")),
    ["a", "b", "c"].map((name) => `${name}: it is running, ... --cacert`),
  );
  assert.match(
    reportText(closed, { hasColours: false, columns: 200 }),
    /^0 of 3 voters respond, 3 could not be checked; problems:$/m,
  );
  const lost = await found([
    { id: 1n, name: "a", state: "down" },
    { id: 2n, name: "b", state: "down" },
    { id: 3n, name: "c", tlsCode },
  ]);
  assert.equal(lost.findings[0]?.state, "quorum-unknown");
});

// Regression: a healthy leader was reported as unreachable because it served HTTP elsewhere
// (--listen-client-http-urls).
test("health: uses Status if the client URLs serve no HTTP, and says that the reports are missing", async () => {
  const hasNoPages = true;
  const all = await found(ETCD.map((fake) => ({ ...fake, hasNoPages })));
  assert.deepEqual([all.verdict, codesOf(all)], ["healthy", Array(3).fill("report-missing")]);
  assert.match(all.findings[0]?.action ?? "", /--listen-client-http-urls, it provides no report/);
  const alone = await found(but("b", { hasNoPages, state: "alone" }));
  assert.equal(alone.verdict, "degraded");
  assert.deepEqual(listedProblems(alone).slice(1), ["b: it has no leader"]);
});

test("health: a member is unhealthy if /health hangs while Status responds", async () => {
  const stuck = await found(but("b", { isStuck: true }));
  assert.equal(stuck.verdict, "degraded");
  assert.deepEqual(listedProblems(stuck), [
    "b: it has a leader, but its reads fail (no response from /health)",
  ]);
});

test("health: a member has another host's certificate → the advice is to replace it", async () => {
  const { findings } = await found(but("b", { tlsCode: "ERR_TLS_CERT_ALTNAME_INVALID" }));
  assert.deepEqual(
    findings.map(({ action }) => action),
    ["replace its certificate, which is not valid: tls"],
  );
});

// Regression: only per-member alarms were checked, so no problem was shown while requests failed.
test("health: reports cluster-wide alarms and those of removed members, with advice", async () => {
  const { verdict, problems } = await found(PLAIN, [
    { memberId: 0n, alarm: "corrupt" },
    { memberId: 77n, alarm: "nospace" },
    { memberId: 78n, alarm: "time_travel" },
  ]);
  assert.equal(verdict, "unavailable");
  assert.equal(problems.length, 3);
  assert.match(
    problems[0] ?? "",
    /^alarm CORRUPT for all members: .* member remove.* alarm disarm/,
  );
  assert.match(problems[1] ?? "", /^alarm NOSPACE of removed member 4d.*alarm disarm/);
  assert.match(
    problems[2] ?? "",
    /^alarm TIME_TRAVEL of removed member 4e.*Risk: none.*alarm disarm/,
  );
});

test("health: says where to start a member that was added but never started", async () => {
  const { problems, rows } = await found(but("c", { state: "unstarted" }));
  assert.equal(rows[2]?.role, "unstarted");
  assert.match(
    problems.join("\n"),
    /^3: it was added but has never .* start it at http:..c:2380 or, .* member remove 3`$/m,
  );
});

test("health: a learner does not count towards quorum", async () => {
  const { voters, failureTolerance, rows } = await found([
    ...PLAIN,
    { id: 4n, name: "d", isLearner: true },
  ]);
  assert.deepEqual(
    { voters, failureTolerance, role: rows[3]?.role },
    { voters: 3, failureTolerance: 1, role: "learner" },
  );
});

test("health: reports a member's lag", async () => {
  const { problems, rows } = await found(but("b", { applied: 10 }));
  assert.equal(rows[1]?.lagEntries, 4_990);
  assert.deepEqual(listedProblems({ problems }), ["b: 4990 entries behind the leader"]);
});

test("health: a disk rollback → the member's own reason, or else its alarm", async () => {
  const alarms = [{ memberId: 2n, alarm: "time_travel" }] as const;
  const { problems } = await found(PLAIN, alarms);
  assert.match(problems.join(), /^b: disk rollback .* \(alarm TIME_TRAVEL\); it is being replaced/);
  const own = diagnose("rolled-back", { name: "b", evidence: "its log ends at 18" });
  const underEtcd = but("b", { faults: [own] });
  // Only Holdfast reports a leader priority.
  const fakes = underEtcd.map((fake) => ({ ...fake, more: { leaderPriority: 1 } }));
  const { findings, rows } = await found(fakes, alarms);
  assert.deepEqual([findings.slice(1), rows[1]?.role], [[own], "recovering"]);
  assert.equal(codesOf(await found(underEtcd, alarms))[1], "leader-cannot-repair");
});

// Regression: with one wrong clock, every member or a correct one was blamed.
test("health: reports quota use, clock skew and a lost peer", async () => {
  const links = [
    { id: "1", isConnected: true, clockSeconds: -2.5 },
    { id: "3", isConnected: false },
  ];
  const { problems } = await found(but("b", { more: { links }, inUseBytes: 900_000 }));
  assert.deepEqual(listedProblems({ problems }), [
    "the cluster cannot tolerate another voter failure",
    "b: 90 % of the storage quota is in use",
    "b: its clock differs from that of a by 2.5 s",
    "b: it has no connection to c",
    "there is no connection between c and b, although both sides are running",
  ]);
});

test("health: a member that is down is not also reported as a lost peer connection", async () => {
  const more = { links: [{ id: "2", isConnected: false }] };
  const fakes = but("b", { state: "down" }).map((fake) => ({ ...fake, more }));
  assert.ok((await found(fakes)).problems.every((problem) => !problem.includes("no connection")));
});

test("reportText: prints one row per member, cut at the terminal's width", async () => {
  const text = reportText(await found(but("b", { state: "down" })), {
    hasColours: false,
    columns: 30,
  });
  const lines = text.split("\n");
  assert.equal(lines[0], "MEMBER  ID  ROLE         VERSI");
  assert.equal(lines[1], "a       1   leader       3.7.1");
  assert.equal(lines[2], "b       2   unreachable  -");
  // Problem descriptions are not cut.
  assert.ok((lines[6] ?? "").startsWith("! b: it does not respond. Risk: the cluster tolerates"));
  assert.deepEqual(lines.slice(7), ["    - the cluster cannot tolerate another voter failure", ""]);
});

test("reportText: names the Holdfast release, and its members if they differ", async () => {
  const on = (release: string) => ({ more: { process: { startSeconds: 1, release } } });
  const lineOf = async (fakes: readonly Fake[]) =>
    /^Holdfast.*/m.exec(reportText(await found(fakes), { hasColours: false, columns: 99 }))?.[0];
  const [a, b, c] = PLAIN.map((fake) => ({ ...fake, ...on("0.7.0") }));
  assert.equal(await lineOf([a, b, { ...c, state: "down" }]), "Holdfast release: 0.7.0");
  assert.equal(
    await lineOf([a, { ...b, ...on("0.8.0") }, c]),
    "Holdfast release: 0.7.0 (a, c), 0.8.0 (b)",
  );
  assert.equal(await lineOf([a, ETCD[1], c]), "Holdfast release: 0.7.0 (a, c)");
  assert.equal(await lineOf(ETCD), undefined);
  const [{ version, release }] = JSON.parse(healthJson(await found([a, b, c]))).members;
  assert.deepEqual([version, release], ["3.7.1", "0.7.0"]);
});

test("reportText: distant members → their round-trip times, and the timeouts to set", async () => {
  const fakes = PLAIN.map((fake) => {
    const links = [
      { id: fake.name === "c" ? "1" : "3", isConnected: true, roundTripSeconds: 0.15 },
    ];
    return { ...fake, more: { links, electionTimeoutMs: 1_000 } };
  });
  const lines = reportText(await found(fakes), { hasColours: false, columns: 200 }).split("\n");
  assert.deepEqual(lines.slice(5, 10), [
    "ROUND TRIP  to a    to b  to c",
    "from a      -       -     150 ms",
    "from b      -       -     150 ms",
    "from c      150 ms  -     -",
    "",
  ]);
  assert.match(lines[11] ?? "", /^! the election timeout of 1000 ms is too short for the round/);
});

test("healthJson: lists the members with their roles and figures", async () => {
  const text = healthJson(await found(but("b", { more: { fsyncSeconds: Number.MAX_VALUE } })));
  const { members, verdict } = JSON.parse(text) as {
    verdict: string;
    members: { name: string; role: string; fsyncSeconds?: number }[];
  };
  assert.equal(verdict, "healthy");
  assert.deepEqual(
    members.map(({ name, role }) => `${name} ${role}`),
    ["a leader", "b follower", "c follower"],
  );
  assert.equal(members[1]?.fsyncSeconds, Number.MAX_VALUE);
});

test("healthJson: has the failure tolerance and the problems", async () => {
  const json = JSON.parse(healthJson(await found(but("b", { state: "down" }))));
  assert.equal(json.failureTolerance, 0);
  assert.match(json.problems[0], /^the cluster cannot tolerate another voter failure/);
});

/** Members a, b, c and so on, in the zones of `layout`. "?" is no zone, and "-" means down. */
async function zoned(layout: string) {
  const fakes = layout.split(" ").map((word, at) => ({
    id: BigInt(at + 1),
    name: "abcde".charAt(at),
    zone: word.replace(/[-?]/g, "") || undefined,
    state: word.endsWith("-") ? ("down" as const) : ("up" as const),
  }));
  return await found(fakes);
}

test("health: warns if the quorum depends on one of several zones, or only some voters have a zone", async () => {
  for (const [layout, expected] of [
    ["x y z", []],
    ["x x x", []],
    ["x x y", ["zone-holds-quorum"]],
    ["x y ?", ["zone-missing"]],
    ["x y z-", ["no-fault-tolerance", "unreachable"]],
    ["x x- y y z", ["no-zone-tolerance", "unreachable"]],
    ["x y- z-", ["no-quorum", "unreachable", "unreachable"]],
  ] as const) {
    const { findings } = await zoned(layout);
    assert.deepEqual(
      findings.map(({ state }) => state),
      expected,
      layout,
    );
  }
  assert.equal((await zoned("x x y")).verdict, "healthy");
});

test("health: the table of zones includes a member that is down, by the others' reports", async () => {
  const assessment = await zoned("x x- y y z");
  const text = reportText(assessment, { hasColours: false, columns: 200 });
  assert.match(
    text,
    /^x +a,b +the cluster survives: 3 of 5 voters left\ny +c,d +the quorum is lost/m,
  );
  assert.equal(JSON.parse(healthJson(assessment)).members[1].zone, "x");
});

test("changes: prints one line for each difference between two checks", async () => {
  const before = await found(PLAIN);
  const now = await found([...but("b", { state: "down" }).slice(0, 2)]);
  assert.deepEqual(changes(before, now, "12:00").split("\n").slice(0, 3), [
    "12:00 cluster is degraded",
    "12:00 b is unreachable",
    "12:00 c was removed",
  ]);
  assert.equal(changes(now, now, "12:01"), "");
});

// Regression: against a TLS member, `holdfast health` said only "connection lost".
test("tlsHintOf: names the scheme or flag that fixes a TLS connection error", () => {
  const hintAfter = (code: string) =>
    tlsHintOf(new ClientError(14, "connection lost", { connectionCodes: [code, "ECONNREFUSED"] }));
  assert.match(hintAfter("EOF"), /use an https/);
  assert.match(hintAfter("SELF_SIGNED_CERT_IN_CHAIN"), /--cacert/);
  assert.match(hintAfter("ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED"), /--cert and --key/);
  assert.match(hintAfter("EOF"), /may be revoked/);
  assert.match(hintAfter("SELF_SIGNED_CERT_IN_CHAIN"), /before a rotation/);
  assert.match(hintAfter("ERR_SSL_WRONG_VERSION_NUMBER"), /not use TLS/);
  assert.match(hintAfter("CERT_HAS_EXPIRED"), /clock .* if both are right, replace its/);
  assert.equal(hintAfter("ECONNREFUSED"), "");
});

test("health: if the endpoint is a standby host, the advice is to add the voters to --endpoints", async () => {
  const page = '{"health":"false","reason":"this host is a standby and has no member"}';
  const get = (url: string): Promise<string> =>
    url.endsWith("/health") ? Promise.resolve(page) : Promise.reject(new Error("503"));
  assert.deepEqual(await waitingMembers({ ...clusterReaderOf([]), get }, ["http://a:1"]), [
    "http://a:1 is a standby and serves no clients; " +
      "add the voters to --endpoints (`holdfast ctl fleet status` lists them)",
  ]);
});

test("waitingMembers: a member with an alarm or a fence is not said to wait for a quorum", async () => {
  for (const reason of ["ALARM NOSPACE", "FENCED", "REJOINING AS LEARNER"]) {
    const get = (): Promise<string> => Promise.resolve(JSON.stringify({ health: "false", reason }));
    assert.deepEqual(await waitingMembers({ ...clusterReaderOf([]), get }, ["http://a:1"]), [
      `http://a:1 is running, and reports ${reason}; see its log`,
    ]);
  }
});

test("waitingMembers: reports members that are running but waiting for a quorum", async () => {
  const pages: Readonly<Record<string, string>> = {
    "http://a:1/health": '{"health":"false","reason":"RAFT NO LEADER"}',
    "http://b:1/health": '{"health":"true"}',
    "http://d:1/health": '{"health":"false","reason":"TIME TRAVEL:it was started 3 times"}',
    "http://e:1/health": JSON.stringify({ reason: 'it is a copy; run "holdfast disaster"' }),
  };
  const get = (url: string): Promise<string> =>
    pages[url] === undefined ? Promise.reject(new Error("refused")) : Promise.resolve(pages[url]);
  const reader = { ...clusterReaderOf([]), get };
  const urls = ["http://a:1", "http://b:1", "http://c:1", "http://d:1", "http://e:1"];
  assert.deepEqual(await waitingMembers(reader, urls), [
    "http://a:1 is running and waiting for a quorum: RAFT NO LEADER; start the other members",
    // As if all members had been restored from old disk copies and started.
    "http://d:1 is running, and reports TIME TRAVEL:it was started 3 times; see its log",
    'http://e:1 serves no clients: it is a copy; run "holdfast disaster"',
  ]);
});

test("waitingMembers: a member that has no leader because of a fork → the fork, and no advice to start others", async () => {
  const side = (name: string) => ({ hosts: [name], revision: 2, writes: 1 });
  const fork = diagnose("history-fork", { name: "", ours: side("a"), theirs: side("b") });
  const details = { clusterId: "c1", revision: 2, findings: [], warnings: [fork] };
  const get = async (url: string): Promise<string> =>
    JSON.stringify(url.endsWith("/health") ? { reason: "RAFT NO LEADER" } : details);
  assert.deepEqual(await waitingMembers({ ...clusterReaderOf([]), get }, ["http://a:1"]), [
    findingText(fork),
  ]);
});

test("health: a leaderless member of another cluster at a member's address → reported as such", async () => {
  const withDetails = async (page: object) => {
    const reader = clusterReaderOf(
      ETCD.map((one) => (one.name === "b" ? { ...one, state: "alone" } : one)),
    );
    const isB = (url: string): boolean => url.startsWith("http://b:");
    const details = JSON.stringify({ revision: 1, findings: [], ...page });
    const poll = await pollCluster({
      ...reader,
      // A member serves no gRPC until it has had a leader.
      status: (url) => (isB(url) ? Promise.reject(new Error("timeout")) : reader.status(url)),
      get: async (url) =>
        isB(url) && url.endsWith("/health/details") ? details : await reader.get(url),
    });
    const { findings, ...assessment } = assessPoll(poll, 7);
    const problems = findings.filter(({ state }) => state !== "partly-checked").map(findingText);
    return { ...assessment, problems };
  };
  const foreign = await withDetails({ clusterId: "bad" });
  assert.equal(foreign.answeringVoters, 2);
  assert.match(
    foreign.problems[1] ?? "",
    /^b: a member of cluster bad responds at its address.*--initial-cluster-token/,
  );
  assert.equal(listedProblems(await withDetails({ clusterId: "9" }))[1], "b: it has no leader");
  const finding = diagnose("stranded", { name: "b", incarnation: "1" });
  const explained = await withDetails({ clusterId: "bad", findings: [finding] });
  assert.match(explained.problems[1] ?? "", /holdfast disaster/);
});

test("health: endpoints of different clusters → not healthy, and each cluster is named", async () => {
  const check = async (others: readonly Fake[], incarnations: Record<string, string>) => {
    const all = [...PLAIN, ...others];
    const reachable = clusterReaderOf(all);
    const get = async (url: string): Promise<string> => {
      const page = await reachable.get(url);
      const incarnation = incarnations[new URL(url).hostname];
      return url.endsWith("/version") ? JSON.stringify({ incarnation }) : page;
    };
    const reader = { ...reachable, get, list: clusterReaderOf(PLAIN).list };
    const poll = await pollCluster(
      reader,
      all.map(({ name }) => `http://${name}:2379`),
    );
    const assessment = assessPoll(poll, 7);
    const codes = assessment.findings.map(({ state }) => state);
    assert.ok(codes.every((code) => code === "different-clusters"));
    return [assessment.isHealthy, ...listedProblems(assessment)];
  };
  const twin = { id: 1n, name: "d" };
  assert.deepEqual(await check([twin], { b: "aa", c: "aa", d: "bb" }), [
    false,
    "the endpoints belong to 2 different clusters: " +
      "http://a:2379, http://b:2379, http://c:2379 (cluster 9, incarnation aa); " +
      "http://d:2379 (cluster 9, incarnation bb)",
  ]);
  const [isHealthy, problem] = await check([{ ...twin, clusterId: 7n }], {});
  assert.equal(isHealthy, false);
  assert.match(String(problem), /\(cluster 9\); http:..d:2379 \(cluster 7\)$/);
  // A server that is down, or has no incarnation ID (a proxy, etcd), is not another cluster.
  assert.deepEqual(await check([twin, { id: 5n, name: "e", state: "down" }], { a: "aa" }), [true]);
});

test("listByFirst: an endpoint refuses the password → that error, not that none responds", async () => {
  const memberList = async ({ endpoint }) => {
    throw endpoint === "down"
      ? new Error("refused")
      : new ClientError(3, errors.AuthFailed.message);
  };
  const client = { endpoints: ["down", "up"], cluster: { memberList } };
  await assert.rejects(listByFirst(client, 1_000), { message: errors.AuthFailed.message });
});
