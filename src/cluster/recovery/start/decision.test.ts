import assert from "node:assert/strict";
import { test } from "node:test";
import { EMPTY_LINEAGE } from "#lineage";
import { decideStart } from "./decision.ts";

const members = [1n, 2n, 3n].map((id) => ({
  id,
  name: `m${id}`,
  peerUrls: [`http://m${id}`],
  clientUrls: ["http://c"],
  isLearner: false,
}));
const known = { clusterId: 9n, id: 1n, members };
const leader = {
  ...known,
  id: 2n,
  leader: 2n,
  isLeader: true,
  isHoldfast: true,
  incarnation: "b",
  replacing: [],
};
const EMPTY = {
  kind: "readable",
  name: "m1",
  peerUrls: ["http://m1"],
  wallMs: 0,
  hasWal: false,
  appliedIndex: 0,
  lineage: EMPTY_LINEAGE,
  reports: [],
  related: [],
};
const RAN = { hasWal: true, appliedIndex: 7, own: "a", known };
const FORCED = { ...RAN, isForced: true };
const LOST = { kind: "wal-lost", cause: new Error("corrupt"), known, mayReplace: true };
const follower = { ...leader, id: 3n, isLeader: false };
const MISSING = { ...LOST, mayReturn: true };
const RESTORED = { hasWal: true, appliedIndex: 3, restoredAs: 9n };
const earlier = { ...follower, origin: "restored" };
const awaiting = { ...earlier, members: members.with(0, { ...members[0], clientUrls: [] }) };

const CASES: [string, object, string][] = [
  ["an empty directory", {}, "empty configured"],
  ["an empty directory that a cluster lists", { related: [leader] }, "empty join"],
  ["an empty directory beside an unrelated cluster", { reports: [leader] }, "empty configured"],
  ["a WAL and a store", RAN, "resume"],
  ["a WAL and an empty store", { ...RAN, appliedIndex: 0 }, "resume"],
  ["a restore beside an earlier one", { ...RESTORED, reports: [earlier] }, "wait"],
  ["a restore beside its own peers", { ...RESTORED, reports: [awaiting] }, "resume"],
  ["a restore with a new token", { ...RESTORED, restoredAs: 8n, reports: [earlier] }, "resume"],
  ["a lost WAL", LOST, "replace-wal"],
  ["a lost WAL that must not be replaced", { ...LOST, mayReplace: false }, "exit"],
  ["a lost WAL without peers.json", { ...LOST, known: undefined }, "exit"],
  [
    "a lost WAL, one of two voters",
    { ...LOST, known: { ...known, members: members.slice(0, 2) } },
    "exit",
  ],
  ["a missing WAL beside a quorum", { ...MISSING, reports: [leader, follower] }, "replace-wal"],
  [
    "a missing WAL beside a quorum that waits for this member",
    {
      ...MISSING,
      reports: [2n, 3n].map((id) => ({ ...follower, id, leader: 0n, holdsData: true })),
    },
    "replace-wal",
  ],
  ["a missing WAL, no peer runs", MISSING, "exit"],
  ["a missing WAL, only the leader still runs", { ...MISSING, reports: [leader] }, "exit"],
  [
    "a missing WAL, the other follower has lost its data too",
    { ...MISSING, reports: [leader, { ...follower, leader: 0n }] },
    "exit",
  ],
  [
    "a missing WAL beside another cluster",
    { ...MISSING, reports: [leader, follower].map((one) => ({ ...one, clusterId: 8n })) },
    "exit",
  ],
  ["forced, alone", FORCED, "resume forced"],
  ["forced beside its leader", { ...FORCED, reports: [leader] }, "exit"],
  [
    "forced beside a follower with a leader",
    { ...FORCED, reports: [{ ...leader, isLeader: false }] },
    "exit",
  ],
  [
    "forced beside another cluster",
    { ...FORCED, reports: [{ ...leader, clusterId: 8n }] },
    "resume forced",
  ],
  ["data beside another incarnation", { ...RAN, reports: [leader] }, "resume"],
  ["data that was just moved aside", { rejoin: { recovery: "replace" } }, "rejoin"],
  [
    "a rejoin that is under way",
    { rejoin: { recovery: "replace" }, known, hasWal: true },
    "resume",
  ],
];

for (const [name, facts, wanted] of CASES) {
  test(`decideStart: ${name} → ${wanted}`, () => {
    const { kind, how, force } = decideStart({ ...EMPTY, ...facts });
    const words = [kind, how?.kind, force && "forced"];
    assert.equal(words.filter(Boolean).join(" "), wanted);
  });
}
