import assert from "node:assert/strict";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import { hostDisk } from "#host";
import { entryName } from "./layout.ts";
import { isVacant } from "./vacancy.ts";
import { WriteCheck } from "./write-check.ts";

test("write check: a directory cannot be written → reported until it can, and no file stays", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "write-check-"));
  t.after(() => rmSync(root, { recursive: true }));
  const wal = join(root, "wal");
  const check = new WriteCheck(hostDisk, [root, wal], 0);
  const problemAt = async (nowMs: number) => {
    check.tick(nowMs);
    await check.idle();
    return check.problem(nowMs);
  };
  assert.match((await problemAt(0)) ?? "", /ENOENT.*wal/);
  mkdirSync(wal);
  // As a crash during a check leaves it.
  writeFileSync(join(wal, entryName("writeCheck")), "");
  assert.equal(await isVacant(hostDisk, root), true);
  assert.equal(await problemAt(2_000), undefined);
  assert.deepEqual(readdirSync(root, { recursive: true }), ["wal"]);
});

test("write check: the directory looks unchanged to a program that copies it", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "write-check-"));
  t.after(() => rmSync(root, { recursive: true }));
  const probe = await hostDisk.openUnnamed?.(root);
  await probe?.close();
  utimesSync(root, 1, 1);
  for (const [disk, isUnchanged] of [
    [hostDisk, probe !== undefined],
    [{ ...hostDisk, openUnnamed: async () => undefined }, false],
  ] as const) {
    const check = new WriteCheck(disk, [root], 0);
    check.tick(0);
    await check.idle();
    assert.deepEqual([check.problem(0), readdirSync(root)], [undefined, []]);
    assert.equal(statSync(root).mtimeMs === 1_000, isUnchanged);
  }
});

test("write check: only the page cache accepts writes → reported", async () => {
  const disk = new SimulatedDisk();
  disk.failNext("sync", "EIO");
  const check = new WriteCheck(disk, ["/"], 0);
  check.tick(0);
  await check.idle();
  assert.match(check.problem(0) ?? "", /EIO/);
});

test("write check: the disk hangs → reported after ten seconds, with one request outstanding", () => {
  let requests = 0;
  const exists = (): Promise<boolean> => {
    requests += 1;
    return new Promise(() => undefined);
  };
  const check = new WriteCheck({ ...hostDisk, exists }, ["/data"], 0);
  for (const nowMs of [0, 9_000, 60_000]) check.tick(nowMs);
  assert.equal(check.problem(9_000), undefined);
  assert.match(check.problem(10_000) ?? "", /in \/data has not completed/);
  assert.equal(requests, 1);
});
