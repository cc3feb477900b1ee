import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { CLUSTER, host, member, rows } from "../../../test/support/fixtures/fleet-reports.ts";
import { Observer, type ObserverInput } from "./observer.ts";
import { plan } from "./plan/plan.ts";
import { readRecord } from "./record.ts";
import type { HostReport } from "./report.ts";

const urlsOf = (id: string): string[] => [`http://h${id}:2380`];

function hostOf(id: string, more: object): HostReport {
  const names = { id: `h${id}`, name: `h${id}`, zone: "", boot: "new", peerUrls: urlsOf(id) };
  return { ...names, cluster: { id: "c" }, hasData: true, servers: [], ...more } as HostReport;
}

/** What leader 1 has counted once member 2, which restarts, has been silent for `seconds`. */
function countedAfter(seconds: number, storeBytes: number, isOpening: boolean): number[] {
  const clock = new ManualTime();
  const timing = { electionTimeoutMs: 1_000, deadAfterMs: 60_000 };
  const observer = new Observer({ ...timing, clock, askedMs: () => undefined });
  const members = ["1", "2"].map((id) => ({
    id,
    name: id,
    peerUrls: urlsOf(id),
    isLearner: false,
  }));
  const restart = { current: { host: "h2", name: "h2", boot: "old" } };
  const record = { ...readRecord(undefined, ""), restart };
  const local = {
    ...{ leaderTerm: 1, committed: 1, storeBytes, match: () => 1, leaderPriority: () => 1 },
    silentMs: (id: string) => (id === "1" ? 0 : Infinity),
    isConnected: () => true,
    repairing: [],
  };
  const input: ObserverInput = {
    local,
    hosts: [
      hostOf("1", { member: { id: "1", leader: "1", members, record } }),
      hostOf("2", { stored: { memberId: "2", peerUrls: urlsOf("2") }, isOpening }),
    ],
  };
  for (let second = 0; second < seconds; second += 1) {
    observer.tick(input);
    clock.advance(1_000);
  }
  const view = observer.view(input);
  return [view?.members[1]?.downMs, view?.restartWaitedMs].map((ms) => (ms ?? NaN) / 1_000);
}

test("Observer: a member is opening a large store → that time does not count towards --dead-after", () => {
  assert.deepEqual(countedAfter(300, 30e9, true), [1, 1]);
  assert.deepEqual(countedAfter(300, 30e9, false), [300, 300]);
});

test("Observer: opening takes longer than the store's size explains → the time counts again", () => {
  assert.deepEqual(countedAfter(300, 1e9, true), [201, 201]);
});

/** The plan of leader a after each of `stalls`, which say whose disks hang for how many seconds. */
function plansAfter(...stalls: Stall[]): string[] {
  return plansWith({ diskStalledMs: 5_000 }, ...stalls);
}

type Stall = readonly [hung: string, seconds: number];

function plansWith(fault: Partial<HostReport["member"]>, ...stalls: Stall[]): string[] {
  const clock = new ManualTime();
  const timing = { electionTimeoutMs: 1_000, deadAfterMs: 60_000 };
  const observer = new Observer({ ...timing, clock, askedMs: () => undefined });
  const placements = ["a", "b", "c"].map((id) => ({ memberId: id, host: id, name: id, zone: "" }));
  const record = { ...readRecord(undefined, "1"), size: 3, placements };
  const local = {
    ...{ leaderTerm: 1, committed: 1, storeBytes: 0, match: () => 1, leaderPriority: () => 1 },
    ...{ silentMs: () => 0, isConnected: () => true, repairing: [] },
  };
  return stalls.map(([hung, seconds]) => {
    const voter = (id: string): HostReport => {
      const disk = hung.includes(id) ? fault : { diskStalledMs: 4_000 };
      const running = member(id, { leader: "a", members: rows("abc"), record, ...disk });
      return host(id, { cluster: CLUSTER, hasData: true, member: running });
    };
    const hosts = [voter("a"), voter("b"), voter("c"), host("s", { cluster: CLUSTER })] as const;
    for (let second = 0; second < seconds; second += 1) {
      observer.tick({ local, hosts });
      clock.advance(1_000);
    }
    return plan(observer.view({ local, hosts }) ?? assert.fail("no view"), 0).text;
  });
}

test("Observer: a voter answers heartbeats while its disk hangs → it is replaced after --dead-after", () => {
  assert.deepEqual(plansAfter(["", 90], ["c", 9], ["c", 50]), [
    "3 of 3 voters are healthy",
    "c has a disk that hangs, and will be considered dead in 50s",
    "add s as a learner",
  ]);
});

test("Observer: most disks hang at once → that time counts against no voter", () => {
  assert.deepEqual(plansAfter(["", 1], ["bc", 90], ["c", 1]).slice(1), [
    "no quorum: 2 of 3 voters are down or cut off (the disk of b, c hangs)",
    "c has a disk that hangs, and will be considered dead in 59s",
  ]);
});

test("Observer: one voter's disk stays unwritable or slow → it is drained, unless others' are too", () => {
  const planOf = (ids: string, kind: string, forMs: number) =>
    plansWith({ diskFault: { kind, forMs } }, [ids, 1])[0];
  assert.equal(planOf("c", "unwritable", 60_000), "drain c: its disk has been unwritable for 60s");
  assert.equal(planOf("c", "slow", 600_000), "drain c: its disk has been slow for 600s");
  assert.equal(planOf("c", "unwritable", 59_000), "3 of 3 voters are healthy");
  assert.equal(planOf("c", "slow", 599_000), "3 of 3 voters are healthy");
  assert.equal(planOf("bc", "slow", 600_000), "3 of 3 voters are healthy");
});

test("Observer: a voter reports that it cannot serve → it does not count as healthy", () => {
  assert.equal(plansWith({ isStalled: true }, ["c", 1])[0], "c is catching up");
});

test("Observer: a voter was restarted without its agent → it is healthy, and the plan names what it lacks", () => {
  const timing = { electionTimeoutMs: 1_000, deadAfterMs: 60_000 };
  const observer = new Observer({ ...timing, clock: new ManualTime(), askedMs: () => undefined });
  const placements = ["a", "b", "c"].map((id) => ({ memberId: id, host: id, name: id, zone: "" }));
  const record = { ...readRecord(undefined, "1"), size: 3, placements };
  const local = { leaderTerm: 1, match: () => 1, silentMs: () => 0, repairing: [] };
  const members = rows("abc");
  const voter = (id: string): HostReport => {
    const running = member(id, { leader: "a", members, record });
    const servers = members[2].peerUrls;
    return host(id, { cluster: CLUSTER, hasData: true, member: running, servers });
  };
  const view = observer.view({ local, hosts: [voter("a"), voter("b")] });
  assert.ok(view.members.every(({ isCaughtUp }) => isCaughtUp));
  assert.match(plan(view, 0).text, /^no agent runs c; restart each as "holdfast agent"/);
});
