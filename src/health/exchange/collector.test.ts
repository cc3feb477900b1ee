import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { assess, type ClusterReport } from "#assessment";
import { fakeLogger } from "#fakes";
import { ConnectionGate, listen, openHttpClient, systemClock, systemTimers } from "#host";
import type { HttpStreamHandler } from "#io";
import { diagnose } from "#runbook";
import { Collector, type KnownStandby } from "./collector.ts";
import { Exchange } from "./exchange.ts";
import { type HostHealth, REPORT_PATH, reportRoutes } from "./report-routes.ts";

const NOT_FOUND: HttpStreamHandler = (_, response) => response.send(404, {}, "404\n");
const STATUS = {
  ...{ version: "3.7.1", leader: "1", isLearner: false, term: 1, committed: 1, applied: 1 },
  ...{ revision: 1, isCompacted: false, dbBytes: 1, inUseBytes: 1, quotaBytes: 0 },
};

function healthOf(id: string | undefined, more: Partial<HostHealth> = {}): HostHealth {
  return {
    ...{ name: `m${id}`, faults: [], findings: [], findingsForUsers: [], revocations: "" },
    ...{
      settings: { "--flag": "secret-fingerprint" },
      unchangedSeconds: 0,
      encryptsBackups: false,
    },
    member: id === undefined ? undefined : { id, status: STATUS, links: [] },
    ...more,
  };
}

function host(health: HostHealth, clusterId = "c"): HttpStreamHandler {
  const reporter = {
    clusterId: () => clusterId,
    report: async () => health,
    revocations: () => ({}),
  };
  return reportRoutes(reporter, NOT_FOUND);
}

/** A peer port. Without a handler, nothing listens at the URL. */
async function serve(t: TestContext, streams: HttpStreamHandler | undefined): Promise<string> {
  const logger = fakeLogger();
  const gate = new ConnectionGate(100, logger);
  const urls = ["http://127.0.0.1:0"];
  const [listener] = await listen({ urls, gate, logger, streams: streams ?? NOT_FOUND });
  if (streams === undefined) await listener.close();
  else t.after(() => listener.close().then(() => gate.destroyAll()));
  return listener.url;
}

/** The collector of member 1, whose peers 2, 3 and so on have these handlers. */
async function collectorOf(
  t: TestContext,
  peers: readonly (HttpStreamHandler | undefined)[],
  standbys: readonly KnownStandby[] = [],
) {
  const urls = ["", ...(await Promise.all(peers.map((peer) => serve(t, peer))))];
  const http = openHttpClient({});
  const rounds: ClusterReport[] = [];
  const collector = new Collector({
    findingsOf: () => [],
    id: "1",
    own: async () => healthOf("1"),
    members: () =>
      urls.map((url, at) => ({
        ...{ id: `${at + 1}`, name: `m${at + 1}`, peerUrls: [url] },
        clientUrls: [`http://m${at + 1}`],
        ...{ isLearner: false, release: "etcd" },
      })),
    standbys: () => standbys,
    alarms: () => [],
    exchange: new Exchange({
      clusterId: "c",
      http,
      clock: systemClock,
      timeoutMs: 60_000,
      onReport: async () => undefined,
    }),
    onRound: (clusterReport) => rounds.push(clusterReport),
    ...{ clock: systemClock, timers: systemTimers, logger: fakeLogger() },
  });
  t.after(() => (collector.close(), http.close()));
  return { collector, rounds };
}

const codesOf = (clusterReport: ClusterReport) =>
  assess(clusterReport).findings.map(({ state, member }) => `${member ?? "all"} ${state}`);

test("collector: each way in which a report is missing → its own finding", async (t) => {
  const { collector, rounds } = await collectorOf(t, [
    host(healthOf("2")),
    undefined,
    NOT_FOUND,
    (_, response) => response.send(200, {}, "{}"),
    host(healthOf("6"), "other"),
    host(healthOf(undefined)),
  ]);
  const clusterReport = await collector.clusterReport(60_000, true);
  assert.deepEqual(codesOf(clusterReport), [
    "all no-fault-tolerance",
    "m3 unreachable",
    "m4 partly-checked",
    "m5 report-missing",
    "m6 address-taken",
    "m7 unreachable",
  ]);
  assert.doesNotMatch(JSON.stringify(clusterReport), /secret-fingerprint/);
  await collector.round();
  assert.deepEqual(rounds.map(codesOf), [codesOf(clusterReport)]);
});

test("collector: a host stops responding → its earlier report is not shown as current", async (t) => {
  let handler = host(healthOf("2"));
  const { collector } = await collectorOf(t, [(request, response) => handler(request, response)]);
  assert.deepEqual(codesOf(await collector.clusterReport(60_000, true)), []);
  handler = () => undefined;
  await new Promise((resolve) => setTimeout(resolve, 2));
  const { members } = await collector.clusterReport(50, true);
  assert.deepEqual([members[1]?.report, members[1]?.absence?.kind], [undefined, "silent"]);
});

test("collector: a finding is only for root → a user is told that there is one, and not what it says", async (t) => {
  const facts = { name: "", quota: "/tenant-a/", usage: "", isWarnOnly: false, raise: [] };
  const findings = [diagnose("prefix-quota-full", facts)];
  const { collector } = await collectorOf(t, [host(healthOf("2", { findings }))]);
  assert.deepEqual(codesOf(await collector.clusterReport(60_000, true)), ["all prefix-quota-full"]);
  const forUser = await collector.clusterReport(60_000, false);
  assert.deepEqual(assess(forUser).findings, [diagnose("findings-hidden", { name: "", count: 1 })]);
  assert.doesNotMatch(JSON.stringify(forUser), /tenant-a/);
});

test("collector: standbys → one that has vanished is a finding, and the others' settings count", async (t) => {
  const different = healthOf(undefined, { name: "s1", settings: { "--flag": "other" } });
  const standbys = [
    { name: "s1", peerUrls: [await serve(t, host(different))] },
    { name: "s2", peerUrls: [await serve(t, undefined)] },
  ];
  const { collector } = await collectorOf(t, [], standbys);
  assert.deepEqual(codesOf(await collector.clusterReport(60_000, true)), [
    "s2 standby-missing",
    "all settings-changing",
  ]);
});

test("collector: knows which members encrypt their backups, once it has asked them", async (t) => {
  const peers = [host(healthOf("2", { encryptsBackups: true })), host(healthOf("3")), undefined];
  const { collector } = await collectorOf(t, peers);
  assert.equal(collector.encryption, undefined);
  await collector.round();
  assert.deepEqual(collector.encryption, { encrypting: ["m2"], unknown: ["m4"] });
});

test("report routes: a stranger, such as a browser → no report", async (t) => {
  const response = await fetch((await serve(t, host(healthOf("2")))) + REPORT_PATH);
  assert.equal(response.status, 400);
  assert.doesNotMatch(await response.text(), /m2/);
});

test("collector: a standby's clock is ahead or behind → a finding, and none if it is right", async (t) => {
  let offsetMs = 0;
  const url = await serve(t, (request, response) =>
    host(healthOf(undefined, { wallMs: Date.now() + offsetMs }))(request, response),
  );
  const standby = { name: "s1", peerUrls: [url], release: undefined };
  const { collector } = await collectorOf(t, [], [standby]);
  for (offsetMs of [0, 3_600_000, -3_600_000]) {
    const expected = offsetMs === 0 ? [] : ["s1 clock-skew"];
    assert.deepEqual(codesOf(await collector.clusterReport(60_000, true)), expected);
  }
});
