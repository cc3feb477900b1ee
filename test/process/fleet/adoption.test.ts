/** A cluster started with etcd's flags becomes a fleet, member by member and under load. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { ctl } from "../../support/harness/ctl.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { holdfastCommand, poll } from "../../support/harness/process.ts";
import { checkOutRelease, PREVIOUS, skipWithoutRelease } from "../../support/harness/release.ts";
import { Fleet, type Host, Load, withRole } from "./harness.ts";

function skipRelease(): string | false {
  return SKIP_UNLESS_LONG || skipWithoutRelease(PREVIOUS);
}

function ready(host: Host): Promise<void> {
  return poll(
    `${host.name} is ready`,
    async () => (await host.page("/readyz")).status === 200,
    120_000,
  );
}

async function adopt(t: TestContext, checkout: string | undefined): Promise<void> {
  const fleet = await Fleet.create(t, 4, []);
  const members = fleet.members.slice(0, 3);
  const flags = [`--initial-cluster=${members.map(({ name, peerUrl }) => `${name}=${peerUrl}`)}`];
  const { program, args } = holdfastCommand(checkout);
  const asServer = { command: [program, ...args, ...fleet.flags], flags };
  for (const host of members) host.launch(asServer);
  await Promise.all(members.map(ready));
  const load = new Load(t, fleet, "load");
  using client = fleet.client();
  const ids = async () => (await client.cluster.memberList()).members.map(({ id }) => id);
  const before = await ids();

  // The new host's flags would let it bootstrap alone.
  await fleet
    .host(4)
    .launch({ flags: ["--bootstrap-expect=1"] })
    .server?.says(/a cluster runs without agents/);
  for (const host of members) {
    await host.server?.stop();
    await ready(host.launch({ flags }));
    if (host !== members[0]) continue;
    await fleet.until("it waits for the other agents", ({ plan }) => plan.rule === "no-agent");
  }
  const status = await fleet.settled(3, 1);
  assert.deepEqual(await ids(), before);
  assert.deepEqual(withRole(status, "standby"), ["h4"]);

  // Run one member as a plain server again: it must still apply entries that hold fleet settings.
  const follower = fleet.host(withRole(status, "voter")[0]);
  await follower.server?.stop();
  await ready(follower.launch(asServer));
  const leader = `--endpoints=${fleet.host(status.leader).clientUrl}`;
  assert.equal((await ctl([leader, "fleet", "drain", "h4"])).code, 0);
  t.diagnostic(await load.verify());
  await poll("all members have the same digest", async () => {
    const pages = await Promise.all(
      members.map(({ clientUrl: url }) =>
        fetch(`${url}/health/details`).then((page) => page.json()),
      ),
    );
    const details = pages as { digest: { value: string }; log: unknown[] }[];
    assert.deepEqual(
      details.flatMap(({ log }) => log),
      [],
    );
    return new Set(details.map(({ digest }) => digest.value)).size === 1;
  });
}

test("fleet: adopts a cluster that was started with etcd's flags", (t) => adopt(t, undefined));

test(
  "fleet: upgrades and adopts a cluster running the previous release",
  { skip: skipRelease() },
  (t) => adopt(t, checkOutRelease(PREVIOUS)),
);

test("fleet: agents start on the data of separate clusters → each warns, and health fails", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const fleet = await Fleet.create(t, 2, []);
  const { program, args } = holdfastCommand();
  await Promise.all(
    fleet.members.map(async (host) => {
      await ready(host.launch({ command: [program, ...args, ...fleet.flags] }));
      await host.server?.stop();
      await ready(host.launch());
      await host.server?.says(
        /h\d \(\S+\) belongs to another cluster.*move its data directory aside/,
      );
    }),
  );
  const { code, stdout } = await ctl([fleet.endpoints, "health"]);
  assert.match(stdout, /the endpoints belong to 2 different clusters/);
  assert.equal(code, 5);
});
