/** The page on two sites, on real agents. The long suite has three hosts at each site. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { IS_LONG } from "../../support/harness/long-suite.ts";
import { poll } from "../../support/harness/process.ts";
import { Load } from "./harness.ts";
import { startTwoSites } from "./two-sites.ts";

test("two sites: a switchover, then the loss of the voters' site and its return", async (t) => {
  const sites = await startTwoSites(t, IS_LONG ? 3 : 1);
  const { fleet, east, west, run } = sites;
  const client = fleet.client();
  t.after(() => client.close());
  const { id: lease } = await client.lease.grant(600);
  await client.kv.put("leased", "kept", { lease });

  await t.test(
    "a switchover keeps the cluster's identity, writes, locks and watches",
    async (t) => {
      const session = await client.session({ ttlSeconds: 30 });
      const lock = await client.lock("mutex", session);
      const before = (await client.kv.put("before", "")).header;
      const watch = client.watch("load/", { prefix: true });
      await watch.created;
      const revisions: number[] = [];
      const watching = (async () => {
        for await (const { events } of watch)
          revisions.push(...events.map(({ kv }) => kv.modRevision));
      })();
      const load = new Load(t, fleet, "load");
      assert.match(
        await sites.switchOver(),
        /promote h\d to a voter[^]*add h\d as a replica[^]*Converged/,
      );
      await sites.settledAt(west);
      t.diagnostic(await load.verify());
      const { header, kvs } = await client.kv.get(lock.key);
      assert.deepEqual(
        [header.clusterId, kvs[0]?.createRevision],
        [before.clusterId, lock.revision],
      );
      await poll("the last event", () => revisions.at(-1) === header.revision);
      watch.cancel();
      await watching;
      const all = Array.from(
        { length: header.revision - before.revision },
        (_, at) => before.revision + at + 1,
      );
      assert.deepEqual(revisions, all);
      await session.close();
      assert.match(
        (await run("holdfast ctl fleet status")).stdout,
        /h1 +east +replica +healthy +\S+ +\d+s /,
      );
      for (const host of east) assert.equal((await host.page("/health")).status, 200);
    },
  );

  await t.test("a switchover to a site that is down is refused", async () => {
    await east[0].kill();
    await fleet.until("h1 is down", ({ hosts }) => hosts[0]?.health === "down");
    const { code, stderr } = await run("holdfast ctl fleet voter-zones east");
    assert.match(stderr, /h1 is down, cut off or catching up/);
    assert.notEqual(code, 0);
    sites.start(east[0]);
    await sites.settledAt(west);
  });

  await t.test(
    "the replicas recover the cluster, and the old voters return as replicas",
    async () => {
      await Promise.all(west.map((host) => host.kill()));
      const shown = await sites.recover(east);
      assert.match(
        shown,
        /h1 last heard the leader at [^]*Stop the lost[^]*voter zones will be: east\.[^]*Rebuild/,
      );
      // A recovery that has only just started, and has no write, would give way to the original.
      await poll(
        "a write",
        () => client.kv.put("recovered", "").then(Boolean, () => false),
        60_000,
      );
      west.forEach(sites.start);
      await sites.settledAt(east);
      const { kvs } = await client.kv.get("leased", { endpoint: west[0].clientUrl });
      assert.equal(kvs[0]?.lease, lease);
    },
  );
});
