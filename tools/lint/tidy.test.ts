import assert from "node:assert/strict";
import { dirname } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { ENTRY_POINTS, LARGE_FILES, MODULES, UNTESTED } from "./layers.ts";
import {
  bans,
  cycles,
  dead,
  dependencies,
  folders,
  layers,
  makeTree,
  nodeModules,
  readTree,
  RULES,
  show,
  size,
  skips,
  tested,
  words,
  workers,
  world,
} from "./tidy.ts";
import { parseSource } from "./source.ts";
import type { Finding, Rule } from "./tidy.ts";

const ROOT = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

function messages(rule: Rule, texts: Record<string, string>, packages: string[] = []): string[] {
  return rule(makeTree(texts, packages, real.entryPoints)).map(
    (f: Finding) => `${f.path}:${f.line} ${f.message}`,
  );
}

const real = readTree(ROOT);
for (const rule of RULES) {
  test(`tidy: the tree keeps the rule "${rule.name}"`, () => {
    const findings = rule(real);
    assert.equal(findings.length, 0, `\n${show(findings)}`);
  });
}

test("tidy: files named in the lists of exceptions exist", () => {
  const entryPoints = Object.values(real.entryPoints).map((path) => path.slice(2));
  const named = [...Object.keys(UNTESTED), ...ENTRY_POINTS, ...LARGE_FILES, ...entryPoints];
  const missing = named.filter((path) => !real.files.has(path));
  assert.deepEqual(missing, []);
  const unknown = Object.keys(MODULES).filter((name) => !(`#${name}` in real.entryPoints));
  assert.deepEqual(unknown, []);
});

test("tidy: an import from a higher group → refused", () => {
  assert.deepEqual(messages(layers, { "src/storage/wal/a.ts": 'import { x } from "#member";' }), [
    "src/storage/wal/a.ts:1 storage/ must not import cluster/, which is above it",
  ]);
});

test("tidy: an import of a higher folder, or of another feature → refused", () => {
  const at = "src/cluster/member";
  const found = messages(folders, {
    [`${at}/core/log/a.ts`]: 'import "../store/a.ts";\nimport "../../features/auth/a.ts";',
    [`${at}/features/auth/a.ts`]:
      'import "./b.ts";\nimport "../../core/a.ts";\nimport "../x/a.ts";',
    [`${at}/core/other/a.ts`]: "",
    [`${at}/index.ts`]: 'import "./startup/a.ts";',
  });
  assert.deepEqual(found, [
    `${at}/core/log/a.ts:2 core/log/ must not import features/auth/, which is not below it`,
    `${at}/features/auth/a.ts:3 features/auth/ must not import features/x/, which is not below it`,
    `${at}/core/other/a.ts:1 core/other/ is not in FOLDERS in tools/lint/layers.ts`,
  ]);
});

test("tidy: an import within a group → refused unless it is listed", () => {
  const found = messages(layers, {
    "src/state/lease/a.ts": 'import type { S } from "#mvcc";',
    "src/state/mvcc/a.ts": '\nimport type { L } from "#lease";',
  });
  assert.deepEqual(found, [
    "src/state/mvcc/a.ts:2 mvcc/ does not list lease/ in tools/lint/layers.ts",
  ]);
});

test("tidy: an import of a lower module that the table excludes → refused", () => {
  const found = messages(layers, {
    "src/api/rpc/kv.ts": 'import { open } from "#wal";',
    "src/api/gateway/a.ts": 'import { open } from "#mvcc";',
    "src/cluster/member/a.ts": 'import { Disk } from "#host";',
    "src/api/rpc/b.ts": 'import { sim } from "#fakes";',
  });
  assert.deepEqual(found, [
    "src/api/rpc/kv.ts:1 rpc/ must never import wal/",
    "src/api/gateway/a.ts:1 gateway/ may import only base, errors, io, scheduler, grpc, wire",
    "src/cluster/member/a.ts:1 use host/ through io/",
    "src/api/rpc/b.ts:1 imports test/support/fakes/index.ts from outside src/",
  ]);
});

test("tidy: an import of another module by path → refused, except from a test", () => {
  const found = messages(layers, {
    "src/clients/client/a.ts": 'import { connect } from "#host/outbound";',
    "src/protocol/grpc/a.ts": 'import { f } from "../http2/frame.ts";',
    "src/protocol/grpc/a.test.ts": 'import { f } from "../http2/frame.ts";',
    "src/index.ts": 'export { startMember } from "./programs/server/start.ts";',
  });
  assert.deepEqual(found, [
    'src/protocol/grpc/a.ts:1 imports src/protocol/http2/frame.ts by path; use a "#" entry point',
    'src/index.ts:1 imports src/programs/server/start.ts by path; use a "#" entry point',
  ]);
});

test("tidy: a module outside the groups → refused", () => {
  const found = messages(layers, { "src/misc/a/a.ts": 'import { b } from "#base";' });
  assert.deepEqual(found, ["src/misc/a/a.ts:1 misc/ is not a group in tools/lint/layers.ts"]);
});

