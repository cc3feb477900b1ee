import assert from "node:assert/strict";
import { test } from "node:test";
import { WriterChannel } from "./writer-channel.ts";

test("writer: it has failed, is ending, has ended → nobody waits for a reply in vain", async () => {
  const channel = new WriterChannel({ path: import.meta.filename, check: "whole" });
  await assert.rejects(channel.opened, { name: "DamagedFile" });
  const ask = async (): Promise<string> => {
    const reply = await channel.request({ kind: "batch", segments: [], forget: [] });
    return reply.kind === "failed" ? reply.message : reply.kind;
  };
  assert.match(await ask(), /meta page/);
  const [, late] = await Promise.all([channel.close(), ask()]);
  assert.deepEqual([late, await ask()], ["writer thread ended", "writer thread ended"]);
});
