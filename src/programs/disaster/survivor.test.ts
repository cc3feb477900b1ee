import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathsOf, writePeers, writeWatermarks, writeBootEpoch } from "#datadir";
import { hostDisk, lockDirectory } from "#host";
import { AlarmAction, AlarmType, type RaftOperation } from "#wire";
import { CLUSTER_ID, makeMember, temporary } from "../../../test/support/fixtures/disaster.ts";
import { inspectSurvivor, type Survivor } from "./survivor.ts";

function inspect(directory: string, walDirectory?: string): Promise<Survivor> {
  return inspectSurvivor({ directory, walDirectory });
}

function filesOf(directory: string): Map<string, string> {
  const files = new Map<string, string>();
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isFile() && !/-lock$|\/lock\/holder$/.test(path))
      files.set(path, readFileSync(path, "hex"));
  }
  return files;
}

test("inspectSurvivor: reports the store and WAL of a killed member without changing a byte", async (t) => {
  const directory = temporary(t);
  await makeMember(directory);
  const before = filesOf(directory);
  const { faults, log, store, members, isUnfinished } = await inspect(directory);
  assert.deepEqual(faults, []);
  assert.equal(isUnfinished, false);
  assert.deepEqual(
    { ...log, lastWriteMs: 0, sizeBytes: 0 },
    {
      memberId: 1n,
      clusterId: CLUSTER_ID,
      term: 4,
      lastIndex: 26,
      lastTerm: 4,
      commit: 24,
      lastWriteMs: 0,
      sizeBytes: 0,
      torn: undefined,
    },
  );
  assert.ok(Math.abs((log?.lastWriteMs ?? 0) - Date.now()) < 60_000);
  assert.deepEqual(store?.applied, { index: 21, term: 4 });
  assert.equal(store?.revision, 16);
  assert.equal(store?.keys, 15);
  assert.deepEqual(
    members.map(({ name, peerUrls }) => [name, ...peerUrls]),
    [1, 2, 3].map((id) => [`m${id}`, `http://10.0.0.${id}:2380`]),
  );
  assert.deepEqual(filesOf(directory), before);
});

test("inspectSurvivor: the WAL of another member is a fault", async (t) => {
  const [own, other] = [temporary(t), temporary(t)];
  await makeMember(own);
  await makeMember(other, { id: 2n });
  const { members } = await inspect(own);
  await writePeers(hostDisk, pathsOf(own), { clusterId: CLUSTER_ID, id: 1n, members });
  assert.deepEqual((await inspect(own, pathsOf(own).wal)).faults, []);
  const { faults } = await inspect(own, pathsOf(other).wal);
  assert.match(faults.join(), /is that of member 2, but the store is that of 1; give each/);
});

test("inspectSurvivor: finds members that are only in the WAL", async (t) => {
  const directory = temporary(t);
  await makeMember(directory, { puts: 1, unapplied: 7 });
  const { faults, members, store } = await inspect(directory);
  assert.deepEqual(faults, []);
  assert.equal(store?.applied.index, 0);
  assert.deepEqual(
    members.map(({ name }) => name),
    ["m1", "m2", "m3"],
  );
});

test("inspectSurvivor: finds members marked as corrupt, in the store and in the WAL", async (t) => {
  const root = temporary(t);
  const alarm = (action: number, memberId: bigint, isScoped = true): RaftOperation => {
    return { kind: "alarm", alarm: { action, memberId, alarm: AlarmType.CORRUPT, isScoped } };
  };
  const { ACTIVATE, DEACTIVATE } = AlarmAction;
  const more = [alarm(ACTIVATE, 2n), alarm(ACTIVATE, 1n), alarm(ACTIVATE, 3n, false)];
  for (const unapplied of [0, 3]) {
    const healed = [...more, alarm(DEACTIVATE, 2n, false)];
    await makeMember(`${root}/${unapplied}`, { more: healed, unapplied });
    assert.deepEqual((await inspect(`${root}/${unapplied}`)).divergent, [1n], `${unapplied}`);
  }
});

