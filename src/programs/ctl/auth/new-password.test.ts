import assert from "node:assert/strict";
import { test } from "node:test";
import { processIo } from "#cli";
import { askNewPassword } from "./new-password.ts";

async function read(input: string | Buffer): Promise<[password: string, warnings: string]> {
  let warnings = "";
  const stderr = (text: string): void => void (warnings += text);
  const io = { ...processIo(), stderr, readStdin: () => Promise.resolve(Buffer.from(input)) };
  return [await askNewPassword(io, "ann", false), warnings];
}

test("askNewPassword: reads one word without a warning, in any encoding or line ending", async () => {
  const utf16 = Buffer.from("\ufeffplüm\r\n", "utf16le");
  for (const input of ["plüm", "plüm\n\n", "plüm\nplüm\n", "\ufeffplüm\r\n", utf16]) {
    assert.deepEqual(await read(input), ["plüm", ""]);
  }
});

test("askNewPassword: keeps all words of the line, and warns about dropped input", async () => {
  for (const [input, password, warning] of [
    ["my four plain words\n", "my four plain words", /whole line/],
    ["plum \n", "plum", /white space/],
    ["plum\ntree\n", "plum", /first line/],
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
