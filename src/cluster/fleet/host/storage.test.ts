import assert from "node:assert/strict";
import { test } from "node:test";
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
