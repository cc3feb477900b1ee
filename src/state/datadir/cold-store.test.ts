/** How a snapshot transfer uses the page cache. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { openLmdbBackend, STORE_FILE_NAME } from "#backend";
import { Prng } from "#base";
import { hostDisk as disk, systemDigests as digests } from "#host";
import { CHECKPOINT_KEY, checkpointName } from "#mvcc";
import { revisionKey } from "../../../test/support/fixtures/datadir.ts";
import { SnapshotInbox } from "./snapshot-inbox.ts";
import { FOOTER_BYTES, openNativeSnapshot } from "./native-snapshot.ts";

async function snapshotOf(t: TestContext, state: "cold" | "warm", hasIndex = true) {
  // /tmp may be a tmpfs, which is always cached.
  const directory = mkdtempSync("/var/tmp/holdfast-cold-");
  const backend = await openLmdbBackend({ directory });
  const prng = new Prng(2);
  for (let at = 2; at < 200; at += 1) backend.put("key", revisionKey(at), prng.bytes(100_000));
  backend.put("local", CHECKPOINT_KEY, Buffer.from(JSON.stringify({ file: checkpointName(1) })));
  if (hasIndex) writeFileSync(join(directory, checkpointName(1)), "");
  await backend.commit();
  const path = join(directory, STORE_FILE_NAME);
  if (state === "cold")
    execFileSync("dd", [`if=${path}`, "iflag=nocache", "count=0", "status=none"]);
  else readFileSync(path);
  const opened = await openNativeSnapshot({ backend, disk, directory });
  t.after(async () => {
    opened?.snapshot.close();
    await backend.close();
    rmSync(directory, { recursive: true });
  });
  assert.ok(opened !== undefined);
  return { snapshot: opened.snapshot, path, directory };
}

function readCold(path: string): Buffer {
  const before = process.resourceUsage().fsRead;
  const bytes = readFileSync(path);
  const diskBytes = 512 * (process.resourceUsage().fsRead - before);
  assert.ok(diskBytes > bytes.length / 2, `${path}: only ${diskBytes} bytes came from the disk`);
  return bytes;
}

test("openNativeSnapshot: a store that is in the sender's page cache is sent with normal, cached I/O", async (t) => {
  assert.equal((await snapshotOf(t, "warm")).snapshot.isCold, false);
});

test("openNativeSnapshot: a store without a saved key index is sent with cached I/O, because the receiver will read all of it", async (t) => {
  assert.equal((await snapshotOf(t, "cold", false)).snapshot.isCold, false);
});

test("openNativeSnapshot: an uncached store arrives intact, and bypasses the page cache of both sender and receiver", async (t) => {
  const { snapshot, path, directory } = await snapshotOf(t, "cold");
  assert.equal(snapshot.isCold, true);
  const inbox = await SnapshotInbox.open({ disk, digests }, join(directory, "snap"));
  const name = { from: 1n, index: 1, term: 1, format: "store" } as const;
  const body = { offset: 0, chunks: snapshot.read(0), checksum: () => undefined };
  const received = readCold(await inbox.receive({ ...name, ...body, isCold: true }));
  const end = snapshot.sizeBytes - FOOTER_BYTES;
  assert.equal(received.length, snapshot.sizeBytes);
  assert.ok(received.subarray(0, end).equals(readCold(path).subarray(0, end)));
});

test("openNativeSnapshot: an uncached store, which is read with O_DIRECT, can be sent from an unaligned offset", async (t) => {
  const { snapshot, path } = await snapshotOf(t, "cold");
  const chunks: Buffer[] = [];
  for await (const chunk of snapshot.read(100_001)) chunks.push(Buffer.from(chunk));
  const wanted = readFileSync(path).subarray(100_001, snapshot.sizeBytes - FOOTER_BYTES);
  assert.ok(Buffer.concat(chunks).subarray(0, -FOOTER_BYTES).equals(wanted));
});
