import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { FakeMember } from "../../../test/fixtures/backup.ts";
import { ThreadSnapshotReader } from "./thread-reader.ts";

async function snapshotOf(member: FakeMember): Promise<Buffer> {
  const { snapshot } = await member.maintenance.openBboltSnapshot();
  const chunks: Buffer[] = [];
  for await (const chunk of snapshot.read(0)) chunks.push(chunk);
  snapshot.close();
  const bytes = Buffer.concat(chunks);
  return Buffer.concat([bytes, createHash("sha256").update(bytes).digest()]);
}

test("ThreadSnapshotReader: returns a snapshot's position and HashKV, and rejects a corrupt or missing file", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-snapshot-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const member = await FakeMember.open();
  await member.write(80);
  const bytes = await snapshotOf(member);
  const path = join(directory, "snapshot");
  writeFileSync(path, bytes);
  const reader = new ThreadSnapshotReader(path);
  const { applied, revision } = member.position;
  assert.deepEqual(await reader.facts(), { applied, revision });
  const wanted = await member.maintenance.hashKv(revision);
  assert.ok("hash" in wanted);
  assert.equal(await reader.hash(revision, wanted.compactRevision), wanted.hash);
  await reader.close();
  bytes[bytes.length - 5000] = (bytes[bytes.length - 5000] as number) ^ 1;
  writeFileSync(path, bytes);
  const refusing = new ThreadSnapshotReader(path);
  await assert.rejects(refusing.facts(), new RegExp(path));
  await refusing.close();
  const missing = new ThreadSnapshotReader(join(directory, "none"));
  await assert.rejects(missing.facts(), /ENOENT/);
  await missing.close();
});
