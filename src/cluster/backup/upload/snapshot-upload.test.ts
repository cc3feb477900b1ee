import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { systemDigests } from "#host";
import type { ObjectStore } from "#io";
import { Fixture } from "../../../../test/support/fixtures/backup.ts";
import { inlineCodec } from "../format/codec.ts";
import { STALLED_MS } from "../limits.ts";
import { BackupLocation } from "../location/location.ts";
import { SnapshotUploader } from "./snapshot-upload.ts";

/** Uploads to a store that takes no chunk for three times the limit. */
async function uploadSlowly(isProgressReported: boolean): Promise<unknown> {
  const { member, time } = await Fixture.open();
  await member.write(5);
  const write: ObjectStore["write"] = async (_name, chunks, _bytes, onProgress) => {
    for (let step = 0; step < 6; step += 1) {
      time.advance(STALLED_MS / 2);
      if (isProgressReported) onProgress?.();
    }
    await buffer(chunks);
  };
  const pacer = { begin: () => ({ rest: () => Promise.resolve() }) };
  const location = new BackupLocation({ write } as ObjectStore, { codec: inlineCodec });
  const parts = {
    source: member,
    location,
    pacer,
    digests: systemDigests,
    clock: time,
    timers: time,
    openReader: () => Promise.reject(new Error("a bucket's files are not read back")),
  };
  const own = {
    require: () => undefined,
    claim: () => Promise.resolve(),
  };
  return new SnapshotUploader(parts).upload(own, "d");
}

test("SnapshotUploader: the store takes no chunk for minutes → a stall only if no byte leaves", async () => {
  await uploadSlowly(true);
  await assert.rejects(uploadSlowly(false), /stalled/);
});
