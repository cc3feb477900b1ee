import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { userText } from "#base/user-text";
import { processIo } from "#cli";
import { askNewPassword } from "./new-password.ts";

async function read(input: string | Buffer): Promise<[password: string, warnings: string]> {
  let warnings = "";
  const stderr = (text: string): void => void (warnings += text);
  const lines = userText(Buffer.from(input), "stdin").split(/(?<=\n)/);
  const io = { ...processIo(), stderr, readLine: () => lines.shift() ?? "" };
  return [await askNewPassword(io, "ann", false), warnings];
}

test("askNewPassword: reads one word without a warning, in any encoding or line ending", async () => {
  const utf16 = Buffer.from("\ufeffplüm\r\n", "utf16le");
  for (const input of ["plüm", "plüm\n\n", "\nplüm\ntree\n", "\ufeffplüm\r\n", utf16]) {
    assert.deepEqual(await read(input), ["plüm", ""]);
  }
});

test("askNewPassword: keeps all words of the line, and warns about dropped input", async () => {
  for (const [input, password, warning] of [
    ["my four plain words\n", "my four plain words", /whole line/],
    ["plum \n", "plum", /white space/],
  ] as const) {
    const [found, warnings] = await read(input);
    assert.equal(found, password);
    assert.match(warnings, warning);
  }
});

test("askNewPassword: rejects an empty password and invalid UTF-8", async () => {
  for (const input of ["", "\n", "\ufeff \r\n"])
    await assert.rejects(read(input), /empty password/);
  await assert.rejects(read(Buffer.from("plüm", "latin1")), /not valid UTF-8/);
});

test("askNewPassword: stdin stays open → each call returns after one line", async (t) => {
  const script =
    `import { processIo } from ${JSON.stringify(import.meta.resolve("#cli"))};` +
    `import { askNewPassword } from ${JSON.stringify(import.meta.resolve("./new-password.ts"))};` +
    'const ask = () => askNewPassword(processIo(), "ann", false);' +
    "console.log(await ask(), await ask());";
  const child = spawn(process.execPath, ["--input-type=module", "-e", script]);
  t.after(() => child.kill());
  child.stdin.write(Buffer.from("\ufeff\r\nplüm\r\ntree\r\n", "utf16le"));
  const [output] = await once(child.stdout, "data", { signal: AbortSignal.timeout(30_000) });
  assert.equal(String(output), "plüm tree\n");
});
