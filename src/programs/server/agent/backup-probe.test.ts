import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { ManualTime } from "#fakes";
import { BackupProbe } from "./backup-probe.ts";

const NEWEST = {
  incarnation: "1",
  earlier: [],
  directory: "1-a",
  revision: 2,
  index: 9,
  isShared: false,
};

function setUp(restoreFrom: string, location: string) {
  const clock = new ManualTime();
  const checks: PromiseWithResolvers<boolean>[] = [];
  const describe = async () => {
    const check = Promise.withResolvers<boolean>();
    checks.push(check);
    return (await check.promise) ? NEWEST : undefined;
  };
  const isSnapshotFile = async (path: string): Promise<boolean> => path.endsWith(".db");
  const probe = new BackupProbe({ clock, restoreFrom, location, describe, isSnapshotFile });
  const settle = async (result: boolean | Error) => {
    if (result instanceof Error) checks.at(-1)?.reject(result);
    else checks.at(-1)?.resolve(result);
    await setImmediate();
    return probe.find();
  };
  return { clock, checks, probe, settle };
}

const PENDING = { backups: "found", backupsError: "the check has not finished" };

test("BackupProbe: a location that hangs or fails is never reported as empty", async () => {
  const { clock, probe, settle } = setUp("s3://b/p", "s3://b/p");
  assert.deepEqual(probe.find(), PENDING);
  assert.deepEqual(await settle(new Error("denied")), { backups: "found", backupsError: "denied" });
  clock.advance(2_000);
  probe.find();
  assert.deepEqual(await settle(false), { backups: "none" });
  clock.advance(60_000);
  assert.deepEqual(probe.find(), PENDING);
  assert.deepEqual(await settle(true), { backups: "restorable", newest: NEWEST });
});

test("BackupProbe: nothing to restore, in a location of its own → the location is reported", async () => {
  const { probe, settle } = setUp("/unmounted", "");
  probe.find();
  assert.deepEqual(await settle(false), { backups: "none", missingBackups: "/unmounted" });
});

test("BackupProbe: backups only in --backup-location are found, and a slow listing is repeated rarely", async () => {
  const { clock, checks, probe, settle } = setUp("/old", "s3://b/p");
  probe.find();
  await settle(false);
  clock.advance(4_000);
  assert.deepEqual(await settle(true), { backups: "found", newest: NEWEST });
  clock.advance(199_000);
  probe.find();
  assert.equal(checks.length, 2);
  clock.advance(1_000);
  probe.find();
  assert.equal(checks.length, 3);
});

test("BackupProbe: a snapshot file beside backups of the cluster → it is not restored", async () => {
  const { probe, settle } = setUp("/snapshot.db", "/backup");
  probe.find();
  await settle(true);
  assert.match(
    (await settle(true)).newest?.refusal ?? "",
    /^\/backup holds backups, which may be newer/,
  );
});

test("BackupProbe: --backup-location continues the backups that are to be restored → they are not", async () => {
  const refusalBeside = async (own: object) => {
    const probe = new BackupProbe({
      ...{ clock: new ManualTime(), restoreFrom: "/old", location: "/new" },
      describe: async (path) => (path === "/old" ? NEWEST : { ...NEWEST, ...own }),
      isSnapshotFile: async () => false,
    });
    probe.find();
    await setImmediate();
    return probe.find().newest?.refusal ?? "none";
  };
  assert.match(await refusalBeside({ incarnation: "2", earlier: ["1"] }), /^\/new holds/);
  assert.match(await refusalBeside({ directory: "1-b", revision: 3 }), /^\/new holds/);
  assert.equal(await refusalBeside({ directory: "1-b" }), "none");
  assert.equal(await refusalBeside({ incarnation: "2", revision: 3 }), "none");
});

test("BackupProbe: a restore fails → its cause is reported for a minute", async () => {
  const { clock, probe, settle } = setUp("/backup", "/backup");
  probe.find();
  await settle(true);
  probe.restoreFailed("corrupt");
  assert.equal(probe.find().newest?.refusal, "corrupt");
  clock.advance(60_000);
  assert.deepEqual(probe.find().newest, NEWEST);
});

test("BackupProbe: without a location there is nothing to wait for", () => {
  assert.deepEqual(setUp("", "").probe.find(), { backups: "none" });
});
