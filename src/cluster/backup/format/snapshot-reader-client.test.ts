import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { hostDisk } from "#host";
import { FakeMember } from "../../../../test/support/fixtures/backup.ts";
import { openSnapshotReader, ThreadSnapshotReader } from "./snapshot-reader-client.ts";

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
  const reader = new ThreadSnapshotReader(path, () => Promise.resolve());
  const { applied, revision } = member.position;
  assert.deepEqual(await reader.facts(), { applied, revision });
  const wanted = await member.maintenance.hashKv(revision);
  assert.ok("hash" in wanted);
  assert.equal(await reader.hash(revision, wanted.compactRevision), wanted.hash);
  await reader.close();
  bytes[bytes.length - 5000] = (bytes[bytes.length - 5000] as number) ^ 1;
  writeFileSync(path, bytes);
  const refusing = new ThreadSnapshotReader(path, () => Promise.resolve());
  await assert.rejects(refusing.facts(), new RegExp(path));
  await refusing.close();
  const missing = new ThreadSnapshotReader(join(directory, "none"), () => Promise.resolve());
  await assert.rejects(missing.facts(), /ENOENT/);
  await missing.close();
});

test("ThreadSnapshotReader: rests after each MiB, and ends when the rest is refused", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-snapshot-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const member = await FakeMember.open();
  await member.write(1);
  const small = await snapshotOf(member);
  // Free pages at the end make the file large.
  const padded = Buffer.concat([small.subarray(0, -32), Buffer.alloc(3 * 1024 * 1024)]);
  const path = join(directory, "snapshot");
  writeFileSync(path, Buffer.concat([padded, createHash("sha256").update(padded).digest()]));
  const rests: number[] = [];
  const reader = new ThreadSnapshotReader(path, async (bytes) => void rests.push(bytes));
  assert.deepEqual((await reader.facts()).applied, member.position.applied);
  await reader.close();
  assert.equal(rests.length, 3);
  const stopped = new ThreadSnapshotReader(path, () => Promise.reject(new Error("stopped")));
  await assert.rejects(stopped.facts(), /stopped/);
  await stopped.close();
});

test("openSnapshotReader: only a large file gets a thread, and either is verified", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-snapshot-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "snapshot");
  const member = await FakeMember.open();
  await member.write(1);
  const small = (await snapshotOf(member)).subarray(0, -32);
  for (const freeBytes of [0, 1024 * 1024]) {
    const padded = Buffer.concat([small, Buffer.alloc(freeBytes)]);
    const checksum = createHash("sha256").update(padded).digest();
    writeFileSync(path, Buffer.concat([padded, checksum]));
    const reader = await openSnapshotReader(hostDisk, path, () => Promise.resolve());
    assert.equal(reader instanceof ThreadSnapshotReader, freeBytes > 0);
    assert.deepEqual((await reader.facts()).applied, member.position.applied);
    await reader.close();
    writeFileSync(path, Buffer.concat([padded, checksum.reverse()]));
    const refusing = await openSnapshotReader(hostDisk, path, () => Promise.resolve());
    await assert.rejects(refusing.facts(), /checksum/);
    await refusing.close();
  }
});
