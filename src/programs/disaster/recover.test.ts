import assert from "node:assert/strict";
import { chownSync, cpSync, existsSync, readdirSync, renameSync, statSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { openStoreReadOnly } from "#backend";
import { closing } from "#base";
import {
  finishInterrupted,
  formatId,
  openDataDirectory,
  pathsOf,
  readAncestors,
  resumeRejoin,
  writeRejoin,
} from "#datadir";
import { hostDisk } from "#host";
import type { Disk } from "#io";
import { permitByConsent, permitWithoutData } from "#lineage";
import {
  makeMember,
  type MemberOptions,
  recordsOf,
  temporary,
} from "../../../test/support/fixtures/disaster.ts";
import { isRefusedByEtcd } from "../../../test/support/fixtures/datadir.ts";
import { IS_LONG, SKIP_UNLESS_LONG } from "../../../test/support/harness/long-suite.ts";
import { copyData } from "../../../test/support/harness/sparse-files.ts";
import { recover, REVISION_BUMP } from "./recover.ts";
import { type SurvivorPaths, readSurvivor } from "./survivor.ts";
import { type IntactSurvivor, isIntact, assessSurvivors } from "./verdict.ts";

const PUTS = 20;
/** A kill is tested at each of this many final disk operations; earlier ones are sampled. */
const LAST_CHANGES = 18;

async function intact(place: SurvivorPaths): Promise<IntactSurvivor> {
  const survivor = await readSurvivor(place);
  assert.ok(isIntact(survivor), survivor.faults.join());
  return survivor;
}

async function recoverAt(place: SurvivorPaths, disk: Disk = hostDisk): Promise<void> {
  const paths = pathsOf(place.directory, place.walDirectory);
  if ((await finishInterrupted({ disk, paths })) === "recovery") return;
  const found = await intact(place);
  await recover(found, {
    disk,
    permit: permitByConsent(found.storedWrites.logged, []),
    onStep: () => {},
  });
}

/** Asserts that `place` has all that the fixture wrote, and is a single-member cluster. */
async function checkRecovered(place: SurvivorPaths): Promise<IntactSurvivor> {
  const found = await intact(place);
  const records = [...(await recordsOf(place.directory)).values()];
  for (let at = 0; at < PUTS; at += 1) {
    const value = Buffer.from(`the value of key ${String(at).padStart(4, "0")}`).toString("hex");
    assert.ok(
      records.some((record) => record.includes(value)),
      `key ${at}`,
    );
  }
  assert.equal(found.store.revision, 1 + PUTS + REVISION_BUMP);
  assert.equal(found.store.compactRevision, found.store.revision);
  assert.equal(found.members.length, 1);
  assert.equal(found.members[0]?.id, found.log.memberId);
  assert.equal(found.log.lastIndex, found.store.applied.index);
  assert.ok(found.store.mark !== undefined);
  return found;
}

test("recover: makes a single-member cluster with the whole log, new IDs and a bumped revision", async (t) => {
  const place = { directory: temporary(t), walDirectory: undefined };
  await makeMember(place.directory, { puts: PUTS, unapplied: 7, uncommitted: 3 });
  const before = await intact(place);
  await recoverAt(place);
  const after = await checkRecovered(place);
  assert.notEqual(after.log.memberId, before.log.memberId);
  assert.notEqual(after.log.clusterId, before.log.clusterId);
  assert.match(after.store.incarnation ?? "", /^[0-9a-f]{16}$/);
  const ancestors = await closing(
    openStoreReadOnly(pathsOf(place.directory).store),
    async (store) => readAncestors(store, after.log.clusterId),
  );
  assert.deepEqual(ancestors, [before.store.incarnation ?? formatId(before.log.clusterId)]);
  assert.deepEqual(
    after.members.map(({ name, peerUrls, clientUrls }) => ({ name, peerUrls, clientUrls })),
    [{ name: "m1", peerUrls: ["http://10.0.0.1:2380"], clientUrls: ["http://10.0.0.1:2379"] }],
  );
  assert.equal(after.log.term, before.log.term + 1, "the term goes on");
  assert.equal(after.log.lastIndex, before.log.lastIndex + 1, "and so does the index");
  const mark = after.store.mark;
  assert.deepEqual(
    mark?.before.members.map(({ name }) => name),
    ["m1", "m2", "m3"],
  );
  const kept = await intact({ directory: mark?.keptDirectory ?? "", walDirectory: undefined });
  assert.deepEqual({ ...kept.log, lastWriteMs: 0 }, { ...before.log, lastWriteMs: 0 });
  assert.deepEqual({ ...kept.store, sizeBytes: 0 }, { ...before.store, sizeBytes: 0 });
  await openDataDirectory(hostDisk, place.directory);
});

test("recover: keeps the etcd version, and the revocations of the lost hosts", async (t) => {
  const place = { directory: temporary(t), walDirectory: undefined };
  await makeMember(place.directory, { puts: PUTS });
  const { compat, revocations } = pathsOf(place.directory);
  for (const path of [compat, revocations]) await writeFile(path, path);
  await recoverAt(place);
  for (const path of [compat, revocations]) assert.equal(await readFile(path, "utf8"), path);
});

test("recover: a separate WAL directory is replaced, and the old one is kept", async (t) => {
  const root = temporary(t);
  const place = { directory: `${root}/data`, walDirectory: `${root}/wal` };
  await makeMember(place.directory, { puts: PUTS, walDirectory: place.walDirectory });
  await recoverAt(place);
  const after = await checkRecovered(place);
  const mark = after.store.mark;
  const kept = { directory: mark?.keptDirectory ?? "", walDirectory: mark?.keptWalDirectory };
  assert.match(kept.walDirectory ?? "", /wal\.before-disaster-/);
  assert.equal((await intact(kept)).log.memberId, 1n);
});

/** Regression: the new WAL was moved aside with the old member directory, so no start succeeded. */
test("recover: a --wal-dir inside the member directory holds the new WAL afterwards", async (t) => {
  for (const name of ["wal", "log/of/m1"]) {
    const directory = temporary(t);
    const place = { directory, walDirectory: `${directory}/member/${name}` };
    await makeMember(directory, { puts: PUTS, walDirectory: place.walDirectory });
    await recoverAt(place);
    await checkRecovered(place);
  }
});

test("recover: after an interrupted snapshot install, uses the store that matches the WAL", async (t) => {
  const place = { directory: temporary(t), walDirectory: undefined };
  await makeMember(place.directory, { puts: PUTS });
  const { store, incoming, replaced } = pathsOf(place.directory);
  renameSync(store, incoming);
  const old = temporary(t);
  await makeMember(old, { puts: 3, unapplied: 0 });
  cpSync(pathsOf(old).store, replaced, { recursive: true });
  await recoverAt(place);
  const { mark } = (await checkRecovered(place)).store;
  assert.equal(existsSync(pathsOf(mark?.keptDirectory ?? "").incoming), true, "kept as it was");

  // An install killed at an earlier step: the old store is moved aside, the new one not in place.
  const early = { directory: temporary(t), walDirectory: undefined };
  await makeMember(early.directory, { puts: PUTS });
  renameSync(pathsOf(early.directory).store, pathsOf(early.directory).replaced);
  await recoverAt(early);
  await checkRecovered(early);
});

test("recover: the file that records an unfinished rejoin is moved aside, so the next start keeps the recovered data", async (t) => {
  const place = { directory: temporary(t), walDirectory: undefined };
  await makeMember(place.directory, { puts: PUTS });
  await writeRejoin(
    hostDisk,
    place.directory,
    {
      stage: "moving",
      label: "20261121T162200Z-time-travel",
      clusterId: 1n,
      oldId: 1n,
      id: 9n,
      members: [],
    },
    permitWithoutData(),
  );
  const before = await intact(place);
  assert.equal(before.repair.isRejoining, true);
  assert.match(
    assessSurvivors([before], undefined).warnings.join(),
    /was being rebuilt from the other members/,
  );
  await recoverAt(place);
  const { mark } = (await checkRecovered(place)).store;
  assert.equal(await resumeRejoin(hostDisk, place.directory, undefined), undefined);
  assert.ok(existsSync(`${mark?.keptDirectory}/rejoin.json`));
});

const IS_ROOT = process.getuid?.() === 0;

test("recover: run as root, gives the new files to the owner of the member's data", {
  skip: IS_ROOT ? false : "only root can give files away",
}, async (t) => {
  const place = { directory: temporary(t), walDirectory: undefined };
  await makeMember(place.directory, { puts: PUTS });
  const member = `${place.directory}/member`;
  const below = (): string[] =>
    readdirSync(member, { recursive: true }).map((name) => `${member}/${String(name)}`);
  for (const path of [member, ...below()]) chownSync(path, 12_345, 54_321);
  await recoverAt(place);
  const made = [member, ...below()];
  assert.ok(made.length > 5);
  for (const path of made) {
    const { uid, gid } = statSync(path);
    assert.deepEqual([uid, gid], [12_345, 54_321], path);
  }
});

test("recover: a disk error while building the new member directory changes nothing and leaves no files", async (t) => {
  const place = { directory: temporary(t), walDirectory: undefined };
  await makeMember(place.directory, { puts: PUTS });
  const found = await intact(place);
  const refusing: Disk = {
    ...hostDisk,
    open: async (path, mode) => {
      if (mode === "create" && path.endsWith(".wal")) throw new Error("no space left");
      return await hostDisk.open(path, mode);
    },
  };
  await assert.rejects(
    recover(found, { disk: refusing, permit: permitWithoutData(), onStep: () => {} }),
    /no space left/,
  );
  assert.deepEqual(readdirSync(place.directory).sort(), ["member"]);
  assert.deepEqual((await intact(place)).store, found.store);
});

class Killed extends Error {}

/** A disk that simulates a kill after `left` changes: all later changes fail. */
function dying(left: number): { disk: Disk; changes: () => number } {
  let changes = 0;
  const change = <T>(run: () => Promise<T>): Promise<T> => {
    changes += 1;
    return changes > left ? Promise.reject(new Killed()) : run();
  };
  const disk: Disk = {
    ...hostDisk,
    open: (path, mode) =>
      mode === "read" ? hostDisk.open(path, mode) : change(() => hostDisk.open(path, mode)),
    makeDirectory: (path, mode) => change(() => hostDisk.makeDirectory(path, mode)),
    rename: (source, target) => change(() => hostDisk.rename(source, target)),
    remove: (path) => change(() => hostDisk.remove(path)),
    syncDirectory: (path) => change(() => hostDisk.syncDirectory(path)),
  };
  return { disk, changes: () => changes };
}

async function killEverywhere(t: { after(run: () => void): void }, options: MemberOptions) {
  const root = temporary(t as never);
  const origin = `${root}/origin`;
  const copy = `${root}/copy`;
  const hasWal = options.walDirectory !== undefined;
  const walOf = (path: string) => (hasWal ? `${path}.wal` : undefined);
  const wal = walOf(origin);
  await makeMember(origin, { puts: PUTS, ...(wal === undefined ? {} : { walDirectory: wal }) });
  const whole = dying(Number.POSITIVE_INFINITY);
  const place = { directory: copy, walDirectory: walOf(copy) };
  const reset = async (): Promise<void> => {
    for (const name of readdirSync(root)) {
      if (!name.startsWith("origin")) await hostDisk.remove(`${root}/${name}`);
    }
    copyData(origin, copy);
    if (place.walDirectory !== undefined) {
      copyData(wal as string, place.walDirectory);
    }
  };
  await reset();
  await recoverAt(place, whole.disk);
  await checkRecovered(place);
  const steps = whole.changes();
  let refused = 0;
  const every = IS_LONG ? 1 : 20;
  for (let left = 0; left < steps; left += 1) {
    if (left < steps - LAST_CHANGES && (left + 1) % every !== 0) continue;
    await reset();
    await assert.rejects(recoverAt(place, dying(left).disk), Killed, `${left} of ${steps}`);
    assert.ok(await isRefusedByEtcd(hostDisk, place.directory), `${left} of ${steps}`);
    const isReady = existsSync(`${copy}/conversion.json`);
    if (isReady) {
      refused += 1;
      assert.ok((await readSurvivor(place)).isUnfinished);
      await assert.rejects(
        openDataDirectory(hostDisk, copy, place.walDirectory),
        /was interrupted; finish it first/,
      );
    } else {
      // Either the old or the recovered data: never a directory that looks like a new member's.
      await intact(place);
    }
    if ((await readSurvivor(place)).store?.mark === undefined) await recoverAt(place);
    await checkRecovered(place);
    assert.equal(existsSync(`${copy}/conversion.json`), false);
    assert.equal(existsSync(`${copy}/disaster.draft`), false);
    assert.equal(existsSync(`${copy}/proxy`), false);
    const kept = readdirSync(copy).filter((name) => name.startsWith("before-disaster-"));
    assert.equal(kept.length, 1, `${left} of ${steps}`);
  }
  assert.ok(refused >= 4, "the kills hit the renames too");
}

test("recover: after a kill at any step, no member starts on partial data and a rerun finishes", async (t) => {
  await killEverywhere(t, {});
});

test("recover: a kill at any step is also safe with a separate WAL directory", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  await killEverywhere(t, { walDirectory: "yes" });
});
