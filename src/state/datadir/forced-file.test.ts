import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import { openDataDirectory } from "./data-directory.ts";
import { isForceLeftOver, markForced, unmarkForced } from "./forced-file.ts";
import { writePeers } from "./peers-file.ts";

test("isForceLeftOver: true only after --force-new-cluster took effect and another member has run", async () => {
  const disk = new SimulatedDisk();
  const paths = await openDataDirectory(disk, "/data");
  const row = (id: bigint, clientUrls: string[]) => {
    return { id, name: "", peerUrls: [`http://m${id}:2380`], clientUrls, isLearner: false };
  };
  const withPeer = async (clientUrls: string[]) => {
    const members = [row(1n, ["http://m1:2379"]), row(2n, clientUrls)];
    await writePeers(disk, paths, { clusterId: 9n, id: 1n, members });
    return isForceLeftOver(disk, paths);
  };
  assert.equal(await withPeer(["http://m2:2379"]), false);
  await markForced(disk, paths);
  assert.equal(await withPeer([]), false);
  assert.equal(await withPeer(["http://m2:2379"]), true);
  await unmarkForced(disk, paths);
  assert.equal(await isForceLeftOver(disk, paths), false);
});
