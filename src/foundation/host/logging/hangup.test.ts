import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { poll, temporaryDirectory } from "../../../../test/support/harness/process.ts";

const skip = spawnSync("script", ["--version"]).status !== 0 && "needs Linux";

/** Notes its pid, its signals, and when its terminal has been gone for a while. */
const PROGRAM = `
import { appendFileSync } from "node:fs";
import { isatty } from "node:tty";
import { handleHangup } from ${JSON.stringify(new URL("./hangup.ts", import.meta.url).href)};
const note = (text) => appendFileSync(process.argv[2], text + " ");
handleHangup();
process.on("SIGHUP", () => setTimeout(note, 600, "survived"));
process.on("SIGTERM", () => (note("ended"), process.exit(0)));
const watch = setInterval(() => isatty(0) || (clearInterval(watch), setTimeout(note, 2600, "alone")), 50);
setTimeout(() => undefined, 60_000);
note(process.pid);
`;

/** Runs the program on a new terminal, by the shell command that `commandOf` makes. */
async function onTerminal(t: TestContext, commandOf: (program: string) => string) {
  const directory = temporaryDirectory("hangup");
  const [script, notes] = [join(directory, "program.mjs"), join(directory, "notes")];
  writeFileSync(script, PROGRAM);
  const command = commandOf(`${process.execPath} ${script} ${notes}`);
  const terminal = spawn("script", ["-qec", command, "/dev/null"], { cwd: directory });
  const read = (): string[] => (existsSync(notes) ? readFileSync(notes, "utf8").split(" ") : []);
  await poll("the start", () => read().length > 1);
  const pid = Number(read()[0]);
  t.after(() => {
    terminal.kill("SIGKILL");
    if (!read().includes("ended")) process.kill(pid, "SIGKILL");
  });
  const noted = (word: string) => poll(`"${word}"`, () => read().includes(word));
  return { pid, noted, read, close: () => terminal.kill("SIGKILL") };
}

test("handleHangup: SIGHUP on an open terminal → it runs on; the terminal closes → it ends", {
  skip,
}, async (t) => {
  const { pid, noted, read, close } = await onTerminal(t, (program) => `exec ${program}`);
  process.kill(pid, "SIGHUP");
  await noted("survived");
  assert.ok(!read().includes("ended"));
  close();
  await noted("ended");
});

test("handleHangup: the terminal closes under nohup → it runs on", { skip }, async (t) => {
  const { noted, close } = await onTerminal(t, (program) => `exec nohup ${program}`);
  close();
  await noted("survived");
});

test("handleHangup: SIGHUP for a process that has outlived its terminal → it runs on", {
  skip,
}, async (t) => {
  const { pid, noted, close } = await onTerminal(t, (program) => `exec setsid -fw ${program}`);
  close();
  await noted("alone");
  process.kill(pid, "SIGHUP");
  await noted("survived");
});