test("inspectSurvivor: a directory in use is a fault that names the process ID", async (t) => {
  const directory = temporary(t);
  await makeMember(directory);
  const lock = await lockDirectory(directory);
  const { faults } = await inspect(directory);
  await lock.release();
  assert.match(faults.join(), new RegExp(`in use by process ${process.pid}: stop it first`));
});

test("inspectSurvivor: reports where a store record is corrupt, and still reads the WAL", async (t) => {
  const directory = temporary(t);
  await makeMember(directory);
  const path = `${directory}/member/store/data-000001.mdb`;
  const bytes = readFileSync(path);
  bytes[bytes.lastIndexOf("the value of key 0007")] = 0x41;
  writeFileSync(path, bytes);
  const { faults, log, store } = await inspect(directory);
  assert.equal(faults.length, 1);
  assert.match(faults[0] ?? "", /corrupt record in .*data-000001.mdb, table "key"/);
  assert.equal(store, undefined);
  assert.equal(log?.lastIndex, 26);
});

test("inspectSurvivor: reports where the WAL is corrupt, and still reads the store", async (t) => {
  const directory = temporary(t);
  await makeMember(directory);
  const wal = `${directory}/member/wal`;
  const path = `${wal}/${readdirSync(wal)[0]}`;
  const bytes = readFileSync(path);
  bytes[bytes.indexOf("the value of key 0007")] = 0x41;
  writeFileSync(path, bytes);
  const { faults, log, store } = await inspect(directory);
  assert.match(faults.join(), /\.wal.* at offset \d+|\.wal/);
  assert.equal(log, undefined);
  assert.equal(store?.keys, 15);
});

test("inspectSurvivor: a torn WAL tail is reported but is not a fault", async (t) => {
  const directory = temporary(t);
  await makeMember(directory, { unapplied: 8 });
  const wal = `${directory}/member/wal`;
  const path = `${wal}/${readdirSync(wal)[0]}`;
  const bytes = readFileSync(path);
  bytes.fill(0, bytes.indexOf("the value of key 0018"));
  writeFileSync(path, bytes);
  const { faults, log } = await inspect(directory);
  assert.deepEqual(faults, []);
  assert.equal(log?.lastIndex, 24);
  assert.notEqual(log?.torn, undefined);
});

test("inspectSurvivor: reports a missing or empty directory, a missing WAL and a missing store", async (t) => {
  const directory = temporary(t);
  assert.match((await inspect(`${directory}/none`)).faults.join(), /none does not exist/);
  assert.match((await inspect(directory)).faults.join(), /no member's data in/);
  const walDirectory = `${directory}/wal`;
  await makeMember(`${directory}/m`, { walDirectory });
  assert.match((await inspect(`${directory}/m`)).faults.join(), /no WAL in .*--wal-dir/);
  assert.deepEqual((await inspect(`${directory}/m`, walDirectory)).faults, []);
  rmSync(`${directory}/m/member/store`, { recursive: true });
  assert.match((await inspect(`${directory}/m`, walDirectory)).faults.join(), /there is no store/);
});

test("inspectSurvivor: reports the committed index that peers were recorded to have acknowledged, and why the member was quarantined", async (t) => {
  const directory = temporary(t);
  await makeMember(directory);
  assert.deepEqual((await inspect(directory)).repair, {
    committed: 0,
    quarantine: undefined,
    isRejoining: false,
  });
  const { bootEpoch, watermarks } = pathsOf(directory);
  const none = { epoch: 1, nonce: 2, base: 0, term: 4, votedTerm: 4, ackTerm: 4 };
  await writeWatermarks(hostDisk, watermarks, [
    { id: 2n, ...none, match: 50, stable: 40 },
    { id: 3n, ...none, match: 44, stable: 41 },
  ]);
  await writeBootEpoch(hostDisk, bootEpoch, {
    epoch: 1,
    nonce: 2,
    base: 0,
    lost: "its disk went back",
  });
  const { repair, faults } = await inspect(directory);
  assert.deepEqual(faults, []);
  assert.deepEqual(repair, { committed: 41, quarantine: "its disk went back", isRejoining: false });
  writeFileSync(watermarks, "nonsense");
  assert.equal((await inspect(directory)).repair.committed, 0);
});