test("tidy: an import cycle → refused, listing its files", () => {
  const found = messages(cycles, {
    "src/a/one.ts": 'import { t } from "./two.ts";',
    "src/a/two.ts": 'export { o } from "./three.ts";',
    "src/a/three.ts": 'const o = await import("./one.ts");',
  });
  assert.deepEqual(found, [
    "src/a/three.ts:1 src/a/one.ts -> src/a/two.ts -> src/a/three.ts -> src/a/one.ts",
  ]);
});

test("tidy: a package in two modules, undeclared or unused → refused", () => {
  const found = messages(
    dependencies,
    {
      "src/storage/backend/a.ts": 'import { open } from "lmdb";',
      "src/storage/wal/a.ts": 'import { open } from "lmdb/sub";',
      "src/protocol/wire/a.ts": 'import { x } from "@scope/thing/sub";',
      "src/protocol/wire/a.test.ts": 'import fc from "fast-check";',
    },
    ["lmdb", "yaml"],
  );
  assert.deepEqual(found, [
    "src/storage/wal/a.ts:1 lmdb belongs to backend/ alone",
    "src/protocol/wire/a.ts:1 @scope/thing is not in package.json's dependencies",
    "package.json:1 yaml is imported by no module",
  ]);
});

test("tidy: a Node module outside host/, server/ and backend/ → refused", () => {
  const found = messages(nodeModules, {
    "src/foundation/host/a.ts": 'import { open } from "node:fs";',
    "src/state/mvcc/a.ts": 'import { open } from "node:fs";',
    "src/state/mvcc/a.test.ts": 'import { test } from "node:test";',
  });
  assert.deepEqual(found, ["src/state/mvcc/a.ts:1 node:fs belongs behind an io/ interface"]);
});

test("tidy: clock, randomness, timers, process and console → refused in a deterministic module", () => {
  const code = [
    "const a = Date.now();",
    "const b = Math.random();",
    "setTimeout(f, 1); setInterval(f, 1); setImmediate(f);",
    "process.exit(1);",
    "console.log(1);",
    "// Date.now() in a comment",
    'const s = "process.env";',
    "this.process.run();",
  ].join("\n");
  const found = messages(world, { "src/state/mvcc/a.ts": code, "src/foundation/host/a.ts": code });
  assert.deepEqual(
    found.map((line) => line.split(" ")[1]),
    [
      "Date.now",
      "Math.random",
      "setTimeout",
      "setInterval",
      "setImmediate",
      "process.",
      "console.",
    ],
  );
});

test("tidy: banned words are found in code, and to-do markers in comments too", () => {
  const note = `// FIX${"ME"} later`;
  const found = messages(bans, {
    "src/a/a.ts": `enum Color { Red }\nexport default 1;\nconst b = c as any;\n${note}\n`,
    "src/a/a.test.ts": 'test.only("x", () => {});\n// as any is a word here\n',
  });
  assert.deepEqual(
    found.map((line) => line.split(" ")[0]),
    ["src/a/a.ts:1", "src/a/a.ts:2", "src/a/a.ts:3", "src/a/a.ts:4", "src/a/a.test.ts:1"],
  );
});

test("tidy: a retired word → refused in names, comments and messages, except in public or stored names", () => {
  const code = [
    "const hasRoom = PIECE_BYTES > 0;",
    "// Try anew.",
    'fail("the record is rotten");',
    'const paths = ["/care", "care.jsonl"], headroom = 1; // It measures the beginning.',
    "this.measures.add();",
  ].join("\n");
  assert.deepEqual(messages(words, { "src/a.ts": code }).sort(), [
    'src/a.ts:1 "PIECE": say chunk, segment',
    'src/a.ts:1 "Room": say space, capacity',
    'src/a.ts:2 "anew": say again',
    'src/a.ts:3 "rotten": say corruption',
    'src/a.ts:5 "measures": say metrics',
  ]);
});

test("tidy: a long line and a long file → refused", () => {
  const found = messages(size, {
    "src/a/wide.ts": `${"f(); ".repeat(21)}\n// ${"word ".repeat(20)}.\n`,
    "src/a/literal.ts": `f("${"x".repeat(100)}");\n`,
    "src/a/message.ts": `f("${"word ".repeat(20)}");\n`,
    "src/a/title.test.ts": `f("${"word ".repeat(20)}");\n`,
    "src/a/long.ts": "a();\n".repeat(801),
    "src/protocol/raft/raft.ts": "a();\n".repeat(1500),
    "src/protocol/http2/connection.ts": "a();\n".repeat(1501),
  });
  assert.deepEqual(found, [
    "src/a/wide.ts:1 104 columns, 100 at most",
    "src/a/wide.ts:2 104 columns, 100 at most",
    "src/a/message.ts:1 106 columns, 100 at most",
    "src/a/long.ts:801 801 lines, 800 at most",
    "src/protocol/http2/connection.ts:1501 1501 lines, 1500 at most",
  ]);
});

