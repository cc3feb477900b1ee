import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { SimulatedDisk } from "#fakes";
import { permitWithoutData } from "#lineage";
import { HostStorage } from "./storage.ts";

test("HostStorage: a WAL whose data volume was mounted late → stays in place", async () => {
  const disk = new SimulatedDisk();
  for (const path of ["/wal", "/data/member/store"]) await disk.makeDirectory(path);
  await (await disk.open("/wal/0000000000000000-0000000000000000.wal", "create")).close();
  const storage = new HostStorage(disk, "/data", "/wal");
  await assert.rejects(storage.setWalAside(0, permitWithoutData()), /data has appeared in \/data/);
  assert.equal(await storage.findWal(), "/wal");
  await disk.remove("/data/member");
  await storage.setWalAside(0, permitWithoutData());
  assert.equal(await storage.findWal(), undefined);
  assert.equal(await storage.findWal(), undefined);
});

test("HostStorage: a killed agent did not sync its vote → once loaded, it survives a power loss", async () => {
  const state = { peerUrls: [], pledge: { host: "a", name: "a", ticket: "1" } };
  for (let seed = 1; seed <= 20; seed++) {
    const disk = new SimulatedDisk();
    await disk.makeDirectory("/data");
    await disk.syncDirectory("/");
    const file = await disk.open("/data/agent.json", "create");
    await file.writeDurable(Buffer.from(JSON.stringify(state)), 0);
    await file.close();
    const storage = new HostStorage(disk, "/data", undefined);
    assert.deepEqual((await storage.open()).pledge, state.pledge);
    disk.crash(new Prng(seed));
    assert.deepEqual((await storage.open()).pledge, state.pledge, `seed ${seed}`);
  }
});
