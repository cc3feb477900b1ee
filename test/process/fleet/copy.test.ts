/** A fleet's disks are copied to hosts at other addresses, whose --join names only each other. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { holdfastCommand, run } from "../../support/harness/process.ts";
import { Fleet } from "./harness.ts";
import { asVolumeSnapshot } from "../../support/harness/sparse-files.ts";

const FLAGS = ["--size=3", "--bootstrap-expect=3", "--dead-after=10s"];

/** `original` must be stopped. */
async function copyOf(t: TestContext, original: Fleet): Promise<Fleet> {
  const copy = await Fleet.create(t, 3, FLAGS);
  for (const { name, directory } of original.members) {
    const filter = (path: string): boolean => !path.endsWith(".sock");
    cpSync(directory, copy.host(name).directory, { recursive: true, filter });
    asVolumeSnapshot(copy.host(name).directory);
  }
  return copy;
}

async function owner(fleet: Fleet, value?: string): Promise<string | undefined> {
  using client = fleet.client();
  if (value !== undefined) await client.kv.put("owner", value);
  return (await client.kv.get("owner")).kvs[0]?.value.toString();
}

test("fleet: its disks are copied to other addresses", async (t) => {
  const original = await Fleet.create(t, 3, FLAGS);
  for (const host of original.members) host.launch();
  const { cluster } = await original.settled(3);
  await owner(original, "original");
  await Promise.all(original.members.map((host) => host.kill()));
  const [moved, staging] = [await copyOf(t, original), await copyOf(t, original)];
  const assertUntouched = async (): Promise<void> => {
    const { hosts } = await original.until("a leader", ({ leader }) => leader !== undefined);
    assert.deepEqual(
      hosts.flatMap(({ peerUrls }) => peerUrls),
      original.members.map(({ peerUrl }) => peerUrl),
    );
    assert.equal(await owner(original), "original");
  };

  await t.test(
    "fleet: the original is down → the copies run as a fleet that has moved, and stay apart when it returns",
    async () => {
      // The copies' member list keeps the address of the original's third host.
      for (const number of [1, 2]) moved.host(number).launch();
      await moved.until("two voters", ({ healthyVoters }) => healthyVoters === 2);
      assert.equal(await owner(moved, "moved"), "moved");
      // It would take a copy's messages, since the members that they pose as are down.
      original.host(3).launch();
      await original.host(3).server?.says(/cannot reach agent/);
      await moved.host(1).server?.says(/not connecting to/);
      for (const number of [1, 2]) original.host(number).launch();
      await original.settled(3);
      await assertUntouched();
      moved.host(3).launch();
      assert.deepEqual((await moved.settled(3)).cluster, cluster);
      await Promise.all(moved.members.map((host) => host.kill()));
    },
  );

  await t.test(
    "fleet: the original runs → the copies stay out of service, until `disaster` makes them a separate cluster",
    async () => {
      await original.host(3).kill();
      await assertUntouched();
      for (const host of staging.members) host.launch();
      for (const host of staging.members) await host.server?.says(/stays out of service/);
      assert.match((await staging.host(3).page("/readyz")).body, /--join does not lead there/);

      const { program, args } = holdfastCommand();
      const made = await run(program, [...args, "disaster", staging.host(1).directory, "--yes"]);
      assert.equal(made.code, 0, made.stderr);
      assert.notEqual((await staging.settled(3)).cluster?.id, cluster?.id);
      assert.equal(await owner(staging), "original");
      await owner(staging, "staging");
      await assertUntouched();
    },
  );
});
