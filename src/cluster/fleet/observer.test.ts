import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { Observer, type ObserverInput } from "./observer.ts";
import { readRecord } from "./record.ts";
import type { HostReport } from "./report.ts";

const urlsOf = (id: string): string[] => [`http://h${id}:2380`];

function hostOf(id: string, more: object): HostReport {
  const names = { id: `h${id}`, name: `h${id}`, zone: "", boot: "new", peerUrls: urlsOf(id) };
  return { ...names, cluster: { id: "c" }, hasData: true, ...more } as HostReport;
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
