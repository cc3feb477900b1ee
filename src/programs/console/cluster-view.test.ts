import assert from "node:assert/strict";
import { test } from "node:test";
import { assessPoll, type MemberPoll, MetricsPage } from "#verdict";
import { LinkBlame } from "./link-blame.ts";
import { clusterStateOf, type ClusterObservation, sampleOf } from "./cluster-view.ts";

/** A fake cluster observation with one member for each /metrics text in `pages`. */
function observation(atMs: number, ...pages: string[]): ClusterObservation {
  const members = pages.map((page, id): MemberPoll => {
    const member = {
      id: BigInt(id),
      name: `m${id}`,
      peerUrls: [],
      clientUrls: [],
      isLearner: false,
    };
    const health = { member, verdict: "healthy", lines: [] } as const;
    return { member, health, metrics: new MetricsPage(page) };
  });
  const rows = members.map(({ member }) => ({ ...member, id: member.id.toString(16) }));
  const poll = {
    members,
    alarms: [],
    clusterReport: { members: rows, standbys: [], alarms: [], findings: [] },
  };
  const roundTrips = [{ from: "m0", to: "m1", seconds: 0.04 }];
  const voting = { failureTolerance: -1, voters: 3, answeringVoters: 1 };
  const assessment = {
    ...assessPoll(poll, 7),
    verdict: "unavailable",
    roundTrips,
    findings: [],
    ...voting,
  };
  return { atMs, poll, assessment };
}

test("cluster view: sums reads, counts each write once, and shows no negative rate after a restart", () => {
  const page = (reads: number, puts: number) =>
    `etcd_mvcc_range_total ${reads}\netcd_mvcc_put_total ${puts}`;
  const before = observation(0, page(0, 10), page(0, 10), page(99, 10));
  const { readsPerSecond, writesPerSecond } = sampleOf(
    observation(2_000, page(4, 30), page(2, 30), page(0, 0)),
    before,
  );
  assert.deepEqual([readsPerSecond, writesPerSecond], [3, 10]);
});

test("cluster view: request latency adds up the types of writes, and counts only new requests", () => {
  const series = (type: string, fast: number, all: number): string =>
    Object.entries({ "0.002": fast, "0.064": all, "+Inf": all })
      .map(
        ([le, count]) =>
          `etcd_server_request_duration_seconds_bucket{type="${type}",le="${le}"} ${count}\n`,
      )
      .join("");
  const before = observation(0, series("Range", 0, 50));
  const now = series("Range", 10, 60) + series("Put", 90, 90) + series("Txn", 0, 10);
  const { readMs, writeMs } = sampleOf(observation(2_000, now), before);
  assert.deepEqual([readMs, writeMs], [2, 64]);
  assert.equal(sampleOf(before, before).readMs, null);
});

test("cluster view: shows a lost quorum, the newest backup and the earliest certificate expiry", () => {
  const backup = "holdfast_backup_last_snapshot_timestamp_seconds";
  const expiry = "holdfast_tls_certificate_expiry_seconds";
  const seen = observation(
    0,
    `${backup} 5\n${expiry}{a="1"} 90\n${expiry}{a="2"} 70`,
    `${backup} 8`,
  );
  const { summary, tone, backupAtMs, members } = clusterStateOf(seen, undefined);
  assert.equal(summary, "The cluster has lost its quorum: 1 of 3 voting members respond.");
  assert.deepEqual([tone, backupAtMs], ["error", 8_000]);
  assert.deepEqual(
    members.map((one) => one.certificateExpiresMs),
    [70_000, undefined],
  );
});

test("cluster view: no quorum although a majority responds → says that too few can vote", () => {
  const seen = observation(0, "");
  const assessment = { ...seen.assessment, answeringVoters: 3 };
  const { summary } = clusterStateOf({ ...seen, assessment }, undefined);
  assert.match(summary, /no quorum: 3 of 3 voting members respond, but too few of them can vote/);
});

