/** Work that does not fit on the disk leaves the member as it was, and says what it needs. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { prove } from "../../support/fixtures/proof.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { memoryDisk } from "../../support/harness/memory-disk.ts";
import { namespacesMissing } from "../../support/harness/network.ts";
import { Operator } from "../../support/harness/operator.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";

const MB = 1_000_000;
const skip = namespacesMissing();
const QUOTA = "--quota-backend-bytes=200000000";

async function write({ client }: ProcessCluster["members"][number], megabytes: number) {
  for (let at = 0; at < megabytes; at += 1) {
    await client.must(METHODS.put, { key: Buffer.from(`k${at}`), value: randomBytes(MB) });
  }
}

test("full disk: a sole member → takes puts until the last space, and Status lists no error", {
  skip,
}, async (t) => {
  const disk = memoryDisk("size=900M");
  // The reserve is a share of the disk, which must therefore stay large when it is full.
  writeFileSync(join(disk.path, "other"), Buffer.alloc(100 * MB));
  const options = { members: 1, flags: [QUOTA], directoryOf: () => disk.path };
  const cluster = await ProcessCluster.start("holdfast", options);
  t.after(() => cluster.dispose());
  const member = cluster.member(0);
  const put = () => member.client.call(METHODS.put, { key: Buffer.from("small") });
  await write(member, 20);
  await member.restart();
  disk.leaveFree(20 * MB);
  await poll("the disk is measured", () =>
    member.server.log.includes("bytes are free on the disk"),
  );
  assert.ok((await put()).ok);
  const { refusal } = await member.client.call(METHODS.defragment, {});
  assert.match(refusal?.message ?? "", /store\): about 3\d MB are needed, and \d+ MB are free/);
  disk.leaveFree(4 * MB);
  await poll("puts are refused", async () => !(await put()).ok);
  // An error here would make kubeadm roll an upgrade back, onto this disk.
  assert.deepEqual((await member.status())?.errors, []);
  disk.leaveFree(25 * MB);
  await poll("puts work again", async () => (await put()).ok);
});

test("full disk: a snapshot from the leader does not fit → health says what it needs", {
  skip: SKIP_UNLESS_LONG || skip,
}, async (t) => {
  const disk = memoryDisk("size=900M");
  const cluster = await ProcessCluster.start("holdfast", {
    members: 3,
    flags: [
      QUOTA,
      "--snapshot-count=10",
      "--snapshot-catchup-entries=1",
      "--backend-batch-interval=100ms",
    ],
    directoryOf: (name) => (name === "m3" ? disk.path : temporaryDirectory(name)),
  });
  t.after(() => cluster.dispose());
  await cluster.member(2).stop();
  const leader = await cluster.leader();
  await write(leader, 30);
  await poll("the log is released", () => leader.server.log.includes("saved snapshot"));
  disk.leaveFree(20 * MB);
  cluster.member(2).launch();
  await prove(new Operator(cluster.members), "m3 snapshot-does-not-fit", {
    says: /needs about \d+ MB/,
    remedy: () => disk.remount("size=900M"),
  });
});
