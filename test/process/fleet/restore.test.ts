/** A fleet whose hosts each back up to a directory of their own loses all its data. */
import assert from "node:assert/strict";
import { cpSync, existsSync, globSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { poll } from "../../support/harness/process.ts";
import { Fleet, type Host } from "./harness.ts";

test("fleet: one host's backups are stale, and a standby keeps running → the newest state is restored", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const fleet = await Fleet.create(t, 4, ["--size=3", "--bootstrap-expect=3"]);
  const locationOf = ({ directory }: Host): string => `${directory}-backups`;
  const start = (host: Host): Host => {
    const own = ["backup-location", "initial-restore-from"].map(
      (f) => `--${f}=${locationOf(host)}`,
    );
    return host.launch({ flags: [...own, "--backup-log-period=100ms"] });
  };
  const backedUp = (host: Host, revision: number): Promise<void> =>
    poll(`${host.name} backs up revision ${revision}`, () => {
      const path = locationOf(host);
      const names = existsSync(path) ? readdirSync(path, { recursive: true }).join() : "";
      return names.includes("_etcd_") && names.includes(`_r${revision}_`);
    });
  fleet.firstHosts = 3;
  const [stale, second, third] = [1, 2, 3].map((number) => start(fleet.host(number)));
  assert.ok(stale !== undefined && second !== undefined && third !== undefined);
  await fleet.settled(3);
  start(fleet.host(4));
  await fleet.settled(3, 1);
  using client = fleet.client();
  await client.kv.put("k", "old");
  await backedUp(stale, 2);
  await stale.server?.stop();
  await client.kv.put("k", "new");
  await backedUp(third, 3);
  await Promise.all([stale, second, third].map((host) => host.destroy()));

  for (const host of [stale, second, third]) start(host);
  // The stale host joins as a learner, which refuses reads, so it is not healthy until it votes.
  await poll("h1 is healthy", async () => (await stale.page("/health")).status === 200, 120_000);
  assert.equal((await stale.page("/readyz/non_learner")).status, 200);
  await fleet.settled(3, 1);
  using reader = fleet.client();
  assert.equal((await reader.kv.get("k")).kvs[0]?.value.toString(), "new");
});

test("fleet: the chosen host's snapshot is corrupt → another host with that state restores", async (t) => {
  const fleet = await Fleet.create(t, 2, ["--size=1", "--bootstrap-expect=2"]);
  const locationOf = ({ directory }: Host): string => `${directory}-backups`;
  const start = (host: Host): Host =>
    host.launch({
      flags: ["backup-location", "initial-restore-from"].map((f) => `--${f}=${locationOf(host)}`),
    });
  const snapshotsOf = (host: Host): string[] =>
    globSync("*/*_etcd_*.db", { cwd: locationOf(host) }).map((name) =>
      join(locationOf(host), name),
    );
  const [first, second] = fleet.members.map(start) as [Host, Host];
  await fleet.settled(1, 1);
  await poll("a snapshot", () => snapshotsOf(first).length > 0);
  await Promise.all([first.destroy(), second.destroy()]);
  cpSync(locationOf(first), locationOf(second), { recursive: true });
  for (const path of snapshotsOf(first))
    writeFileSync(path, readFileSync(path).fill(7, 9000, 9200));

  for (const host of fleet.members) start(host);
  await fleet.settled(1, 1);
  assert.match(first.server?.log ?? "", /cannot restore this host's backups.*move that file/);
  assert.match(second.server?.log ?? "", /restored from backups/);
});
