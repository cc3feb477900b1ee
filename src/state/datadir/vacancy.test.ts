import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import { permitWithoutData } from "#lineage";
import { pathsOf } from "./layout.ts";
import { resumeRejoin, writeRejoin } from "./rejoin.ts";
import { setLogAside } from "./set-aside.ts";
import { isVacant } from "./vacancy.ts";

/** A WAL directory that is a locked mount point, with one segment. */
async function volume(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  for (const path of ["/d", "/w", "/w/lock", "/w/lost+found"]) await disk.makeDirectory(path);
  for (const path of ["/w/lock/holder", "/w/0.wal"])
    await (await disk.open(path, "create")).close();
  return disk;
}

test("isVacant: ignores the lock, lost+found and empty directories, but no other file", async () => {
  const disk = await volume();
  assert.equal(await isVacant(disk, "/w"), false);
  await disk.remove("/w/0.wal");
  await disk.makeDirectory("/w/member");
  assert.equal(await isVacant(disk, "/w"), true);
  await (await disk.open("/w/member/format", "create")).close();
  assert.equal(await isVacant(disk, "/w"), false);
});

test("setLogAside and resumeRejoin: leave the lock and lost+found in the WAL directory", async () => {
  const damaged = await volume();
  await setLogAside(damaged, pathsOf("/d", "/w"), permitWithoutData(), undefined);
  assert.deepEqual(await damaged.list("/w"), ["0.wal.damaged-1", "lock", "lost+found"]);

  const rejoining = await volume();
  const ids = { clusterId: 1n, oldId: 2n, id: 3n };
  await writeRejoin(
    rejoining,
    "/d",
    { stage: "moving", label: "x", members: [], ...ids },
    permitWithoutData(),
  );
  await resumeRejoin(rejoining, "/d", "/w");
  assert.deepEqual(await rejoining.list("/w"), ["0.wal.quarantine-x", "lock", "lost+found"]);
});
