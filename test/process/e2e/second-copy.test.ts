/**
 * A running member's data is copied to another machine and started there. Regression: the copy
 * received the member's messages, and in one run of three the cluster removed the healthy original.
 */
import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import { readBootEpoch, writeBootEpoch } from "#datadir";
import { hostDisk } from "#host";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { poll, start } from "../../support/harness/process.ts";
import { copyData } from "../../support/harness/sparse-files.ts";

test("cluster: a copy of a running member is started elsewhere → it exits, and says why", async () => {
  const cluster = await ProcessCluster.start("holdfast", { members: 3 });
  try {
    const [follower] = await cluster.followers();
    assert.ok(follower);
    const id = await follower.id();
    const copied = `${follower.dataDirectory}-copy`;
    // Freeze the member, as a volume snapshot does, so that it renames no file during the copy.
    follower.pause();
    const stateOf = () => readFileSync(`/proc/${follower.server.pid}/status`, "utf8");
    await poll("the member to freeze", () => /^State:\s+T/m.test(stateOf()));
    copyData(follower.dataDirectory, copied);
    follower.resume();
    try {
      const options = { dataDirectory: copied, isReadyAwaited: false, flags: ["--name", "other"] };
      const copy = await start("holdfast", options);
      const exit = await copy.exited;
      assert.equal(exit.code, 1);
      assert.match(
        copy.tail(),
        new RegExp(`is already running at ${follower.peerUrl}, from a copy`),
      );
    } finally {
      rmSync(copied, { recursive: true, force: true });
    }
    await follower.client.must(METHODS.put, { key: Buffer.from("a"), value: Buffer.from("b") });
    assert.equal(await follower.id(), id);
  } finally {
    await cluster.dispose();
  }
});

test("cluster: a copy of a running member starts without knowing the original's peer URL → the peers refuse the copy, and keep the original", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 3 });
  t.after(() => cluster.dispose());
  const [original = assert.fail("no follower")] = await cluster.followers();
  await original.stop();
  const copied = `${original.dataDirectory}-copy`;
  t.after(() => rmSync(copied, { recursive: true, force: true }));
  copyData(original.dataDirectory, copied);
  await original.start();
  const id = await original.id();
  // Give the copy a higher restart counter, and delete the file that has the original's URL.
  const at = `${copied}/member`;
  const epoch = (await readBootEpoch(hostDisk, `${at}/epoch`)) ?? assert.fail("no boot epoch");
  await writeBootEpoch(hostDisk, `${at}/epoch`, { ...epoch, epoch: epoch.epoch + 5 });
  rmSync(`${at}/peers.json`);
  const copy = await start("holdfast", { dataDirectory: copied, isReadyAwaited: false });
  t.after(() => copy.kill());
  await copy.says(/another process runs as this member and is healthy/);
  await original.client.must(METHODS.put, { key: Buffer.from("a"), value: Buffer.from("b") });
  assert.equal(await original.id(), id);
  assert.doesNotMatch(original.server.log, /disk rollback/);
});
