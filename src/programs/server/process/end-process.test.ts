import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { test } from "node:test";
import { IS_LINUX } from "#host/supervision";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";

const MODULE = new URL("./end-process.ts", import.meta.url).href;

async function ended(script: string): Promise<[number | null, NodeJS.Signals | null]> {
  const source = `import { endProcess } from ${JSON.stringify(MODULE)};\n${script}`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", source]);
  return (await once(child, "exit")) as [number | null, NodeJS.Signals | null];
}

test("endProcess: exits with the given code (FR-13)", async () => {
  assert.deepEqual(await ended("endProcess(7)"), [7, null]);
});

test("endProcess: the process is killed if an exit hook never returns (FR-13)", async () => {
  const hook = 'process.on("exit", () => { for (;;); });\n';
  assert.deepEqual(await ended(`${hook}endProcess(7)`), [null, "SIGKILL"]);
});

test("endProcess: a file request that never ends → still the given code, and no kill (FR-13)", {
  skip: !IS_LINUX && "needs Linux",
}, async () => {
  const pipe = join(temporaryDirectory("end"), "pipe");
  execFileSync("mkfifo", [pipe]);
  // Opening a named pipe waits for its writer, as a request to a hung mount waits for its server.
  const hang = `void (await import("node:fs/promises")).open(${JSON.stringify(pipe)});\n`;
  assert.deepEqual(await ended(`${hang}setTimeout(() => endProcess(7), 50)`), [7, null]);
});
