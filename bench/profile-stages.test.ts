import assert from "node:assert/strict";
import { test } from "node:test";
import { stageMicros } from "./profile-stages.ts";

function node(id: number, functionName: string, file: string, children: number[] = []) {
  const url = file === "" ? "" : `file:///holdfast/${file}`;
  return { id, children, callFrame: { functionName, url, lineNumber: 0, columnNumber: 0 } };
}

test("stageMicros: shared code counts for its caller; idle time and other times do not count", () => {
  const nodes = [
    node(1, "(root)", "", [2, 3, 4]),
    node(2, "(idle)", ""),
    node(3, "(garbage collector)", ""),
    node(4, "apply", "src/state/apply/machine.ts", [5, 6]),
    node(5, "decode", "src/protocol/wire/txn.ts"),
    node(6, "notify", "dist/state/watch/hub.js", [7]),
    node(7, "encode", "dist/protocol/wire/watch.js"),
  ];
  const samples = [4, 2, 3, 4, 5, 7, 4];
  const profile = { nodes, samples, timeDeltas: samples.map(() => 10), startTime: 1_000 };
  assert.deepEqual(Object.fromEntries(stageMicros(profile, 1_010, 1_060)), {
    GC: 10,
    "apply and MVCC": 20,
    "watch delivery": 10,
  });
});
