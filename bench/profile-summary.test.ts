import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { fileOf, moduleOf, showSummary, summarize, unbundled } from "./profile-summary.ts";

const frame = (functionName: string, url: string, lineNumber = 0) => ({
  functionName,
  url,
  lineNumber,
  columnNumber: 0,
});

const profile = {
  nodes: [
    { id: 1, callFrame: frame("(root)", "") },
    { id: 2, callFrame: frame("(idle)", "") },
    { id: 3, callFrame: frame("append", "file:///x/dist/storage/wal/log.js", 9) },
    { id: 4, callFrame: frame("", "file:///x/dist/storage/wal/segment.js", 4) },
    { id: 5, callFrame: frame("writeBuffer", "") },
  ],
  samples: [2, 3, 3, 4, 5],
  timeDeltas: [500, 100, 200, 50, 150],
};

test("profile summary: sums the self time of two profiles by module, file and function", () => {
  const summary = summarize([profile, profile]);
  assert.equal(summary.busyMicros, 1_000);
  assert.equal(summary.idleMicros, 1_000);
  assert.deepEqual(summary.modules, [
    ["wal", 700],
    ["writeBuffer", 300],
  ]);
  assert.deepEqual(summary.files[0], ["dist/storage/wal/log.js", 600]);
  assert.deepEqual(
    summary.functions.map(([name]) => name),
    [
      "append dist/storage/wal/log.js:10",
      "writeBuffer",
      "(anonymous) dist/storage/wal/segment.js:5",
    ],
  );
  const text = showSummary(summary, 1);
  assert.match(text, /busy 0\.00 s, 50 %/);
  assert.match(text, /\| wal +\| 70\.0 % \|/);
});

test("profile summary: samples in the skipped first seconds are not counted", () => {
  const summary = summarize([profile], 0.0008);
  assert.equal(summary.busyMicros, 200);
  assert.deepEqual(summary.modules[0], ["writeBuffer", 150]);
});

test("profile summary: URLs of a checkout, a package and Node → file and module", () => {
  assert.equal(fileOf("file:///srv/holdfast/src/state/mvcc/index.ts"), "src/state/mvcc/index.ts");
  assert.equal(fileOf("node:internal/timers"), "node:internal/timers");
  assert.equal(moduleOf("src/state/mvcc/index.ts"), "mvcc");
  assert.equal(moduleOf("dist/index.js"), "dist/index.js");
  assert.equal(moduleOf("node_modules/lmdb/node-index.js"), "node_modules/lmdb");
  assert.equal(moduleOf("node:internal/timers"), "node");
});

test("profile summary: a source map attributes bundled functions to their source files", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-profile-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const bundle = join(directory, "main.js");
  // One mapping: the start of the file is line 9, column 2 of the source (zero-based).
  const map = { version: 3, sources: ["../wal/log.js"], names: [], mappings: "AASE" };
  writeFileSync(`${bundle}.map`, JSON.stringify(map));
  const nodes = [
    { id: 1, callFrame: frame("append", pathToFileURL(bundle).href) },
    { id: 2, callFrame: frame("writeBuffer", "") },
  ];
  const [first, second] = unbundled({ nodes, samples: [], timeDeltas: [] }).nodes;
  const url = pathToFileURL(join(directory, "..", "wal", "log.js")).href;
  const wanted = { functionName: "append", url, lineNumber: 9, columnNumber: 2 };
  assert.deepEqual(first?.callFrame, wanted);
  assert.equal(second, nodes[1]);
});
