import assert from "node:assert/strict";
import { test } from "node:test";
import { processIo } from "../../cli/index.ts";
import { askNewPassword } from "./new-password.ts";

async function read(input: string | Buffer): Promise<[password: string, warnings: string]> {
  let warnings = "";
  const stderr = (text: string): void => void (warnings += text);
  const io = { ...processIo(), stderr, readStdin: () => Promise.resolve(Buffer.from(input)) };
  return [await askNewPassword(io, "ann", false), warnings];
}

test("new password: one word, however it was saved → that word, without a warning", async () => {
  const utf16 = Buffer.from("\ufeffplüm\r\n", "utf16le");
  for (const input of ["plüm", "plüm\n\n", "plüm\nplüm\n", "\ufeffplüm\r\n", utf16]) {
    assert.deepEqual(await read(input), ["plüm", ""]);
  }
});

test("new password: several words → all of them; whatever is left out → a warning", async () => {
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

test("new password: empty or not UTF-8 → refused", async () => {
  for (const input of ["", "\n", "\ufeff \r\n"])
    await assert.rejects(read(input), /empty password/);
  await assert.rejects(read(Buffer.from("plüm", "latin1")), /not valid UTF-8/);
});
