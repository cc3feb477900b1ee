/** A cluster with --wal-dir, of which one of the two volumes is missing. */
import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { runUtl } from "#utl";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { keysOf, put, untilVoters } from "../../support/harness/diagnosis.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";
import { flipEach, storeFileIn } from "../../support/harness/store-file.ts";

async function setUp(t: TestContext, members: number) {
  const wals = temporaryDirectory("wal-volumes");
  const flagsOf = (name: string) => [`--wal-dir=${join(wals, name)}`];
  const cluster = await ProcessCluster.start("holdfast", { members, flagsOf });
  t.after(() => cluster.dispose());
  await put(cluster.member(0), "old");
  await cluster.caughtUp();
  return { cluster, wals };
}

test("a lost data volume beside a WAL that begins at a snapshot → the member rejoins", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const { cluster, wals } = await setUp(t, 1);
  const first = cluster.member(0);
  const file = join(wals, "snap.db");
  assert.equal((await ctl([`--endpoints=${first.clientUrl}`, "snapshot", "save", file])).code, 0);
  await first.stop();
  first.wipe();
  rmSync(join(wals, first.name), { recursive: true });
  await first.launch([`--initial-restore-from=${file}`]).ready();
  await cluster.add();
  const last = await cluster.add();
  await untilVoters(cluster, 3);
  await last.kill();
  last.wipe();
  last.launch();
  await poll("the data is back", async () => (await keysOf(last)).includes("old"), 60_000);
  await untilVoters(cluster, 3);
});

test("a corrupt WAL, and no peer left → the tools name the intact store, and restore it", async (t) => {
  const { cluster, wals } = await setUp(t, 3);
  const first = cluster.member(0);
  const [wal, old] = [join(wals, first.name), join(wals, "old-data")];
  await first.restart(["--value-compression"]);
  for (const key of ["to-corrupt", "ultimate"]) await put(first, key);
  for (const member of cluster.members) await member.stop();
  flipEach(join(wal, "0000000000000000-0000000000000000.wal"), "to-corrupt");
  await first.launch().says(/moving store and WAL aside[^]*"recovered"/);
  await first.stop();
  renameSync(first.dataDirectory, old);

  let output = "";
  const collect = (text: string): void => void (output += text);
  const utl = (...args: string[]) => runUtl(args, { stdout: collect, stderr: collect });
  assert.equal(await utl("dump", old, `--wal-dir=${wal}`), 1, output);
  assert.match(output, /give the \.mdb file in its store\.damaged-1/);
  rmSync(wal, { recursive: true });
  const code = await utl(
    ...["snapshot", "restore", storeFileIn(join(old, "member/store.damaged-1"))],
    ...["--skip-hash-check", `--data-dir=${first.dataDirectory}`, `--wal-dir=${wal}`],
    ...[`--name=${first.name}`, `--initial-cluster=${first.name}=${first.peerUrl}`],
    `--initial-advertise-peer-urls=${first.peerUrl}`,
  );
  assert.equal(code, 0, output);
  await first.start();
  assert.deepEqual(await keysOf(first), ["old", "to-corrupt", "ultimate"]);
});
