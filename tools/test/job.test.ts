import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { cleanEnv, ROOT, temporaryDirectory } from "../../test/support/harness/process.ts";
import { runJob } from "./job.ts";
import { countsLine, failureText, fileTimes } from "./report.ts";

function run(bodies: string[], { names = [], minutesMax = 10, ...job } = {}) {
  const directory = temporaryDirectory("job");
  const files = bodies.map((body, at) => {
    const path = join(directory, `${at}.test.mjs`);
    writeFileSync(path, `import { describe, test } from "node:test"; ${body}`);
    return path;
  });
  const options = { env: cleanEnv(), names, minutesMax, signal: new AbortController().signal };
  return runJob({ files, members: 0, isSimulation: false, ...job }, options);
}

test("job: files share a process → each test is counted, and each skip has its reason", async () => {
  const result = await run([
    `test("runs", { skip: false }, () => {}); test("late", (t) => t.skip("needs zsh"));`,
    `describe("silent", { skip: true }, () => {}); describe("a", () => test("b", () => {}));`,
  ]);
  assert.equal(countsLine([result]), "2 passed, 0 failed, 1 skipped");
  assert.deepEqual(
    result.tests.flatMap(({ skip }) => skip ?? []),
    ["needs zsh", "no reason given"],
  );
  assert.equal(failureText(result, "npm test --"), "");
});

test("job: a subtest fails → its cause is shown once, cut in the middle, with the command that repeats it", async () => {
  const error = `new Error("the cause" + "\\n".repeat(200) + "the end")`;
  const result = await run([`test("outer", (t) => t.test("breaks", () => { throw ${error}; }));`]);
  const text = failureText(result, "npm test -- --seed 7");
  assert.match(text, /^!! .*0\.test\.mjs: breaks\n!! Error: the cause$/m);
  assert.match(text, /^!! \(\d+ lines left out\)\n(!! \n)+!! the end$/m);
  assert.match(text, /^!! again: npm test -- --seed 7 \S+0\.test\.mjs$/m);
  assert.doesNotMatch(text, /: outer$/m);
});

for (const [what, body, says, job] of [
  ["does not load", "throw new Error('at the top');", /at the top/],
  [
    "exits with a code",
    `test("a", () => {}); process.on("exit", () => (process.exitCode = 3));`,
    /exited with 3/,
  ],
  [
    "exits with 0 before its tests end",
    `test("a", () => {}); test("b", () => process.exit(0));`,
    /before its tests/,
  ],
  [
    "has a hook that fails",
    `describe("a", () => { test.after(() => { throw new Error("the hook"); }); test("b", () => {}); });`,
    /the hook/,
  ],
  [
    "has a failing test that is marked as to do",
    `test("a", { todo: true }, () => { throw new Error("the gap"); });`,
    /the gap/,
  ],
  [
    "never ends",
    `test("a", () => {}); setInterval(() => {}, 1000);`,
    /did not end within/,
    { minutesMax: 0.01 },
  ],
  [
    "is a simulation with an unhandled rejection",
    `test("forgets", async () => { await 0; Promise.reject(new Error("nobody waits")); });`,
    /nobody waits/,
    { isSimulation: true },
  ],
  [
    "runs more members than it may",
    `import { start } from "${ROOT}/test/support/harness/process.ts";
     const options = { prefix: ["sh", "-c", "exec sleep 60"], isReadyAwaited: false };
     test("two", async (t) => {
       const first = await start("holdfast", options);
       t.after(() => first.kill());
       await start("holdfast", options);
     });`,
    /more than 1 members at once/,
    { members: 1, isCounted: true },
  ],
]) {
  test(`job: a file ${what as string} → it counts as failed, and the report says why`, async () => {
    const result = await run([body], job);
    assert.match(failureText(result, ""), says);
    assert.match(countsLine([result]), / 1 failed/);
  });
}

test("job: a pattern of names → only those tests run, and none if nothing matches", async () => {
  for (const [pattern, ran] of Object.entries({ apple: ["apple"], plum: [] })) {
    const bodies = [`test("apple", () => {}); test("pear", () => {});`];
    const { tests, badExit } = await run(bodies, { names: [pattern] });
    assert.deepEqual([tests.map(({ name }) => name), badExit], [ran, undefined]);
  }
});

test("job: a test starts a program that computes → its CPU time counts for the file", async () => {
  const computes = "while (process.cpuUsage().user < 200_000);";
  const result = await run([
    `import { execFileSync } from "node:child_process";
     test("a", () => void execFileSync(process.execPath, ["-e", "${computes}"]));`,
  ]);
  assert.ok(fileTimes([result])[0].cpuSeconds >= 0.2, `${result.cpuSeconds} s`);
});
