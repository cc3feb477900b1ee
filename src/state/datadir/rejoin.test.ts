import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { SimulatedDisk } from "#fakes";
import type { Disk } from "#io";
import { permitWithoutData } from "#lineage";
import { isRefusedByEtcd } from "../../../test/support/fixtures/datadir.ts";
import { openDataDirectory } from "./data-directory.ts";
import { asideLabel, type Rejoin, removeRejoin, resumeRejoin, writeRejoin } from "./rejoin.ts";
import { setLogAside } from "./set-aside.ts";

function rejoin(label: string): Rejoin {
  const row = {
    name: "",
    peerUrls: ["http://a:2380"],
    clientUrls: [],
    isLearner: true,
    staysLearner: true,
  };
  const members = [{ id: 2n ** 64n - 2n, ...row }];
  const ids = { clusterId: 9n, oldId: 2n ** 63n, id: members[0]?.id ?? 0n };
  return { stage: "moving", label, ...ids, members };
}

async function newDisk(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  for (const path of ["/d", "/d/member", "/w"]) await disk.makeDirectory(path);
  for (const path of ["/", "/d"]) await disk.syncDirectory(path);
  disk.place("/d/member/epoch", Buffer.from("old"));
  disk.place("/w/0.wal", Buffer.from("old log"));
  return disk;
}

test("resumeRejoin: moves no data if there is no rejoin.json", async () => {
  const disk = await newDisk();
  assert.equal(await resumeRejoin(disk, "/d", undefined), undefined);
  assert.deepEqual(await disk.list("/d"), ["member"]);
});

test("resumeRejoin: after a crash at any step, the old data is moved aside once and the new ID is kept", async () => {
  for (let crashAt = 0; crashAt < 30; crashAt += 1) {
    const disk = await newDisk();
    await writeRejoin(disk, "/d", rejoin("20261121T162200Z-time-travel"), permitWithoutData());
    const prng = new Prng(crashAt);
    disk.interruptNext(crashAt, () => disk.crash(prng));
    await resumeRejoin(disk.session(), "/d", "/w").catch(() => undefined);
    disk.cancelInterruption();
    const found = await resumeRejoin(disk, "/d", "/w");
    assert.deepEqual(found, { ...rejoin("20261121T162200Z-time-travel"), stage: "joining" });
    const aside = "member.quarantine-20261121T162200Z-time-travel";
    assert.deepEqual(await disk.list("/d"), [aside, "proxy", "rejoin.json"], `crash at ${crashAt}`);
    assert.equal((await disk.readFile(`/d/${aside}/epoch`)).toString(), "old");
    assert.deepEqual(await disk.list("/w"), ["0.wal.quarantine-20261121T162200Z-time-travel"]);
    // Data created after the move is not moved again.
    await disk.makeDirectory("/d/member");
    await resumeRejoin(disk, "/d", "/w");
    assert.ok(await disk.exists("/d/member"));
    await removeRejoin(disk, "/d");
    assert.equal(await resumeRejoin(disk, "/d", "/w"), undefined);
  }
});

test("resumeRejoin: a crash at any step up to the new directory → etcd is refused", async () => {
  const start = async (disk: Disk): Promise<boolean> => {
    await resumeRejoin(disk, "/d", "/w");
    await openDataDirectory(disk, "/d", "/w");
    return true;
  };
  for (let crashAt = 0, isDone = false; !isDone; crashAt += 1) {
    const disk = await newDisk();
    await openDataDirectory(disk, "/d", "/w");
    await writeRejoin(disk, "/d", rejoin("20261121T162200Z-time-travel"), permitWithoutData());
    disk.interruptNext(crashAt, () => disk.crash(new Prng(crashAt)));
    isDone = await start(disk.session()).catch(() => false);
    disk.cancelInterruption();
    assert.ok(await isRefusedByEtcd(disk, "/d"), `crash at ${crashAt}`);
    await start(disk);
    assert.equal(await disk.exists("/d/proxy"), false);
    assert.ok(await isRefusedByEtcd(disk, "/d"));
  }
});

