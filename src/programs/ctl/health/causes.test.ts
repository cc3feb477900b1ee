/**
 * Causes that the fleet simulator cannot bring about. test/simulated/fleet/sim-incidents.ts has
 * others.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { incidentsOf } from "#assessment";
import { type ClusterReader, pollCluster } from "#health-report";
import { diagnose, findingText } from "#runbook";
import { assessPoll } from "#verdict";
import { clusterReaderOf, type Fake } from "../../../../test/support/fixtures/health-cluster.ts";
import { failureLines, reportText } from "./show.ts";

/** Members a, b and so on. `cuts` has "ab" if a cannot connect to b. */
function members(count: number, cuts = "", more: Record<string, Partial<Fake>> = {}): Fake[] {
  const names = "abcde".slice(0, count).split("");
  return names.map((name, at) => {
    const links = names.flatMap((to, index) =>
      to === name ? [] : { id: `${index + 1}`, isConnected: !cuts.includes(name + to) },
    );
    return { id: BigInt(at + 1), name, more: { links, leaderPriority: 1 }, ...more[name] };
  });
}

async function check(fakes: readonly Fake[], changes: Partial<ClusterReader> = {}) {
  const found = assessPoll(await pollCluster({ ...clusterReaderOf(fakes), ...changes }), 7);
  return { ...found, causes: incidentsOf(found.findings).map(({ cause }) => findingText(cause)) };
}

/** The text of the only cause. */
async function causeOf(fakes: readonly Fake[], changes?: Partial<ClusterReader>): Promise<string> {
  const { causes } = await check(fakes, changes);
  assert.equal(causes.length, 1, causes.join("\n"));
  return causes[0];
}

/** Adds fields to each cluster report, and an agent's state to each report in it. */
function inFleet(
  fakes: readonly Fake[],
  voterZones: string[],
  more = {},
  joining: string[] = [],
): Pick<ClusterReader, "get"> {
  const { get } = clusterReaderOf(fakes);
  const agent = { reaches: ["s"], standbys: [], voterZones, joining };
  return {
    async get(url) {
      if (!url.includes("/health/cluster")) return get(url);
      const page = JSON.parse(await get(url), (key, value) =>
        key === "report" ? { ...value, agent } : value,
      );
      return JSON.stringify({ ...page, ...more });
    },
  };
}

test("health: members report why their dials fail → the partition names those errors", async () => {
  const down = (id: string, error: string) => ({ id, isConnected: false, error });
  const up = { id: "1", isConnected: true };
  const fakes = members(3, "", {
    b: { more: { links: [up, down("3", "CERT_HAS_EXPIRED")] } },
    c: { more: { links: [up, down("2", "ECONNRESET")] } },
  });
  assert.match(await causeOf(fakes), /are running \(CERT_HAS_EXPIRED; ECONNRESET\)/);
});

test("health: broken links → the tolerance is that of the worst failures, and each cut is one cause", async () => {
  for (const [count, cuts, tolerance, causes] of [
    [3, "", 1, 0],
    [3, "bc cb", 0, 1],
    [3, "ac bc", 0, 1],
    [5, "de ed", 2, 1],
    [5, "bd be cd ce", 0, 1],
    [5, "ad ae bd be cd ce", 0, 1],
    [5, "bc de", 2, 2],
    [5, "ce de", 1, 1],
    [5, "be ce de", 1, 1],
  ] as const) {
    const found = await check(members(count, cuts));
    assert.deepEqual([found.failureTolerance, found.causes.length], [tolerance, causes], cuts);
  }
  assert.match(
    await causeOf(members(3, "ac bc")),
    /^the peer port of c accepts no connections from a, b/,
  );
});

test("health: a majority refuses connections → both a stop and a firewall are named, and no replacement", async () => {
  const fakes = members(3, "", {
    a: { state: "alone" },
    b: { state: "down" },
    c: { state: "down" },
  });
  assert.match(
    await causeOf(fakes),
    /b, c: stopped, or behind a firewall and possibly with a quorum/,
  );
  assert.doesNotMatch((await check(fakes)).problems.join(), /member replace/);
});

