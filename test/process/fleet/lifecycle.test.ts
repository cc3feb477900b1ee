/** One fleet of real processes through growth, restarts, drains and failures, in that order. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import type { FleetStatus } from "#fleet";
import { ctl } from "../../support/harness/ctl.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { freePort } from "../../support/harness/ports.ts";
import { holdfastCommand, poll, run } from "../../support/harness/process.ts";
import { Fleet, Load, withRole } from "./harness.ts";

async function fleetCtl(fleet: Fleet, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await ctl([fleet.endpoints, "fleet", ...words]);
  assert.equal(code, 0, `${stdout}${stderr}`);
  return stdout;
}

function disaster(directory: string, ...flags: string[]) {
  const { program, args } = holdfastCommand();
  return run(program, [...args, "disaster", directory, ...flags]);
}

test("fleet: grows from 1 to 3 to 5 hosts, restarts, drains and shrinks under load", async (t) => {
  const fleet = await Fleet.create(t, 5, ["--size=5"]);
  const first = fleet.host(1).launch({ flags: ["--bootstrap-expect=1"] });
  await fleet.settled(1);
  const load = new Load(t, fleet, "load");
  assert.match(await fleetCtl(fleet, "plan"), /^Blocked \(no-standby\): 1 of 5 voters/);
  assert.equal((await first.page("/fleet/safe-to-stop")).status, 409);

  for (const number of [2, 3]) fleet.host(number).launch();
  assert.equal((await fleet.settled(3)).failureTolerance, 1);
  // Hosts 4 and 5 are removed first and rejoin later, with their old WAL still in --wal-dir.
  const late = [fleet.host(4), fleet.host(5)];
  const startLate = () =>
    late.map((host) => host.launch({ flags: [`--wal-dir=${host.directory}-wal`] }));
  startLate();
  assert.equal((await fleet.settled(5)).failureTolerance, 2);
  assert.equal((await first.page("/fleet/safe-to-stop")).status, 200);
  assert.match((await first.page("/metrics")).body, /^holdfast_fleet_size 5$/m);

  await Promise.all(late.map((host) => host.kill()));
  await fleet.until(
    "two voters are down",
    ({ healthyVoters, leader }) => healthyVoters === 3 && leader !== undefined,
  );
  using client = fleet.client();
  await client.kv.put("with two of five down", "1");
  startLate();
  await fleet.settled(5);

  assert.match(
    await fleetCtl(fleet, "resize", "3"),
    /^set the size to 3\n(remove h\d: the size is 3\n){2}Converged/,
  );
  const three = await fleet.settled(3, 2);
  const standby = fleet.host(withRole(three, "standby")[0]);
  await poll("the standby listens", async () => (await standby.page("/livez")).status === 200);
  const pages = await Promise.all(
    ["/livez", "/readyz", "/fleet/safe-to-stop"].map((path) => standby.page(path)),
  );
  assert.deepEqual(
    pages.map(({ status }) => status),
    [200, 503, 200],
  );
  const [kept = ""] = three.hosts.find(({ name }) => name === standby.name)?.setAside ?? [];
  assert.ok(existsSync(`${kept}/store`), kept);
  assert.match(
    await fleetCtl(fleet, "status"),
    /3 of 3 voters healthy, 2 standbys. The cluster can tolerate 1 failure\./,
  );

  const order = [...(await fleetCtl(fleet, "restart")).matchAll(/^restart (h\d)$/gm)].map(
    ([, name = ""]) => name,
  );
  assert.deepEqual(order.slice(0, 2).sort(), withRole(three, "standby"));
  assert.deepEqual(order.toSorted(), ["h1", "h2", "h3", "h4", "h5"]);
  for (const { server } of fleet.members) {
    await server?.says("starting Holdfast", { times: 2 });
    assert.equal(server?.log.match(/starting Holdfast/g)?.length, 2);
  }

  const { leader = "" } = await fleet.settled(3, 2);
  assert.match(
    await fleetCtl(fleet, "drain", leader),
    /promote h\d to a voter\n(.*\n)*remove h\d: it is drained/,
  );
  assert.ok(!withRole(await fleet.settled(3, 1), "leader", "voter").includes(leader));
  await fleetCtl(fleet, "drain", leader, "--undo");
  await fleetCtl(fleet, "resize", "1");
  await fleet.settled(1, 4);
  t.diagnostic(await load.verify());

  for (const [words, message] of [
    [["resize", "0"], /the size must be 1 to 9/],
    [["drain", "nobody"], /no host is named "nobody"/],
  ] as const) {
    const { code, stderr } = await ctl([fleet.endpoints, "fleet", ...words]);
    assert.equal(code, 1);
    assert.match(stderr, message);
  }
});

test("fleet: three members on four hosts heal after every kind of failure", async (t) => {
  const fleet = await Fleet.create(t, 4, ["--size=3", "--bootstrap-expect=3", "--dead-after=3s"]);
  for (const number of [1, 2]) fleet.host(number).launch();
  await fleet.until("two hosts wait", ({ plan }) => /waiting for 3 hosts.*h1, h2/.test(plan.text));
  for (const number of [3, 4]) fleet.host(number).launch();
  let status: FleetStatus = await fleet.settled(3, 1);
  const { cluster } = status;
  using client = fleet.client();
  await client.kv.put("kept", "1");
  const assertKept = async (): Promise<void> => {
    using reader = fleet.client();
    assert.equal((await reader.kv.get("kept")).kvs[0]?.value.toString(), "1");
  };

  await t.test(
    "fleet: recovers when all hosts are power-cycled and one returns with another address",
    async () => {
      await Promise.all(fleet.members.map((host) => host.kill()));
      const moved = fleet.host(withRole(status, "voter")[0]);
      moved.ports = { ...moved.ports, peer: await freePort() };
      for (const host of fleet.members) host.launch();
      status = await fleet.settled(3, 1);
      assert.deepEqual(status.cluster, cluster);
      assert.deepEqual(status.hosts.find(({ name }) => name === moved.name)?.peerUrls, [
        moved.peerUrl,
      ]);
      await assertKept();
    },
  );

  await t.test(
    "fleet: recovers when two hosts are lost in turn and return, one with its disk and one wiped",
    async (t) => {
      const load = new Load(t, fleet, "load");
      const first = fleet.host(status.leader);
      await first.kill();
      status = await fleet.settled(3);
      const second = fleet.host(withRole(status, "voter")[0]);
      await second.destroy();
      status = await fleet.until("no standby is left", ({ plan }) => plan.rule === "no-standby");
      assert.deepEqual([status.voters, status.healthyVoters, status.failureTolerance], [3, 2, 0]);
      assert.equal((await fleet.host(status.leader).page("/fleet/safe-to-stop")).status, 409);
      await load.verify();
      first.launch();
      second.launch();
      status = await fleet.settled(3, 1);
      assert.deepEqual(status.cluster, cluster);
      assert.match(
        status.hosts.find(({ name }) => name === first.name)?.setAside.at(-1) ?? "",
        /-removed$/,
      );
    },
  );

  await t.test(
    "fleet: one command restores service after all members but one are lost",
    { skip: SKIP_UNLESS_LONG },
    async () => {
      const [survivor, returning, replaced] = withRole(status, "leader", "voter").map((name) =>
        fleet.host(name),
      );
      assert.ok(survivor !== undefined && returning !== undefined && replaced !== undefined);
      assert.match(
        (await disaster(survivor.directory, "--yes")).stderr,
        /the cluster has a leader/,
      );
      await Promise.all([returning.kill(), replaced.destroy()]);
      await poll("the quorum is lost", async () => {
        const now = await survivor.status();
        return (
          now?.leader === undefined &&
          now?.hosts.filter(({ version }) => version !== "").length === 2
        );
      });
      // A wiped host must not bootstrap beside the survivor, although its flags would allow it.
      replaced.launch();
      await replaced.server?.says(/waiting for the cluster of/);

      const declined = await disaster(survivor.directory);
      assert.equal(declined.code, 1);
      assert.match(
        declined.stdout,
        /2 of 3 voters are lost[^]*may be missing[^]*Nothing was changed/,
      );
      const recovered = await disaster(survivor.directory, "--yes");
      assert.equal(recovered.code, 0, recovered.stderr);
      await assertKept();

      await fleet.settled(3);
      returning.launch();
      status = await fleet.settled(3, 1);
      assert.notEqual(status.cluster?.incarnation, cluster?.incarnation);
      const aside = status.hosts.find(({ name }) => name === returning.name)?.setAside.at(-1) ?? "";
      assert.ok(
        aside.endsWith(`-${cluster?.incarnation}-disaster`) && existsSync(`${aside}/store`),
        aside,
      );
      assert.ok(
        (await fleetCtl(fleet, "status")).includes(`${returning.name} keeps old data in ${aside}`),
      );
    },
  );
});
