import assert from "node:assert/strict";
import { test } from "node:test";
import { parentOf } from "#base";
import { SimulatedDisk } from "#fakes";
import { permitWithoutData } from "#lineage";
import { openDataDirectory } from "./data-directory.ts";
import { setLogAside, setStoreAside, STORES_ASIDE_MAX } from "./set-aside.ts";

test("setStoreAside: renames the store, leaves an empty directory and keeps only the newest copies", async () => {
  const disk = new SimulatedDisk();
  const paths = await openDataDirectory(disk, "/data");
  for (let round = 1; round <= 5; round += 1) {
    const file = await disk.open(`${paths.store}/data`, "create");
    await file.writeDurable(Buffer.from(`store ${round}`), 0);
    await file.close();
    const place = await setStoreAside(disk, paths, permitWithoutData(), undefined);
    assert.equal(place, `/data/member/store.damaged-${round}`);
    assert.equal((await disk.readFile(`${place}/data`)).toString(), `store ${round}`);
    assert.deepEqual(await disk.list(paths.store), []);
  }
  const names = (await disk.list(parentOf(paths.store))).filter((name) => name.includes("damaged"));
  assert.deepEqual(names, ["store.damaged-4", "store.damaged-5"]);
  assert.equal(names.length, STORES_ASIDE_MAX);
});

test("setLogAside: renames the segments in place and keeps only the newest copies", async () => {
  const disk = new SimulatedDisk();
  const paths = await openDataDirectory(disk, "/data");
  await setLogAside(disk, paths, permitWithoutData(), undefined);
  await disk.makeDirectory(paths.wal);
  for (let round = 1; round <= 4; round += 1) {
    for (const name of ["a.wal", "b.wal"]) {
      await (await disk.open(`${paths.wal}/${name}`, "create")).close();
    }
    await setLogAside(disk, paths, permitWithoutData(), undefined);
  }
  const wanted = [3, 4].flatMap((round) => [`a.wal.damaged-${round}`, `b.wal.damaged-${round}`]);
  assert.deepEqual((await disk.list(paths.wal)).sort(), wanted.sort());
});

test("setLogAside: the WAL shares its directory with other data → moves only the WAL", async () => {
  for (const wal of ["/data", "/data/member"]) {
    const disk = new SimulatedDisk();
    const paths = await openDataDirectory(disk, "/data", wal);
    const others = [paths.bootEpoch, paths.peers, paths.agentState];
    for (const path of [...others, `${wal}/a.wal`]) disk.place(path, Buffer.from("x"));
    await setLogAside(disk, paths, permitWithoutData(), undefined);
    for (const path of [...others, `${wal}/a.wal.damaged-1`])
      assert.ok(await disk.exists(path), path);
  }
});
