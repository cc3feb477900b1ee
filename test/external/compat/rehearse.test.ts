/** `holdfast utl rehearse` raises no false alarm on what real etcd stored, and catches mutants. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { authRequest, grant, READWRITE, request } from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";
import { BUILT_SERIES, DEFAULT_SERIES, etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { IS_LONG, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Copy, type Patch } from "../../support/harness/patched-copy.ts";
import { etcdctl, numberFromEnv, poll, run } from "../../support/harness/process.ts";
import {
  type EtcdHost,
  etcdHost,
  putOf,
  putUnique,
  reportOn,
  writeAsUsers,
  writeRandomly,
} from "./rehearsal.ts";

const FIRST_SEED = numberFromEnv("SEED", 1);
const SEEDS = Array.from(
  { length: numberFromEnv("REHEARSALS", IS_LONG ? 3 : 1) },
  (_, at) => FIRST_SEED + at,
);
/** An ID that the random writes never grant. */
const BRIEF_LEASE = 1_000n;
const NOSPACE = { memberId: 1n, alarm: 1 };

/** Replaces the host's data with a restore of the snapshot, whose WAL lacks all earlier entries. */
async function restore({ dataDirectory, ports }: EtcdHost, tool: string, file: string) {
  const url = `http://127.0.0.1:${ports.peer}`;
  const { code, stderr } = await run(tool, [
    ...["snapshot", "restore", file, "--data-dir", dataDirectory],
    ...["--initial-cluster", `default=${url}`, "--initial-advertise-peer-urls", url],
  ]);
  assert.equal(code, 0, stderr);
}

