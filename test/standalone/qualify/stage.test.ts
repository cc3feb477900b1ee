import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";
import { runStage } from "./stage.ts";

function start(t: TestContext, program: string, minutesMax = 10) {
  const directory = temporaryDirectory("stage");
  const [command, log] = [join(directory, "main.mjs"), join(directory, "log")];
  writeFileSync(command, program);
  const printed: string[] = [];
  t.mock.method(console, "log", (line: string) => printed.push(line));
  const stop = new AbortController();
  const stage = { name: "a", command, summary: /^total/, failure: /^wrong/ };
  const logged = (text: string) =>
    poll(text, () => existsSync(log) && readFileSync(log, "utf8").includes(text));
  return {
    printed,
    stop,
    logged,
    result: runStage(stage, log, { signal: stop.signal, minutesMax }),
  };
}

const WAITS = `console.log("waits"); setInterval(() => {}, 1000);`;

test("stage: exits with 0 → passed, with its summary", async (t) => {
  const { outcome, summary } = await start(t, `console.log("noise\\ntotal 3")`).result;
  assert.deepEqual([outcome, summary], ["passed", ["total 3"]]);
});

test("stage: exits with 1 → failed, and the command that repeats it is printed", async (t) => {
  const { printed, result } = start(t, "process.exit(1)");
  assert.equal((await result).outcome, "FAILED");
  assert.match(printed.at(-1)!, /^a: again: \S+ node \S+main\.mjs$/);
});

test("stage: the time runs out → its children end too, and it has not failed", async (t) => {
  const { stop, logged, result } = start(
    t,
    `import { spawnSync } from "node:child_process";
     spawnSync(process.execPath, ["-e", ${JSON.stringify(WAITS)}], { stdio: "inherit" });`,
  );
  await logged("waits");
  stop.abort();
  // The child shares the pipes, so the result comes only after its end.
  assert.equal((await result).outcome, "stopped");
});

test("stage: the time runs out after a failure → that was printed at once, and counts", async (t) => {
  const { printed, stop, logged, result } = start(t, `console.log("wrong sum"); ${WAITS}`);
  await logged("waits");
  assert.equal(printed.at(-1), "a: wrong sum");
  stop.abort();
  assert.equal((await result).outcome, "FAILED");
});

test("stage: it never ends → it is stopped, and has failed", async (t) => {
  const { printed, result } = start(t, WAITS, 0.002);
  assert.equal((await result).outcome, "FAILED");
  assert.ok(printed.includes("a: did not end within 0.002 minutes"));
});
