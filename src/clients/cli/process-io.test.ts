import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { processIo, startChild } from "./process-io.ts";

test("child process: its exit is reported in Go's wording, with the exit code", async () => {
  const end = (...words: string[]) => startChild(words, {}, "pipe").ended;
  assert.deepEqual(await end("true"), { exitCode: 0, error: undefined });
  assert.deepEqual(await end("sh", "-c", "exit 3"), { exitCode: 3, error: "exit status 3" });
  const killed = { exitCode: 255, isSignaled: true, error: "signal: killed" };
  assert.deepEqual(await end("sh", "-c", "kill -KILL $$"), killed);
  const missing = 'exec: "no-such-program": executable file not found in $PATH';
  assert.deepEqual(await end("no-such-program"), { exitCode: 1, error: missing });
  const nowhere = "fork/exec /no/such: no such file or directory";
  assert.deepEqual(await end("/no/such"), { exitCode: 1, error: nowhere });
  assert.equal((await end("/etc/passwd")).error, "fork/exec /etc/passwd: permission denied");
});

test("child process: inherits our environment plus the given variables", async () => {
  const seen: Buffer[] = [];
  const child = startChild(["sh", "-c", "echo $A $HOME"], { A: "b" }, "pipe", (data) => {
    seen.push(data);
  });
  await child.ended;
  assert.equal(Buffer.concat(seen).toString(), `b ${process.env["HOME"]}\n`);
});

test("onInterrupt: handles signals until the handler is removed", () => {
  const io = processIo();
  const before = process.listenerCount("SIGTERM");
  const stop = io.onInterrupt(() => undefined);
  assert.equal(process.listenerCount("SIGTERM"), before + 1);
  stop();
  assert.equal(process.listenerCount("SIGTERM"), before);
});

test("readPassword: reads a line with a Windows BOM and CRLF, and leaves the rest of stdin unread", () => {
  const program = `
    const io = (await import(${JSON.stringify(import.meta.resolve("./process-io.ts"))})).processIo();
    io.stdout(JSON.stringify([await io.readPassword(""), ...(await Array.fromAsync(io.stdinLines()))]));`;
  for (const encoding of ["utf8", "utf16le"] as const) {
    const input = Buffer.from("\ufeffplüm tree\r\nput a b\r\n", encoding);
    const output = execFileSync(process.execPath, ["--input-type=module", "-e", program], {
      input,
    });
    assert.deepEqual(JSON.parse(output.toString()), ["plüm tree", "put a b\n"]);
  }
});

test("stdin: input without an end → each way to read it stops at its limit", () => {
  for (const read of [
    "io.readStdin(100)",
    'io.readPassword("")',
    "Array.fromAsync(io.stdinLines())",
  ]) {
    const program = `
      const io = (await import(${JSON.stringify(import.meta.resolve("./process-io.ts"))})).processIo();
      await ${read}.catch((error) => io.stdout(error.message));`;
    const words = ["-c", `tr '\\0' x </dev/zero | "$@"`, "sh", process.execPath, "-e", program];
    assert.match(String(execFileSync("sh", words)), /too (large|long)/, read);
  }
});
