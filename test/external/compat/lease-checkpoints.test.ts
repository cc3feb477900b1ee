/** etcd never clears a lease's checkpoint by default, and then renews the lease only up to it. */
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { BUILT_SERIES, etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { etcdctl, poll, run, start, temporaryDirectory } from "../../support/harness/process.ts";
import { exportToEtcd, skipSwapWith, swapTo } from "../../support/harness/swap.ts";

const WAIT_TIMEOUT_MS = 120_000;
const LEASE = { id: 7n, ttl: 60n };

async function remaining(client: TestClient): Promise<bigint> {
  return (await client.must(METHODS.leaseTimeToLive, { id: LEASE.id })).ttl;
}

/** The first checkpoint is due after a tenth of the TTL. */
function age(client: TestClient): Promise<unknown> {
  return poll("the lease has aged", async () => (await remaining(client)) < 52n, WAIT_TIMEOUT_MS);
}

/** Returns a check that the lease lasts as long as this renewal promised. */
async function renew(client: TestClient): Promise<(now: TestClient) => Promise<void>> {
  const sinceMs = performance.now();
  const renewal = client.keepAlive();
  renewal.send({ id: LEASE.id });
  await renewal.until((responses) => responses.length > 0, WAIT_TIMEOUT_MS);
  renewal.cancel();
  return async (now) => {
    const seconds = Number(await remaining(now)) + (performance.now() - sinceMs) / 1_000;
    assert.ok(seconds >= Number(LEASE.ttl) - 1, `it lasts only ${seconds} s from the renewal`);
  };
}

for (const series of BUILT_SERIES) {
  const { etcdutl } = etcdBinaries(series);
  const skip = skipSwapWith(series);

  describe(`lease checkpoints beside etcd ${series}`, { skip, concurrency: true }, () => {
    const env = { ETCD_COMPAT: series };

    test(`an old lease goes to etcd ${series} by a snapshot, a backup, or by an export after a kill → renewed to its full TTL`, async (t) => {
      const dataDirectory = join(temporaryDirectory("checkpoints"), "data");
      const location = temporaryDirectory("backups");
      const flags = [
        `--backup-location=${location}`,
        "--backup-period=2s",
        "--backup-log-period=1s",
      ];
      const ours = await start("holdfast", { dataDirectory, env, flags });
      const client = new TestClient(ours.address);
      t.after(() => client.close());
      t.after(() => ours.dispose());
      await client.must(METHODS.leaseGrant, LEASE);
      await age(client);
      const { header } = await client.must(METHODS.put, { key: Buffer.from("aged") });
      const backups = () => globSync(`${location}/*/*_etcd_r${header?.revision}_*.db`);
      await poll("a backup of the aged lease", () => backups().length > 0, WAIT_TIMEOUT_MS);
      const backedUp = `${dataDirectory}.backed-up`;
      assert.equal(
        (await run(etcdutl, ["snapshot", "restore", backups()[0]!, "--data-dir", backedUp])).code,
        0,
      );
      const [file, restored] = [`${dataDirectory}.db`, `${dataDirectory}.restored`];
      assert.equal((await etcdctl(ours, ["snapshot", "save", file], { series })).code, 0);
      assert.equal(
        (await run(etcdutl, ["snapshot", "restore", file, "--data-dir", restored])).code,
        0,
      );
      // The second checkpoint may be only in the WAL.
      await poll("it has aged", async () => (await remaining(client)) < 47n, WAIT_TIMEOUT_MS);
      await ours.kill();
      assert.equal((await exportToEtcd(dataDirectory)).code, 0);
      for (const directory of [restored, backedUp, dataDirectory]) {
        const theirs = await start("etcd", { series, dataDirectory: directory });
        const etcd = new TestClient(theirs.address);
        t.after(() => etcd.close());
        t.after(() => theirs.dispose());
        await (await renew(etcd))(etcd);
      }
    });

    test(`an old lease is renewed by a leader of etcd ${series} → it has its full TTL there, and under the next Holdfast leader`, async (t) => {
      const cluster = await ProcessCluster.start("holdfast", { members: 3, series, env });
      t.after(() => cluster.dispose());
      const ours = await cluster.leader();
      const theirs = cluster.members.find((member) => member !== ours)!;
      await ours.client.must(METHODS.leaseGrant, LEASE);
      await age(ours.client);
      await theirs.stop();
      await swapTo(theirs, "etcd");
      await theirs.start(WAIT_TIMEOUT_MS);
      await poll("it has aged", async () => (await remaining(ours.client)) < 44n, WAIT_TIMEOUT_MS);
      await cluster.moveLeader(theirs);
      const assertLasts = await renew(theirs.client);
      await assertLasts(theirs.client);
      await cluster.moveLeader(ours);
      await assertLasts(ours.client);
    });

    test(`a member with an old lease is exported for etcd ${series}, and starts as Holdfast again → it does not diverge`, {
      skip: SKIP_UNLESS_LONG,
    }, async (t) => {
      const cluster = await ProcessCluster.start("holdfast", { members: 3, series, env });
      t.after(() => cluster.dispose());
      const { client } = await cluster.leader();
      const member = (await cluster.followers())[0]!;
      await client.must(METHODS.leaseGrant, LEASE);
      await age(client);
      await member.stop();
      // The member will adopt the leader's digest from this entry, and then clear the checkpoint.
      await client.must(METHODS.put, { key: Buffer.from("before") });
      await renew(client);
      await client.must(METHODS.put, { key: Buffer.from("after") });
      assert.equal((await exportToEtcd(member.dataDirectory)).code, 0);
      await member.start(WAIT_TIMEOUT_MS);
      await cluster.caughtUp();
      await member.stop();
      assert.doesNotMatch(member.server.log, /digest mismatch|quarantin/);
    });

    test(`etcd ${series} leads and renews before Holdfast could clear a checkpoint → the next leader ignores that`, async (t) => {
      const cluster = await ProcessCluster.start("holdfast", { members: 3, series, env });
      t.after(() => cluster.dispose());
      const [ours, ...theirs] = cluster.members;
      await ours!.client.must(METHODS.leaseGrant, LEASE);
      await age(ours!.client);
      for (const member of cluster.members) await member.stop();
      for (const member of theirs) await swapTo(member, "etcd");
      await Promise.all(theirs.map((member) => member.start(WAIT_TIMEOUT_MS)));
      await ours!.start(WAIT_TIMEOUT_MS);
      const assertLasts = await renew(theirs[0]!.client);
      await cluster.moveLeader(ours!);
      await assertLasts(ours!.client);
    });
  });
}
