/** The fallbacks for systems other than Linux, forced with HOLDFAST_PORTABLE=1. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parseSource } from "../../tools/lint/source.ts";
import { SKIP_UNLESS_LONG } from "../support/harness/long-suite.ts";
import { holdfastCommand, http, ROOT, run, start } from "../support/harness/process.ts";

const PORTABLE = { HOLDFAST_PORTABLE: "1" };

/** The tests of the code that has a fallback. */
const FALLBACK_TESTS = [
  "src/foundation/host/files/disk.test.ts",
  "src/foundation/host/files/member-directories.test.ts",
  "src/foundation/host/system/platform.test.ts",
  "src/programs/server/process/end-process.test.ts",
];
const CORE_TESTS = [
  "src/foundation/host/files/directory-lock.test.ts",
  "src/programs/disaster/recover.test.ts",
  "test/process/e2e/{lifecycle,cluster,dev}.test.ts",
];

async function assertPass(patterns: readonly string[]): Promise<void> {
  for (const pattern of patterns)
    assert.notDeepEqual(globSync(pattern, { cwd: ROOT }), [], pattern);
  const args = ["--test", "--test-concurrency=1", "--test-reporter=tap", ...patterns];
  const options = { cwd: ROOT, env: { ...PORTABLE, LONG_SUITE: "" }, deadlineMs: 3_600_000 };
  const { code, stdout, stderr } = await run(process.execPath, args, options);
  assert.equal(code, 0, stdout + stderr);
}

test("portable: source that names /proc → checks IS_LINUX", () => {
  const exclude = [
    "**/*.{test,bench,child}.ts",
    // Only `guard run` and the subnet daemons use these, and they refuse to start elsewhere.
    "src/programs/guard/process/*",
    "src/programs/subnet/**",
    // It cannot import host. When the open fails, it reads through the page cache.
    "src/storage/backend/lmdb-store-file.ts",
    // It cannot import host either, and asks whether the path exists.
    "src/foundation/thread/supervised-thread.ts",
    // Only the Debian package runs it.
    "src/programs/server/upgrade/main.ts",
  ];
  const unchecked = globSync("src/**/*.ts", { cwd: ROOT, exclude }).filter((path) => {
    const code = parseSource(path, readFileSync(join(ROOT, path), "utf8")).uncommented;
    return /["`< ]\/proc[/"]/.test(code) && !code.includes("IS_LINUX");
  });
  assert.deepEqual(unchecked, []);
});

test("portable: a member is killed and started again → it has its data, and serves metrics", async (t) => {
  const first = await start("holdfast", { env: PORTABLE });
  t.after(() => first.dispose());
  const put = await http(`${first.url}/v3/kv/put`, "POST", '{"key":"aw==","value":"dg=="}');
  assert.equal(put.status, 200, put.body);
  await first.kill();
  const second = await start("holdfast", { env: PORTABLE, dataDirectory: first.dataDirectory });
  t.after(() => second.dispose());
  const range = await http(`${second.url}/v3/kv/range`, "POST", '{"key":"aw=="}');
  assert.match(range.body, /"value":"dg=="/);
  const metrics = (await http(`${second.url}/metrics`)).body;
  assert.match(metrics, /^process_open_fds \d+$/m);
  assert.match(metrics, /^process_max_fds \+Inf$/m);
  assert.equal((await second.stop()).code, 0);
});

test("portable: guard run and the subnet agent → refuse to start", async () => {
  const { program, args } = holdfastCommand();
  for (const words of ["guard run --key k --max-stale 10s -- true", "subnet agent"]) {
    const { code, stderr } = await run(program, [...args, ...words.split(" ")], { env: PORTABLE });
    assert.notEqual(code, 0);
    assert.match(stderr, /needs? Linux/);
  }
});

test("portable: the tests of the fallbacks pass", () => assertPass(FALLBACK_TESTS));

test(
  "portable: the core tests pass",
  {
    skip: SKIP_UNLESS_LONG,
  },
  () => assertPass(CORE_TESTS),
);