for (const series of ["3.4", ...BUILT_SERIES] as const) {
  const { skip: missing, etcdutl } = etcdBinaries(series);
  const skip = (series !== DEFAULT_SERIES && SKIP_UNLESS_LONG) || missing;

  for (const seed of SEEDS) {
    test(`rehearse: etcd ${series} after random writes, an alarm and an expiry, seed ${seed} → the whole WAL is replayed, to etcd's own HashKV`, {
      skip,
    }, async (t) => {
      const host = await etcdHost(t, series, seed);
      const { client, dataDirectory } = host;
      const gate =
        series < "3.6"
          ? "--experimental-enable-lease-checkpoint"
          : "--feature-gates=LeaseCheckpoint=true";
      const etcd = await host.launch("--unsafe-no-fsync", gate, "--snapshot-count=50");
      await client.must(METHODS.leaseGrant, { id: BRIEF_LEASE, ttl: 1n });
      await client.call(METHODS.put, { key: Buffer.from("brief"), lease: BRIEF_LEASE });
      await writeRandomly(host, 500);
      await client.must(METHODS.alarm, { action: 1, ...NOSPACE });
      assert.match(await host.auth.status(putOf("refused")), /space exceeded/);
      await client.must(METHODS.alarm, { action: 2, ...NOSPACE });
      const isGone = async () =>
        (await client.must(METHODS.leaseLeases, {})).leases.every(({ id }) => id !== BRIEF_LEASE);
      await poll("the lease expires", isGone);
      for (const { id } of (await client.must(METHODS.leaseLeases, {})).leases.slice(2)) {
        await client.call(METHODS.leaseRevoke, { id });
      }
      await putUnique(host, 1);
      const revision = (await client.must(METHODS.status, {})).header?.revision ?? 0n;
      const { hash } = await client.must(METHODS.hashKv, { revision });
      await etcd.stop();
      const report = await reportOn(dataDirectory, "ready");
      assert.doesNotMatch(report.notCompared.join(), /entries 1 to/);
      assert.ok(report.comparedEntries > 200, `${report.comparedEntries} entries`);
      assert.equal(report.clusterVersion, series);
      if (BigInt(report.revision) === revision) assert.equal(BigInt(report.hash), hash);
    });

    test(`rehearse: etcd ${series} with users, killed, then forced into a new cluster, seed ${seed} → ready each time`, {
      skip,
    }, async (t) => {
      const host = await etcdHost(t, series, seed);
      const wal = ["--wal-dir", join(host.parent, "wal")];
      const etcd = await host.launch(...wal);
      await putUnique(host, 20, await writeAsUsers(host, 40));
      await etcd.kill();
      const first = await reportOn(host.dataDirectory, "ready", wal);
      t.diagnostic(JSON.stringify([first.comparedEntries, first.notCompared]));
      if (series === DEFAULT_SERIES) assert.doesNotMatch(first.notCompared.join(), /entries 1 to/);
      const forced = await host.launch(...wal, "--force-new-cluster");
      await putUnique(host, 20, await host.auth.login("root"));
      await forced.stop();
      assert.ok((await reportOn(host.dataDirectory, "ready", wal)).comparedEntries >= 10);
    });

    test(`rehearse: a snapshot of etcd ${series}, and its restore after more writes, seed ${seed} → ready, from a rebuilt state`, {
      skip,
    }, async (t) => {
      const source = await etcdHost(t, series, seed);
      const etcd = await source.launch("--unsafe-no-fsync");
      await writeRandomly(source, 300);
      for (const id of [1n, 2n, 3n, 4n, 5n, 6n])
        await source.client.call(METHODS.leaseGrant, { id, ttl: 600n });
      const file = join(source.parent, "snapshot.db");
      assert.equal((await etcdctl(etcd, ["snapshot", "save", file], { series })).code, 0);
      await etcd.kill();
      assert.match((await reportOn(file, "ready")).notCompared.join(), /a snapshot has neither/);

      const host = await etcdHost(t, series, seed + 1_000);
      await restore(host, etcdutl, file);
      const limit =
        series < "3.6" ? "--experimental-compaction-batch-limit=1" : "--compaction-batch-limit=1";
      const restored = await host.launch("--unsafe-no-fsync", limit);
      await writeRandomly(host, 100, true);
      const revision = (await host.client.must(METHODS.status, {})).header?.revision ?? 0n;
      await putUnique(host, 5);
      const key = Buffer.from("beside an old read");
      await host.client.must(METHODS.txn, {
        success: [{ range: { key, revision: revision - 1n } }, { put: { key } }],
      });
      await writeRandomly(host, 400, true);
      // With this batch limit, the compaction is still under way when etcd stops.
      await host.client.must(METHODS.compact, { revision });
      await restored.stop();
      const report = await reportOn(host.dataDirectory, "ready");
      t.diagnostic(JSON.stringify([report.comparedEntries, report.notCompared]));
      assert.ok(report.comparedEntries > 100, report.notCompared.join());
      assert.match(report.notCompared.join(), /reads a revision that is compacted now/);
      assert.doesNotMatch(report.notCompared.join(), /different ways/);
    });
  }

  test(`rehearse: etcd ${series} is killed with writes only in its WAL, whose last record is torn → ready, and those entries are named`, {
    skip,
  }, async (t) => {
    const host = await etcdHost(t, series);
    const first = await host.launch();
    await putUnique(host, 10);
    await first.stop();
    const etcd = await host.launch("--backend-batch-interval=1h");
    await putUnique(host, 10);
    await host.auth.must(putOf("last", "torn".repeat(1_000)));
    await etcd.kill();
    const wal = join(host.dataDirectory, "member/wal");
    const path = join(wal, readdirSync(wal).find((name) => name.endsWith(".wal")) ?? "");
    const bytes = readFileSync(path);
    writeFileSync(path, bytes.fill(0, Math.ceil(bytes.indexOf("torntorn") / 512) * 512));
    const report = await reportOn(host.dataDirectory, "ready");
    assert.match(report.notCompared.join(), /etcd has not stored it yet/);
    assert.ok(report.comparedEntries >= 10);
  });
}

test("rehearse: etcd 3.4 allowed a nested transaction that Holdfast denies → not compared, and said so", {
  skip: etcdBinaries("3.4").skip,
}, async (t) => {
  const host = await etcdHost(t, "3.4");
  const etcd = await host.launch();
  const root = await host.auth.enable();
  await host.auth.addUser("ann", root);
  const success = [{ txn: { success: [{ put: { key: Buffer.from("k") } }] } }];
  await host.auth.must(request(METHODS.txn, { success }), await host.auth.login("ann"));
  await putUnique(host, 10, root);
  await etcd.stop();
  const report = await reportOn(host.dataDirectory, "ready");
  assert.match(report.notCompared.join(), /releases apply in different ways/);
  assert.equal(report.comparedEntries, 9);
});

