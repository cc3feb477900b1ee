/** The lifecycle test's `Site` needs namespaces of its own, and is run by lifecycle.test.ts. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { ClusterHome } from "../../../bench/cluster-home.ts";
import { Lab } from "../../../bench/one-failure/lab.ts";
import { startAll, type TestCluster } from "../../support/harness/cluster-interface.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { FrozenDisk } from "../../support/harness/frozen-disk.ts";
import { namespacesMissing } from "../../support/harness/network.ts";
import { cleanEnv, holdfastCommand, http } from "../../support/harness/process.ts";
import { Fleet } from "../fleet/harness.ts";

const HARNESSES: Record<string, (t: TestContext) => Promise<TestCluster>> = {
  async ProcessCluster(t) {
    const cluster = await ProcessCluster.start("holdfast", { members: 3 });
    t.after(() => cluster.dispose());
    return cluster;
  },
  async Fleet(t) {
    const fleet = await Fleet.create(t, 3, ["--size=3", "--bootstrap-expect=3"]);
    await startAll(fleet.members);
    await fleet.settled(3);
    return fleet;
  },
  async ClusterHome(t) {
    const { program: command, args } = holdfastCommand();
    const program = { title: "Holdfast", command, args, environment: cleanEnv() };
    const home = await ClusterHome.make(program, 3, undefined);
    t.after(() => home.remove());
    await home.start();
    return home;
  },
  async Lab(t) {
    const lab = new Lab("holdfast");
    t.after(() => lab[Symbol.asyncDispose]());
    await lab.start(3, false);
    return lab;
  },
};

for (const [name, start] of Object.entries(HARNESSES)) {
  const skip = name === "Lab" && (namespacesMissing() || FrozenDisk.missing());
  test(`${name}: the leader is killed → another leads, and the first can return`, {
    skip,
  }, async (t) => {
    const cluster = await start(t);
    const first = await cluster.leader();
    await first.kill();
    assert.equal(first.isRunning, false);
    assert.notEqual(await cluster.leader(), first);
    await startAll([first]);
    assert.equal((await http(`${first.clientUrl}/version`)).status, 200);
    await first.stop();
    assert.deepEqual(
      cluster.members.filter(({ isRunning }) => !isRunning),
      [first],
    );
  });
}
