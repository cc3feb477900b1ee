import assert from "node:assert/strict";
import { test } from "node:test";
import type { SnapshotSource } from "#peer-api";
import { pacedSnapshot } from "./paced-snapshot.ts";

test("pacedSnapshot: rests after each chunk from any offset, and closes the wrapped snapshot", async () => {
  const events: string[] = [];
  const whole: SnapshotSource = {
    format: "store",
    isCold: true,
    sizeBytes: 10,
    async *read(offset) {
      for (let at = offset; at < 10; at += 4) yield Buffer.from("0123456789".slice(at, at + 4));
    },
    close: () => void events.push("closed"),
  };
  const source = pacedSnapshot(whole, {
    after: () => assert.fail("not used"),
    rest: async ({ bytes }) => void events.push(`rest ${bytes}`),
  });
  for await (const chunk of source.read(3)) events.push(chunk.toString());
  source.close();
  assert.deepEqual(events, ["3456", "rest 4", "789", "rest 3", "closed"]);
  assert.deepEqual([source.format, source.isCold, source.sizeBytes], ["store", true, 10]);
});
