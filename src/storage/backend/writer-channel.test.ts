import assert from "node:assert/strict";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { WriterChannel } from "./writer-channel.ts";

test("WriterChannel: every request gets a reply, even if the thread has failed or exited", async () => {
  const channel = new WriterChannel({ path: import.meta.filename, check: "whole" });
  await assert.rejects(channel.opened, { name: "DamagedFile" });
  const ask = async (): Promise<string> => {
    const reply = await channel.request({ kind: "batch", segments: [], forget: [] });
    return reply.kind === "failed" ? reply.message : reply.kind;
  };
  assert.match(await ask(), /meta page/);
  const [, late] = await Promise.all([channel.close(), ask()]);
  assert.deepEqual(
    [late, await ask()],
    ["the store's writer thread exited", "the store's writer thread exited"],
  );
});

test("WriterChannel: EIO during a verify request is reported as corruption", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-writer-"));
  const channel = new WriterChannel({ path: join(directory, "store"), check: "whole" });
  // Nothing is mapped at address 0, so the kernel answers EIO.
  const descriptor = openSync("/proc/self/mem", "r");
  t.after(async () => {
    await channel.close();
    closeSync(descriptor);
    rmSync(directory, { recursive: true });
  });
  await channel.opened;
  const reply = await channel.request({ kind: "verify", descriptor, lo: "", bytesMax: 1 });
  assert.ok(reply.kind === "failed");
  assert.equal(reply.code, "DAMAGED");
  assert.match(reply.message, /EIO/);
});
