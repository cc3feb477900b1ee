import assert from "node:assert/strict";
import { test } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { checkBackupFlags } from "./backup-checks.ts";
import { readCommandLine } from "./command-line.ts";
import { resolveConfig } from "./server-config.ts";

const flagsOf = (...args: string[]) => resolveConfig(readCommandLine(args).settings).config.flags;
const identity = await generateX25519Identity();
const recipient = await identityToRecipient(identity);

test("checkBackupFlags: a repeated --backup-encrypt-to keeps every recipient", async () => {
  const other = await identityToRecipient(await generateX25519Identity());
  const args = [recipient, other].map((key) => `--backup-encrypt-to=${key}`);
  const flags = flagsOf("--backup-location=s3://bucket/prefix", ...args);
  await checkBackupFlags(flags);
  assert.deepEqual(flags["backup-encrypt-to"], [recipient, other]);
});

test("checkBackupFlags: a bad value is refused with the remedy, and a secret in it is not repeated", async () => {
  for (const [arg, message] of [
    [`--backup-encrypt-to=${recipient},${identity}`, /value 2 .* is a secret key; .*age-keygen -y/],
    [`--backup-encrypt-to=${recipient.slice(0, -1)}`, /not a valid age recipient/],
    [`--initial-restore-identity=${identity}`, /path of a file/],
    ["--backup-location=s3://key:hunter2@bucket/prefix", /AWS_SECRET_ACCESS_KEY/],
    ['--backup-location="s3://key:hunter2@bucket"', /^--backup-location: .*remove the quotes/],
    ["--initial-restore-from= s3://bucket", /^--initial-restore-from: .*begins with a space/],
    ["--backup-location=gs:/bucket", /looks like a URL/],
    ["--initial-restore-from=https://key:hunter2@host/bucket", /https:.. is not supported/],
  ] as const) {
    await assert.rejects(checkBackupFlags(flagsOf(arg)), (error: Error) => {
      assert.equal(error.name, "ConfigError");
      assert.match(error.message, message);
      assert.doesNotMatch(error.message, /hunter2|AGE-SECRET-KEY-1/);
      return true;
    });
  }
});

test("--backup-retention: longer than the limits on files allow → a warning", () => {
  const warningsOf = (...args: string[]) =>
    resolveConfig(readCommandLine(["--backup-location=/b", ...args]).settings).warnings.join();
  assert.match(warningsOf("--backup-retention=30d"), /every revision for only 250\.0 hours/);
  for (const value of ["10d", "forever", "24h,daily=30d"]) {
    assert.doesNotMatch(warningsOf(`--backup-retention=${value}`), /every revision/);
  }
});