test("resumeRejoin: keeps the three newest copies of old data", async () => {
  const disk = await newDisk();
  for (let day = 1; day <= 5; day += 1) {
    await disk.makeDirectory("/d/member");
    await writeRejoin(disk, "/d", rejoin(`2026112${day}T162200Z-time-travel`), permitWithoutData());
    await resumeRejoin(disk, "/d", undefined);
  }
  const kept = (await disk.list("/d")).filter((name) => name.startsWith("member"));
  const labels = [3, 4, 5].map((day) => `member.quarantine-2026112${day}T162200Z-time-travel`);
  assert.deepEqual(kept, labels);
});

test("resumeRejoin: the clock was set back → keeps the data that it has just moved aside", async () => {
  const disk = await newDisk();
  for (const day of [3, 4, 5, 1]) {
    await disk.makeDirectory("/d/member");
    await writeRejoin(disk, "/d", rejoin(`2026112${day}T162200Z-time-travel`), permitWithoutData());
    await resumeRejoin(disk, "/d", undefined);
  }
  const kept = (await disk.list("/d")).filter((name) => name.startsWith("member"));
  const labels = [1, 4, 5].map((day) => `member.quarantine-2026112${day}T162200Z-time-travel`);
  assert.deepEqual(kept.toSorted(), labels);
});

test("resumeRejoin: refuses an unreadable rejoin.json and says what to do", async () => {
  const disk = await newDisk();
  disk.place("/d/rejoin.json", Buffer.from("{"));
  await assert.rejects(
    resumeRejoin(disk, "/d", undefined),
    /rejoin.json cannot be read .*move the data directory aside/,
  );
});

test("resumeRejoin: never deletes moved-aside data of another cluster incarnation, such as from before a restore", async () => {
  const disk = await newDisk();
  const oldest = asideLabel(0, "incarnation-00000000000000aa");
  const later = [1, 2, 3, 4].map((second) => asideLabel(second * 1_000, "time-travel"));
  for (const label of [oldest, ...later]) {
    await disk.makeDirectory("/d/member");
    await writeRejoin(disk, "/d", rejoin(label), permitWithoutData());
    await resumeRejoin(disk, "/d", "/w");
  }
  assert.ok(await disk.exists(`/d/member.quarantine-${oldest}/epoch`));
  assert.ok(await disk.exists(`/w/0.wal.quarantine-${oldest}`));
});

test("resumeRejoin: discarded data, with a crash at any step → it and its WAL are never pruned", async () => {
  for (let crashAt = 0, isDone = false; !isDone; crashAt += 1) {
    const disk = await newDisk();
    const waived = asideLabel(0, "time-travel");
    await writeRejoin(disk, "/d", { ...rejoin(waived), isWaived: true }, permitWithoutData());
    disk.interruptNext(crashAt, () => disk.crash(new Prng(crashAt)));
    isDone = await resumeRejoin(disk.session(), "/d", "/w").then(Boolean, () => false);
    disk.cancelInterruption();
    await resumeRejoin(disk, "/d", "/w");
    const later = [1, 2, 3, 4].map((second) => asideLabel(second * 1_000, "time-travel"));
    for (const label of later) {
      const paths = await openDataDirectory(disk, "/d", "/w");
      await setLogAside(disk, paths, permitWithoutData(), undefined);
      disk.place("/w/0.wal", Buffer.from("later log"));
      await writeRejoin(disk, "/d", rejoin(label), permitWithoutData());
      await resumeRejoin(disk, "/d", "/w");
    }
    const kept = (name: string): string[] =>
      [waived, ...later.slice(1)].map((label) => `${name}.quarantine-${label}`);
    assert.deepEqual(await disk.list("/d"), [...kept("member"), "proxy", "rejoin.json"]);
    assert.deepEqual(await disk.list("/w"), kept("0.wal"));
  }
});
