import assert from "node:assert/strict";
import { chmodSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ClusterSecret, createSecretFile, newSecretFile } from "#host/pki";
import { RecordingLogger } from "../../../../test/support/fixtures/peer.ts";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { secretFileFindings } from "./settings.ts";

test("secretFileFindings: the file becomes world-readable → a warning until it is repaired", async () => {
  const path = join(temporaryDirectory("secret"), "secret");
  await createSecretFile(path, newSecretFile());
  const secret = await ClusterSecret.open(path, new RecordingLogger());
  const warningsAt = async (mode: number): Promise<string> => {
    chmodSync(path, mode);
    await secret.refresh();
    return secretFileFindings("m1", secret)
      .map(({ severity, member, problem }) => `${severity} ${member}: ${problem}`)
      .join();
  };
  assert.match(await warningsAt(0o644), /^warning m1: cluster secret file .*chmod 600/);
  assert.equal(secretFileFindings("m1", secret)[0]?.state, "secret-file-unusable");
  assert.equal(await warningsAt(0o600), "");
});

test("secretFileFindings: the file is emptied or deleted → copy it, and make no new secret", async () => {
  const path = join(temporaryDirectory("secret"), "secret");
  await createSecretFile(path, newSecretFile());
  const secret = await ClusterSecret.open(path, new RecordingLogger());
  for (const spoil of [truncateSync, rmSync]) {
    spoil(path);
    await secret.refresh();
    assert.match(secretFileFindings("m1", secret)[0]?.problem ?? "", /; copy .* another host$/);
  }
});