test("tidy: a Worker outside the thread module → refused", () => {
  const found = messages(workers, {
    "src/foundation/thread/a.ts": "new Worker(url);",
    "src/storage/backend/a.ts": "new Worker(url);\nnew threads.Worker(url);",
    "src/storage/backend/a.test.ts": "new Worker(url);",
  });
  assert.deepEqual(found, [
    "src/storage/backend/a.ts:1 use SupervisedThread",
    "src/storage/backend/a.ts:2 use SupervisedThread",
  ]);
});

test("tidy: a test is left out without a skip, or with its own text for the long suite → refused", () => {
  const refused = [
    "if (IS_LONG) await more();",
    "if (!IS_LONG) return;",
    'if (hasEtcd()) scenario("etcd");',
    'const releases = IS_LONG ? ["0.1.0", "0.2.0"] : [];',
    'const skip = !IS_LONG && "slow";',
    'const skip = IS_LONG ? missing() : "slow";',
  ];
  const allowed = [
    "const runs = IS_LONG ? 9 : 1;",
    "const [keys, heap] = IS_LONG ? [1_000, 512] : [10, 48];",
    'const isAll = IS_LONG && when === "down";',
    'const skip = SKIP_UNLESS_LONG || (!hasEtcd() && "needs etcd");',
  ];
  assert.deepEqual(
    messages(skips, { "test/a.test.ts": [...refused, ...allowed].join("\n") }),
    refused.map((_, at) => `test/a.test.ts:${at + 1} use a skip option, such as SKIP_UNLESS_LONG`),
  );
});

test("tidy: a source file that only a test imports → reported as dead code", () => {
  const found = messages(dead, {
    "src/index.ts": 'export { a } from "./a/index.ts";',
    "src/a/index.ts":
      'export { a } from "./used.ts"; new Worker(new URL("./w.ts", import.meta.url));',
    "src/a/used.ts": "",
    "src/a/w.ts": "",
    "src/a/unused.ts": "",
    "src/a/unused.test.ts": 'import { u } from "./unused.ts";',
  });
  assert.deepEqual(found, ["src/a/unused.ts:1 no file of the product imports it"]);
});

test("tidy: a file that no test of its module imports → refused, unless it contains only data", () => {
  const found = messages(tested, {
    "src/a/index.ts": 'export { C } from "./bare.ts"; export function f() {}',
    "src/a/types.ts": "export interface A {}\nexport type B = A;",
    "src/a/limits.ts": "export const BYTES_MAX = 1;",
    "src/a/named.ts": "export function f() {}",
    "src/a/named.fuzz.test.ts": "",
    "src/a/imported.ts": 'import { y } from "./deep.ts"; export function x() {}',
    "src/a/deep.ts": "export function y() {}",
    "src/a/other.test.ts": 'import { x } from "./imported.ts"; import { C } from "./index.ts";',
    "src/a/bare.ts": "export class C {}",
    "src/b/arrow.ts": "export const f = () => 1;",
    "src/b/b.test.ts": 'import { C } from "../a/bare.ts";',
  });
  assert.deepEqual(
    found.map((line) => line.split(" ")[0]),
    ["src/a/bare.ts:1", "src/b/arrow.ts:1"],
  );
});

test("tidy: a suite under test/ counts as testing its own module, but no other", () => {
  const found = messages(tested, {
    "src/api/rpc/index.ts": 'export { f } from "./kv.ts";',
    "src/api/rpc/kv.ts": "export function f() {}",
    "src/api/rpc/alone.ts": "export function g() {}",
    "src/storage/wal/index.ts": 'export { w } from "./wal.ts";',
    "src/storage/wal/wal.ts": "export function w() {}",
    "test/simulated/service/harness.ts": 'import { f } from "../../../src/api/rpc/index.ts";',
    "test/simulated/service/kv.test.ts":
      'import "./harness.ts"; import "../../../src/storage/wal/index.ts";',
  });
  assert.deepEqual(
    found.map((line) => line.split(" ")[0]),
    ["src/api/rpc/alone.ts:1", "src/storage/wal/wal.ts:1"],
  );
});

test("tidy: import-like text in literals and comments is ignored, and a cycle of type imports is refused", () => {
  const { imports } = parseSource(
    "src/a/a.ts",
    'const t = ["from", ", "];\n// import "x"\nimport type { A } from "./b.ts";\nimport "./c.ts";\nimport {\n  d,\n} from "./d.ts";\n',
  );
  assert.deepEqual(imports, [
    { specifier: "./b.ts", line: 3 },
    { specifier: "./c.ts", line: 4 },
    { specifier: "./d.ts", line: 7 },
  ]);
  const ring = {
    "src/a/one.ts": 'import type { T } from "./two.ts";',
    "src/a/two.ts": 'import { o } from "./one.ts";',
  };
  assert.deepEqual(messages(cycles, ring), [
    "src/a/two.ts:1 src/a/one.ts -> src/a/two.ts -> src/a/one.ts",
  ]);
});