test("cluster view: a full store → says that puts are refused, and not that it is unavailable", () => {
  const seen = observation(0, "");
  seen.poll.clusterReport.alarms.push({ memberId: "0", alarm: "NOSPACE" });
  const assessment = { ...seen.assessment, leader: "m0", failureTolerance: 2 };
  const { summary } = clusterStateOf({ ...seen, assessment }, undefined);
  assert.match(summary, /^The cluster refuses puts .* tolerate 2 member failures/);
});

test("cluster view: the quota's use → what the quota counts, and not the file", () => {
  const page = "etcd_mvcc_db_total_size_in_bytes 900\nholdfast_server_quota_backend_used_bytes 300";
  const { members } = clusterStateOf(observation(0, page), undefined);
  assert.equal(members[0]?.quotaUsedBytes, 300);
});

test("cluster view: the network is blamed only once the evidence has lasted", () => {
  const { assessment: whole } = observation(0, "");
  const findings = [{ state: "partition", action: "check the firewall" }];
  const cut = { ...whole, findings, brokenLinks: [["m0", "m1"]] };
  const blame = new LinkBlame();
  const blames = [cut, whole, cut, cut, cut].map((assessment, at) => {
    const tempered = blame.temper(assessment, at * 2_000);
    return JSON.stringify([tempered.findings, tempered.brokenLinks]).match(/firewall|\["m0","m1"/g);
  });
  assert.deepEqual(
    blames.map((found) => found?.length ?? 0),
    [0, 0, 0, 0, 2],
  );
});

test("cluster view: the restorable range is that of the uploading member with the newest backups", () => {
  const page = (oldest: number, since: number, log: number): string =>
    Object.entries({ oldest, continuous_since: since, log, last_snapshot: 50 })
      .map(([name, value]) => `holdfast_backup_${name}_timestamp_seconds ${value}`)
      .join("\n");
  const rangeOf = (...pages: string[]) =>
    clusterStateOf(observation(0, ...pages), undefined).restorable;
  assert.deepEqual(rangeOf(page(0, 0, 99), page(1, 2, 60), page(10, 20, 70)), {
    oldestMs: 10_000,
    continuousSinceMs: 20_000,
    newestMs: 70_000,
  });
  assert.equal(rangeOf(page(0, 0, 99)), undefined);
});

test("cluster view: each member has the round-trip times that it has measured", () => {
  const { members } = clusterStateOf(observation(0, "", ""), undefined);
  assert.deepEqual(
    members.map(({ roundTrips }) => roundTrips),
    [["m1 40 ms"], []],
  );
});

test("cluster view: hosts are grouped by zone, with their broken links and their side of a fork", () => {
  const seen = observation(0, "");
  const parameters = { ours: { hosts: ["old"] }, theirs: { hosts: ["m0"] } };
  const assessment = {
    ...seen.assessment,
    standbys: [{ name: "s", zone: "west", responds: true }],
    brokenLinks: [["m0", "s"]],
    findings: [{ state: "history-fork", parameters }],
  };
  const { zones } = clusterStateOf({ ...seen, assessment }, undefined);
  assert.deepEqual(
    zones.flatMap(({ name, hosts }) =>
      hosts.map((host) => [name, host.name, host.cutFrom, host.history]),
    ),
    [
      ["", "m0", ["s"], 1],
      ["", "old", [], 2],
      ["west", "s", ["m0"], undefined],
    ],
  );
});

test("cluster view: a stalled member's host is marked", () => {
  const seen = observation(0, "", "");
  const [first, second] = seen.assessment.rows;
  const assessment = { ...seen.assessment, rows: [first, { ...second, isStalled: true }] };
  const [{ hosts }] = clusterStateOf({ ...seen, assessment }, undefined).zones;
  assert.deepEqual(
    hosts.map(({ isStalled }) => isStalled),
    [false, true],
  );
});
