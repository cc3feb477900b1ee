import assert from "node:assert/strict";
import { test } from "node:test";
import { decideStart, type StartDecision, type StartFacts } from "./start-decision.ts";

const EMPTY: StartFacts = {
  hasWal: false,
  appliedIndex: 0,
  own: undefined,
  wanted: undefined,
  hasPeersFile: false,
  rejoin: undefined,
};
const RAN = { hasWal: true, appliedIndex: 7, own: "a", hasPeersFile: true };
const REPLACED = { wanted: "b", rejoin: { recovery: "replace" } } as const;
const change = (hasData: boolean) =>
  ({ kind: "change-incarnation", wanted: "b", hasData }) as const;

const CASES: [string, Partial<StartFacts>, StartDecision][] = [
  ["an empty directory", {}, { kind: "create" }],
  ["a WAL and a store", RAN, { kind: "resume" }],
  ["a WAL and an empty store", { ...RAN, appliedIndex: 0 }, { kind: "resume" }],
  ["a store without a WAL", { ...RAN, hasWal: false }, { kind: "log-lost" }],
  ["data of the wanted incarnation", { ...RAN, wanted: "a" }, { kind: "resume" }],
  ["data of another incarnation", { ...RAN, wanted: "b" }, change(true)],
  ["another incarnation, WAL lost", { ...RAN, hasWal: false, wanted: "b" }, change(true)],
  ["another incarnation, store lost", { ...RAN, appliedIndex: 0, wanted: "b" }, change(true)],
  ["data without an incarnation", { ...RAN, own: undefined, wanted: "b" }, change(true)],
  ["an empty directory and a wanted incarnation", { wanted: "b" }, change(false)],
  ["data that was just moved aside", REPLACED, { kind: "create" }],
  ["a replacement that is still awaited", { ...REPLACED, hasPeersFile: true }, change(false)],
  [
    "a rejoin under the old ID that is under way",
    { wanted: "b", rejoin: { recovery: "accept-loss" }, hasPeersFile: true, hasWal: true },
    { kind: "resume" },
  ],
  ["a rejoin into another incarnation", { ...RAN, wanted: "b", rejoin: {} }, change(true)],
];

for (const [name, facts, wanted] of CASES) {
  test(`decideStart: ${name} → ${wanted.kind}`, () => {
    assert.deepEqual(decideStart({ ...EMPTY, ...facts }), wanted);
  });
}
