import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { signalTogether } from "./tree.ts";

test("signalTogether: the sender is slow → the end of a pipeline still dies of the signal", async (t) => {
  const writer = spawn("sleep", ["600"]);
  const reader = spawn("cat", { stdio: [writer.stdout, "ignore", "ignore"] });
  t.after(() => writer.kill("SIGKILL"));
  const exited = once(reader, "exit");
  const kill = process.kill.bind(process);
  t.mock.method(process, "kill", (pid: number, signal: NodeJS.Signals) => {
    kill(pid, signal);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  });
  signalTogether([writer.pid as number, reader.pid as number], "SIGTERM");
  assert.deepEqual(await exited, [null, "SIGTERM"]);
});
