/**
 * Debian's Patroni with real PostgreSQL, over the JSON gateway and over the v2 API: Holdfast's
 * leader is killed, then the primary. Long suite only.
 */
import assert from "node:assert/strict";
import { chmodSync } from "node:fs";
import { test } from "node:test";
import { startTwoSites } from "../../process/fleet/two-sites.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { startPatroni, whyNoPatroni } from "../../support/harness/patroni.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";

const WAIT_TIMEOUT_MS = 180_000;

for (const section of ["etcd3", "etcd"]) {
  test(`Patroni (${section}): keeps its primary when a member dies, and fails over when the primary dies`, {
    skip: whyNoPatroni(),
  }, async (t) => {
    const cluster = await ProcessCluster.start("holdfast", { members: 3, flags: ["--enable-v2"] });
    t.after(() => cluster.dispose());
    const directory = temporaryDirectory("patroni");
    chmodSync(directory, 0o777);
    const store = { [section]: { hosts: cluster.addresses } };
    const first = await startPatroni("first", directory, store);
    t.after(first.crash);
    await first.becomes("leader");
    const second = await startPatroni("second", directory, store);
    t.after(second.crash);
    await second.becomes("replica");

    await (await cluster.leader()).kill();
    await cluster.leader();
    await first.becomes("leader");
    await first.sql("create table t as select 42 as answer");
    await poll(
      "replication",
      async () => (await second.sql("select answer from t")) === "42",
      WAIT_TIMEOUT_MS,
    );

    await first.crash();
    await second.becomes("leader");
    await poll(
      "promotion",
      async () => (await second.sql("select pg_is_in_recovery()")) === "f",
      WAIT_TIMEOUT_MS,
    );
    await second.sql("insert into t values (43)");
    assert.equal(await second.sql("select sum(answer) from t"), "85");
  });
}

test("Patroni: keeps its leader through a switchover of the store", {
  skip: whyNoPatroni(),
}, async (t) => {
  const sites = await startTwoSites(t, 3);
  const directory = temporaryDirectory("patroni");
  chmodSync(directory, 0o777);
  const storeAt = (hosts: typeof sites.east) => ({
    etcd3: { hosts: hosts.map(({ ports }) => `127.0.0.1:${ports.client}`), use_proxies: true },
  });
  const first = await startPatroni("first", directory, storeAt(sites.east));
  t.after(first.crash);
  await first.becomes("leader");
  const second = await startPatroni("second", directory, storeAt(sites.west));
  t.after(second.crash);
  await second.becomes("replica");
  const client = sites.fleet.client();
  t.after(() => client.close());
  const leaderKey = async () => (await client.kv.get("/service/pg/leader")).kvs[0];
  const before = await leaderKey();

  await sites.switchOver();
  // More than the 20 s after which the key would expire.
  const cycles = () => first.log().split("the leader with the lock").length;
  const wanted = cycles() + 12;
  await poll("further renewals", () => cycles() >= wanted, WAIT_TIMEOUT_MS);
  const after = await leaderKey();
  assert.deepEqual(
    [String(after?.value), after?.createRevision],
    ["first", before?.createRevision],
  );
  assert.doesNotMatch(first.log(), /demot/i);
  await second.becomes("replica");
});
