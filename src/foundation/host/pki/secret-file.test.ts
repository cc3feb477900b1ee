import assert from "node:assert/strict";
import { chmodSync, lstatSync, readdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { createSecretFile, readSecretFile, replaceSecretFile } from "./secret-file.ts";
import { formatSecretFile, newSecret, newSecretFile, parseSecretFile } from "./secret-format.ts";

const DIGITS = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
const FULL = {
  current: newSecret(),
  next: newSecret(),
  previous: newSecret(),
  revokedSerials: new Set(["11".repeat(16)]),
  revokedNames: new Map([["system:a b#%ü\u00a0😀", 2]]),
};

function written(contents: string | Buffer, mode = 0o600): string {
  const path = join(temporaryDirectory("secret"), "secret");
  writeFileSync(path, contents);
  chmodSync(path, mode);
  return path;
}

test("secret file: what is written is read back, and no truncation of it is valid", () => {
  const text = formatSecretFile(FULL);
  assert.deepEqual(parseSecretFile(text, "f"), FULL);
  for (let length = 0; length < text.length - 1; length += 1) {
    assert.throws(() => parseSecretFile(text.slice(0, length), "f"), { name: "HostError" });
  }
});

test("secret file: pasted, re-encoded or bare → the same secret", async () => {
  const line = `current 1c868cf8-${DIGITS}`;
  const forms = [
    DIGITS,
    `1c868cf8-${DIGITS}\n`,
    `\ufeff# note\r\n\r\n  ${line.toUpperCase()}\t# ours\r\n`,
    `${line.replace(" ", "\u00a0")}\u200b`,
    Buffer.from(`\ufeff${line}\r\n`, "utf16le"),
  ];
  for (const form of forms) {
    assert.equal((await readSecretFile(written(form))).current.bytes.toString("hex"), DIGITS);
  }
});

test("secret file: damaged → an error with the line, and without the secret", () => {
  const cases: [string, RegExp][] = [
    ["", /has no current secret/],
    ["hunter2", /line 1: the secret is too short/],
    [`#\ncurrent ${DIGITS.slice(2)}`, /line 2: the secret is too short/],
    [`${DIGITS}00`, /too long/],
    [DIGITS.replace("0", "O"), /not hexadecimal/],
    [`current 1c868cf8-${DIGITS.replace("1f", "1e")}`, /does not match the ID/],
    [`${DIGITS}\n${"1".repeat(64)}`, /line 2: there is a second current secret/],
    [`${DIGITS}\nnext ${DIGITS}`, /listed twice/],
    [`${DIGITS}\nrevoked-name app 0`, /count must be from 1/],
    [`${DIGITS}\nrevoked-serial 12`, /32 hex digits/],
    [`${DIGITS}\nrevoked-name zo\ufffd 1`, /not percent-encoded/],
    [`\u001b[1m${DIGITS}`, /control characters/],
    [`#cross-signed-ca MIIB\n${DIGITS}`, /line 1: the cross-signed certificate is damaged/],
    [`curent ${DIGITS}`, /expected "current"/],
  ];
  for (const [text, expected] of cases) {
    const isClear = ({ message }: Error): boolean =>
      expected.test(message) && !message.includes(DIGITS.slice(8, 24));
    assert.throws(() => parseSecretFile(text, "f"), isClear, text);
  }
});

test("secret file: its group may read it, other users may not", async () => {
  for (const mode of [0o400, 0o440, 0o660]) await readSecretFile(written(DIGITS, mode));
  await assert.rejects(readSecretFile(written(DIGITS, 0o644)), /every user .*0644.*chmod 600/);
  await assert.rejects(readSecretFile(written(DIGITS, 0o602)), /every user/);
  await assert.rejects(readSecretFile(`${written("")}.missing`), /does not exist/);
  await assert.rejects(readSecretFile(temporaryDirectory("secret")), /not a regular file/);
});

test("secret file: the secret is given as the path → the error does not repeat it", async () => {
  await assert.rejects(readSecretFile(`current 1c868cf8-${DIGITS}`), (error: Error) => {
    assert.match(error.message, /not its contents/);
    return !error.message.includes(DIGITS) && error.cause === undefined;
  });
});

test("secret file: replacing keeps its mode and link, and loses no concurrent change", async () => {
  const directory = temporaryDirectory("secret");
  const [target, path] = [join(directory, "target"), join(directory, "link")];
  const first = newSecretFile();
  await createSecretFile(target, first);
  chmodSync(target, 0o640);
  symlinkSync(target, path);
  await replaceSecretFile(path, first, FULL);
  await assert.rejects(replaceSecretFile(path, first, first), /has just changed it/);
  assert.deepEqual(await readSecretFile(path), FULL);
  assert.equal(statSync(path).mode & 0o777, 0o640);
  assert.ok(lstatSync(path).isSymbolicLink());
  assert.deepEqual(readdirSync(directory), ["link", "target"]);
  writeFileSync(`${target}.lock`, "");
  await assert.rejects(replaceSecretFile(path, FULL, first), /if none is running, remove/);
});