test("health: unrelated faults → a cause for each, the error first", async () => {
  const findings = [diagnose("witness-failing", { name: "a", cause: "EROFS" })];
  const { causes } = await check(
    members(3, "", { a: { findings }, b: { applied: 1 }, c: { state: "down" } }),
  );
  assert.deepEqual(
    causes.map((text) => text.slice(0, 10)),
    ["c: it does", "a: its rol", "b: 4999 en"],
  );
});

test("health: one clock is wrong → that host is the cause", async () => {
  const skewed = (id: string) => ({
    more: { links: [{ id, isConnected: true, clockSeconds: 9 }] },
  });
  assert.match(
    await causeOf(members(3, "", { a: skewed("3"), b: skewed("3"), c: skewed("1") })),
    /^c: its clock/,
  );
});

test("health: each member reports a fork in its own way → one procedure, all hosts, and no tolerance", async () => {
  const side = (...hosts: string[]) => ({ hosts, revision: 5, writes: 1 });
  const fork = (own: string) => ({
    faults: [diagnose("history-fork", { name: "", ours: side(own), theirs: side("e") })],
  });
  const diverged = diagnose("diverged", { name: "e", evidence: "", revision: 5 });
  const fakes = members(5, "ae be", { a: fork("a"), b: fork("b"), e: { faults: [diverged] } });
  assert.match(await causeOf(fakes), /two timelines: a, b, c, d \(revision 5\).*, and e \(/);
  const found = await check(fakes);
  assert.equal(found.failureTolerance, 0);
  assert.doesNotMatch(
    reportText(found, { hasColours: false, columns: 200 }),
    /may fail|cannot tolerate|--force/,
  );
});

test("health: a fork without a quorum → no-quorum stays as its symptom, and advises no recovery", async () => {
  const side = (host: string) => ({ hosts: [host], revision: 5, writes: 1 });
  const faults = [diagnose("history-fork", { name: "", ours: side("a"), theirs: side("b") })];
  const down = { state: "down" } as const;
  const fakes = members(3, "", { a: { state: "alone", faults }, b: down, c: down });
  const { findings, causes } = await check(fakes);
  const outage = findings.find(({ state }) => state === "no-quorum");
  assert.equal(findings[outage?.causedBy ?? -1]?.state, "history-fork");
  assert.match(outage?.action ?? "", /^follow the finding/);
  assert.equal(causes.length, 1);
});

test("health: all voters respond, but most are rolled back → no-quorum does not blame the network", async () => {
  const state = "alone";
  const lost = (name: string) => [diagnose("rolled-back", { name, evidence: "e" })];
  const { findings } = await check(
    members(3, "", {
      a: { state, faults: lost("a") },
      b: { state, faults: lost("b") },
      c: { state },
    }),
  );
  const text = findingText(findings.find((one) => one.state === "no-quorum")!);
  assert.match(text, /findings about a, b/);
  assert.doesNotMatch(text, /network|stopped/);
});

test("health: a member repairs itself → it is shown as progress", async () => {
  const found = await check(members(3, "", { c: { faults: [diagnose("empty", { name: "c" })] } }));
  const text = reportText(found, { hasColours: false, columns: 200 });
  assert.match(
    text,
    /in progress:\n~ c: its data directory was empty.*\n {4}- the cluster cannot tolerate another voter failure\n$/,
  );
});

test("health: a member passes /health, but its report has no leader → not healthy", async () => {
  const fakes = members(3, "", { c: { state: "alone" } });
  const get = async (url: string) =>
    url.endsWith("/health") ? '{"health":"true"}' : clusterReaderOf(fakes).get(url);
  assert.equal((await check(fakes, { get })).verdict, "degraded");
});

test("health: a majority responds, but has no leader → no claim that more may fail", async () => {
  const found = await check(
    members(3, "", { a: { state: "alone" }, b: { state: "alone" }, c: { state: "down" } }),
  );
  const text = reportText(found, { hasColours: false, columns: 200 });
  assert.match(text, /2 of 3 voters respond, and have no leader/);
});

test("health: both sites vote after a recovery → the command that gives one of them all votes", async () => {
  const fakes = members(3, "", { a: { zone: "west" }, b: { zone: "west" }, c: { zone: "east" } });
  const standbys = [{ name: "s", zone: "west", report: { faults: [], findings: [] } }];
  assert.match(
    await causeOf(fakes, inFleet(fakes, ["east", "west"], { standbys })),
    /fleet voter-zones west`/,
  );
});

test("health: a standby's client port is blocked, or has another host's certificate → reported", async () => {
  const fakes = members(3);
  const standbys = [
    { name: "s", report: { clientUrls: ["http://s:2379"], faults: [], findings: [] } },
  ];
  const { get } = inFleet(fakes, [], { standbys });
  assert.match(await causeOf(fakes, { get }), /^s: it runs, but its endpoint http:..s:2379 cannot/);
  assert.match(await causeOf(fakes, { get }), /from here \(no route to host\)/);
  const restarting = async (url: string) =>
    (await get(url)).replaceAll('"reaches"', '"restarting":"s",$&');
  assert.deepEqual((await check(fakes, { get: restarting })).causes, []);
  const error = Object.assign(new Error("tls"), { code: "ERR_TLS_CERT_ALTNAME_INVALID" });
  const rejecting = (url: string) => (url.includes("//s:") ? Promise.reject(error) : get(url));
  assert.match(
    await causeOf(fakes, { get: rejecting }),
    /^s: it is running, but the TLS handshake/,
  );
});

test("health: only its peers reach a member → the error of its endpoint is named", async () => {
  const fakes = members(3, "", { c: { isOutOfReach: true } });
  assert.match(await causeOf(fakes), /^c: it runs, but .* from here \(.*no route to host\)/);
});

test("health: a member closes TLS connections → the certificate is suspected, not the firewall", () => {
  const adviceAt = (url: string, cause: string) =>
    findingText(diagnose("endpoint-unreachable", { name: "c", url, cause }));
  assert.match(adviceAt("https://c:2379", "EOF"), /refused your certificate/);
  assert.match(adviceAt("http://c:2379", "EOF"), /firewall/);
  assert.match(adviceAt("https://c:2379", "connect: connection refused"), /firewall/);
});

test("health: the peers' requests to a member fail with an error of their own → it is named", async () => {
  const fakes = members(3, "ac bc", { c: { state: "silent" } });
  const failingWith = (code: string) => {
    const absence = { kind: "silent", text: `http://c:2380: ${code}` };
    const get = async (url: string): Promise<string> => {
      const page = await clusterReaderOf(fakes).get(url);
      if (!url.includes("/health/cluster")) return page;
      return JSON.stringify(
        JSON.parse(page, (key, value) => (key === "absence" ? absence : value)),
      );
    };
    return causeOf(fakes, { get });
  };
  assert.match(await failingWith("ENOTFOUND"), /^c: it does not respond \(\S+ ENOTFOUND\)\./);
  assert.match(await failingWith("ETIMEDOUT"), /^c: it does not respond\./);
  for (const error of ["ERR_SSL_TLSV1_ALERT_UNKNOWN_CA", "the certificate is revoked"])
    assert.ok((await failingWith(error)).includes(`respond (http://c:2380: ${error}).`), error);
});

test("health: a voter is cut off from the leader alone → the leader's zone may be lost", async () => {
  const zoned = { a: { zone: "x" }, b: { zone: "y" }, c: { zone: "z", state: "alone" } } as const;
  const fatal = async (cuts: string) =>
    (await check(members(3, cuts, zoned))).zones.flatMap((row) =>
      row.survivesLoss ? [] : row.zone,
    );
  assert.deepEqual(await fatal("ac ca"), ["y"]);
  assert.deepEqual(await fatal("ac ca bc cb"), ["x", "y"]);
});

test("health: a voter's disk hangs → no other may fail, and no recovery is advised", async () => {
  const hung = (name: string) => ({
    findings: [diagnose("disk-unwritable", { name, cause: "it hangs" })],
    isStuck: true,
  });
  const one = await check(members(3, "", { c: hung("c") }));
  assert.deepEqual([one.failureTolerance, one.causes.length], [0, 1]);
  const two = await check(members(3, "", { b: hung("b"), c: hung("c") }));
  assert.deepEqual([two.failureTolerance, two.causes.length], [0, 1]);
  assert.match(two.causes[0], /^b, c: /, "the same finding is shown once");
});

test("health: every cluster report is late beside a silent host → the survivors are not blamed", async () => {
  const fakes = members(3, "ac bc", { c: { state: "silent" } });
  let asked = 0;
  const get = (url: string) =>
    url.includes("/health/cluster") && (asked += 1) <= fakes.length
      ? Promise.reject(Object.assign(new Error("late"), { code: "ETIMEDOUT" }))
      : clusterReaderOf(fakes).get(url);
  assert.match(await causeOf(fakes, { get }), /^c: it does not respond/);
});

test("health: the fleet's new learner starts slowly, and then catches up → progress", async () => {
  for (const state of ["unstarted", "up"] as const) {
    const fakes = members(4, "", { d: { state, isLearner: true, isStuck: true } });
    const reader = inFleet(fakes, [], {}, ["4"]);
    // Its own status does not say yet that it is a learner.
    const get = async (url: string) =>
      (await reader.get(url)).replace('"isLearner":true,"term"', '"isLearner":false,"term"');
    const { findings, rows } = await check(fakes, { get });
    assert.deepEqual(
      findings.map(({ isProgress }) => isProgress),
      [true],
    );
    assert.equal(rows[3].role, state === "up" ? "learner" : state);
  }
});

test("health: a host was recovered behind a cut link → one cause, and no data is to be moved", async () => {
  const fakes = members(5, "", { d: { state: "silent" }, e: { clusterId: 7n } });
  const reader = inFleet(fakes, []);
  assert.match(
    await causeOf(fakes, reader),
    /a, b, c \(cluster 9\); e \(cluster 7\).*repair the network/,
  );
  assert.doesNotMatch((await check(fakes, reader)).problems.join(), /aside|replace \d/);
});

test("health: no member is listed → TLS is suspected only where HTTP got no answer either", () => {
  const lost = Object.assign(new Error("lost"), { connectionCodes: ["EOF"] });
  const [silent, ...rest] = failureLines([lost, lost], [[], ["b waits"]]);
  assert.match(silent, /if it uses TLS/);
  assert.deepEqual(rest, ["lost", "b waits"]);
});

test("health: a replica has not caught up yet → progress", async () => {
  const causes = async (more = {}) => {
    const fakes = members(4, "", { d: { isLearner: true, more } });
    const get = async (url: string) =>
      (await inFleet(fakes, []).get(url)).replace('"name":"d"', '$&,"isReplica":true');
    return (await check(fakes, { get })).causes.join();
  };
  assert.match(await causes(), /^d: it is joining/);
  assert.equal(await causes({ lagSeconds: 0 }), "");
});

test("health: only one member's smaller quota is used up → its flag, and no compaction", async () => {
  const findings = [diagnose("quota-exceeded", { name: "c", revision: 5 })];
  const fakes = members(3, "", { c: { findings, inUseBytes: 500 } });
  const groups = [["a", "b"], ["c"]];
  const differ = diagnose("settings-differ", {
    name: "",
    setting: "--quota-backend-bytes",
    groups,
  });
  const get = async (url: string) =>
    (await inFleet(fakes, [], { findings: [differ] }).get(url)).replace(
      /(?<=:500,"quotaBytes":)\d+/,
      "400",
    );
  assert.match(
    await causeOf(fakes, { get }),
    /Next: restart it with --quota-backend-bytes=1000000;/,
  );
  assert.match(await causeOf(fakes), /compaction/);
});

test("health: one clock is wrong → only its row shows the offset, and JSON keeps the largest", async () => {
  const clocks = (offsets: Record<string, number>) => ({
    more: {
      links: Object.entries(offsets).map(([id, clockSeconds]) => ({
        id,
        isConnected: true,
        clockSeconds,
      })),
    },
  });
  const found = await check(
    members(3, "", {
      a: clocks({ 2: 0, 3: 90 }),
      b: clocks({ 1: 0, 3: 90 }),
      c: clocks({ 1: -90, 2: -90 }),
    }),
  );
  const text = reportText(found, { hasColours: false, columns: 200 });
  assert.deepEqual(text.match(/^\w(?= .* 90\.0 s)/gm), ["c"]);
  assert.equal(found.rows[0].clockSeconds, 90);
});

test("health: a voter applies nothing, before its disk check fails → no other may fail", async () => {
  const found = await check(members(3, "", { c: { applied: 1, more: { isNotApplying: true } } }));
  assert.deepEqual([found.failureTolerance, found.causes.length], [0, 1]);
  assert.match(found.causes[0], /^c: .*does not apply committed writes/);
  assert.equal(found.rows[2].isStalled, true);
});

test("health: a learner inside the voter zones → it is not called a replica", async () => {
  const roleIn = async (zone: string) => {
    const fakes = members(4, "", { d: { isLearner: true, zone } });
    const get = async (url: string) =>
      (await inFleet(fakes, ["east"]).get(url)).replace('"name":"d"', '$&,"isReplica":true');
    return (await check(fakes, { get })).rows[3].role;
  };
  assert.deepEqual([await roleIn("east"), await roleIn("west")], ["learner", "replica"]);
});

test("health: a quarantine stops the backups → a symptom, unlike a location that fails too", async () => {
  const facts = { name: "c", id: "3", repairs: 3, evidence: "e", revision: 5, incarnation: "i" };
  for (const state of [
    "rolled-back",
    "rolled-back-no-quorum",
    "rolled-back-forked",
    "diverged",
    "diverged-no-quorum",
    "empty",
    "empty-no-quorum",
    "stranded",
    "duplicate-member",
    "store-repair",
    "faulty-hardware",
  ] as const) {
    for (const wasQuarantined of [true, false]) {
      const failure = { name: "c", cause: "x", isQuarantined: true, wasQuarantined };
      const own = [diagnose(state, facts), diagnose("backup-failing", failure)];
      const { findings } = await check(members(3, "", { c: { findings: own } }));
      const { causedBy = -1 } = findings.find((one) => one.state === "backup-failing");
      assert.equal(findings[causedBy]?.state, wasQuarantined ? state : undefined);
    }
  }
});

test("health: a side of a split lacks voters → no advice to start more hosts", async () => {
  const text = "1 of 3 voters; start 2 more hosts";
  const faults = [
    diagnose("fenced", { name: "a", reason: "the cluster has split" }),
    diagnose("fleet-blocked", { name: "", rule: "no-standby", text }),
  ];
  const states = (await check(members(1, "", { a: { faults } }))).findings.map(
    ({ state }) => state,
  );
  assert.deepEqual(states, ["fenced"]);
});

test("health: a fenced host lists the members first → the table is that of the side that serves", async () => {
  const faults = [diagnose("fenced", { name: "x", reason: "the cluster has split" })];
  const fenced = clusterReaderOf([{ id: 9n, name: "x", faults }]);
  const serving = clusterReaderOf(members(3));
  const lists = await Promise.all([fenced.list(), serving.list()]);
  const endpoints = lists.map((list) => list.members[0].clientUrls[0]);
  const at = (url: string): ClusterReader => (url.startsWith(endpoints[0]) ? fenced : serving);
  const reader: ClusterReader = {
    ...fenced,
    get: (url) => at(url).get(url),
    status: (url) => at(url).status(url),
  };
  const { rows } = assessPoll(await pollCluster(reader, endpoints), 7);
  assert.equal(rows.map(({ name }) => name).join(), "a,b,c");
});

test("health: a restored host has the cluster's ID and another member's ID → the conflict is the cause", async () => {
  const side = (incarnation: string, names: string[]) => {
    return { incarnation, members: names, keys: 1, revision: 2 };
  };
  const sides = { ours: side("2", ["c"]), theirs: side("1", ["a", "b"]) };
  const faults = [diagnose("incarnation-conflict", { name: "", ...sides })];
  const fakes = members(3, "", { c: { state: "down" } });
  const [majority, restored] = [fakes, [{ id: 1n, name: "c", faults }]].map((one) =>
    clusterReaderOf(one),
  );
  const at = (url: string) => (url.startsWith("http://c:") ? restored : majority);
  const cause = await causeOf(fakes, {
    get: (url) => at(url).get(url),
    status: (url) => at(url).status(url),
  });
  assert.match(cause, /different incarnations.*`holdfast disaster`/);
});
