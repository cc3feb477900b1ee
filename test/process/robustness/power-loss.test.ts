/** Power losses on ext4, for the code that the simulator replaces: LMDB and the real WAL files. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { FrozenDisk } from "../../support/harness/frozen-disk.ts";
import { randomRuns, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Background, poll, start } from "../../support/harness/process.ts";
import { assertWhole, STORE_WORKLOAD } from "./store-workload.ts";

const skip = SKIP_UNLESS_LONG || FrozenDisk.missing();

test("power loss: a store, during commits and defragmentations → it has every durable batch, and no part of another", {
  skip,
}, async (t) => {
  const disk = FrozenDisk.make();
  t.after(() => disk.remove());
  const directory = `${disk.path}/store`;
  mkdirSync(directory);
  execFileSync("sync", [disk.path]);
  for (let round = 0; round < randomRuns(10, 100); round += 1) {
    const mode = round % 4 < 2 ? "plain" : "compressed";
    const writer = new Background(process.execPath, [STORE_WORKLOAD, directory, "Infinity", mode]);
    await writer.until((printed) => printed.split("\n").length > 1 + (round % 13));
    await disk.losePower(() => writer.end("SIGKILL"));
    await assertWhole(directory, writer.stdout);
  }
});

test("power loss: a member under writes → it starts without a repair, and has every acknowledged write", {
  skip,
}, async (t) => {
  const disk = FrozenDisk.make();
  t.after(() => disk.remove());
  const flags = [
    "--snapshot-count=20",
    "--snapshot-catchup-entries=1",
    "--max-wals=1",
    "--backend-batch-interval=20ms",
  ];
  const put = { key: Buffer.from("k"), value: Buffer.alloc(100_000, "v") };
  let acknowledged = 0;
  for (let round = 0; round < randomRuns(3, 20); round += 1) {
    const server = await start("holdfast", { dataDirectory: `${disk.path}/data`, flags });
    const client = new TestClient(server.address);
    t.after(() => client.close());
    t.after(() => server.kill());
    const { kvs, header } = await client.must(METHODS.range, { key: put.key });
    const found = Number(kvs[0]?.version ?? 0);
    assert.ok(found >= acknowledged, `${found} of ${acknowledged} writes`);
    assert.doesNotMatch(server.log, /quarantin|corrupt|damaged|rebuil/i);
    await client.must(METHODS.compact, { revision: header!.revision });
    acknowledged = found;
    const writing = (async () => {
      while ((await client.call(METHODS.put, put)).ok) acknowledged += 1;
    })();
    await poll("more writes", () => acknowledged > found + 200);
    await disk.losePower(() => Promise.all([server.kill(), writing]));
  }
});