test("rehearse: after a restore, a program creates its defaults again in vain → ready, from its first updates", {
  skip: etcdBinaries(DEFAULT_SERIES).skip,
}, async (t) => {
  const putIf = ({ client }: EtcdHost, name: string, value: string, modRevision: bigint) => {
    const key = Buffer.from(name);
    return client.must(METHODS.txn, {
      compare: [{ key, target: 2, result: 0, modRevision }],
      success: [{ put: { key, value: Buffer.from(value) } }],
    });
  };
  const createDefaults = async (host: EtcdHost): Promise<void> => {
    for (const name of "abcd") await putIf(host, name, "default", 0n);
  };
  const source = await etcdHost(t, DEFAULT_SERIES);
  const etcd = await source.launch();
  await createDefaults(source);
  await putUnique(source, 3);
  const file = join(source.parent, "snapshot.db");
  const saved = await etcdctl(etcd, ["snapshot", "save", file], { series: DEFAULT_SERIES });
  assert.equal(saved.code, 0);
  await etcd.stop();

  const host = await etcdHost(t, DEFAULT_SERIES, 2);
  await restore(host, etcdBinaries(DEFAULT_SERIES).etcdutl, file);
  const restored = await host.launch();
  await createDefaults(host);
  // Entries without a revision make up for the revisions that the WAL lacks.
  for (const name of "wxyz")
    await host.client.must(METHODS.deleteRange, { key: Buffer.from(name) });
  for (const [at, name] of ["a", "b", "c", "d"].entries()) {
    assert.ok((await putIf(host, name, "changed", BigInt(at + 2))).succeeded);
  }
  await restored.stop();
  assert.equal((await reportOn(host.dataDirectory, "ready")).comparedEntries, 2);
});

const MUTANTS: readonly (Patch & { readonly found: RegExp; readonly isRebuilt?: true })[] = [
  {
    file: "src/state/apply/txn.ts",
    search: "if (put.ignoreLease) lease = keyValueLease(before);",
    replace: "",
    found: /^after a replay of the WAL, the keys differ from etcd's at revision \d+/,
    isRebuilt: true,
  },
  {
    file: "src/state/lease/lessor.ts",
    search: 'this.#backend.delete("lease", leaseRowKey(id));',
    replace: "",
    found: /^after a replay of the WAL, 1 of the leases differ/,
    isRebuilt: true,
  },
  {
    file: "src/state/auth/changes.ts",
    search: "type: perm.permType,",
    replace: "type: 0,",
    found: /^after a replay of the WAL, 1 of the roles differ/,
  },
  {
    file: "src/state/datadir/etcd/import.ts",
    search: "!isEmpty && !isRewritten(table, key)",
    replace: '!isEmpty && !isRewritten(table, key) && table !== "authUsers"',
    found: /^after the import, 1 of the users differ/,
  },
];

test("rehearse: mutants in apply and in the import → differs, also when the replay begins at a rebuilt state", {
  skip: etcdBinaries(DEFAULT_SERIES).skip,
}, async (t) => {
  const write = async (host: EtcdHost, id: bigint): Promise<void> => {
    await putUnique(host, 5);
    await host.client.must(METHODS.leaseGrant, { id, ttl: 600n });
    await host.auth.must(putOf("leased", "1", id));
    await host.client.must(METHODS.put, { key: Buffer.from("leased"), ignoreLease: true });
    await host.client.must(METHODS.leaseRevoke, { id });
  };
  const young = await etcdHost(t, DEFAULT_SERIES);
  const etcd = await young.launch();
  await young.auth.must(authRequest({ type: "userAdd", name: "ann", password: "ann-secret" }));
  await young.auth.must(authRequest({ type: "roleAdd", name: "ann" }));
  await young.auth.must(grant("ann", READWRITE, "a"));
  await write(young, 1n);
  const file = join(young.parent, "snapshot.db");
  assert.equal(
    (await etcdctl(etcd, ["snapshot", "save", file], { series: DEFAULT_SERIES })).code,
    0,
  );
  await etcd.stop();
  const old = await etcdHost(t, DEFAULT_SERIES, 2);
  await restore(old, etcdBinaries(DEFAULT_SERIES).etcdutl, file);
  const restored = await old.launch();
  await write(old, 2n);
  await restored.stop();

  const copy = new Copy();
  t.after(() => copy.dispose());
  for (const { dataDirectory } of [young, old]) await reportOn(dataDirectory, "ready", [], copy);
  for (const mutant of MUTANTS) {
    const patch = copy.apply([mutant]);
    for (const { dataDirectory } of mutant.isRebuilt ? [young, old] : [young]) {
      const { differences } = await reportOn(dataDirectory, "differs", [], copy);
      assert.match(differences.join("\n"), mutant.found);
    }
    patch.restore();
  }
});
