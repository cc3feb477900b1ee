/**
 * Eight ways to lose the store, one after the other on one VXLAN network, with real packets flowing
 * between the containers throughout. The long suite repeats them against Debian's etcd.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import type { Kind } from "../../support/harness/process.ts";
import { Lab, type LabHost, labMissing } from "./lab.ts";

// Only as many subnets as hosts, so that after a data loss a new host easily picks one in use.
const CONFIG = {
  Network: "10.255.0.0/16",
  SubnetMax: "10.255.5.0",
  Backend: { Type: "vxlan", Port: 8472, VNI: 1, GBP: true },
};

async function runScenarios(t: TestContext, kind: Kind): Promise<void> {
  const lab = new Lab(kind, ["--grace-period", "2s"]);
  t.after(() => lab.close());
  const subnets = new Map<LabHost, string | undefined>();
  const delaysMs = { publish: [] as number[], reach: [] as number[] };
  await lab.startStore();
  await lab.configure(CONFIG);
  const [first, second] = [lab.addHost().start(), lab.addHost().start()];
  await Promise.all([first.ready(), second.ready()]);
  await lab.connect(first, second);
  for (const host of [first, second]) subnets.set(host, host.subnet);

  /** `running` are the agents that have been up since before the store started. */
  const startStore = async (running = [...subnets.keys()]): Promise<void> => {
    await lab.startStore();
    const startMs = performance.now();
    await published(running);
    delaysMs.publish.push(performance.now() - startMs);
  };
  const published = (hosts: readonly LabHost[]): Promise<void> =>
    lab.until("the agents have published their leases", async () => {
      const { leases, config } = await lab.network();
      const owners = leases.filter(({ restored }) => !restored).map(({ publicIP }) => publicIP);
      return config !== null && hosts.every(({ address }) => owners.includes(address));
    });
  const join = async (host: LabHost): Promise<void> => {
    await lab.until("the new host has a lease", () => lab.leaseOf(host));
    const startMs = performance.now();
    await host.ready();
    await lab.connect(first, host);
    delaysMs.reach.push(performance.now() - startMs);
    subnets.set(host, host.subnet);
  };
  const restart = async (host: LabHost, signal: NodeJS.Signals): Promise<void> => {
    await host.agent?.end(signal);
    await host.start().ready();
  };
  const scenario = (name: string, steps: () => Promise<void>): Promise<void> =>
    t.test(`${name} → same subnets, no lost packet`, async () => {
      await steps();
      await published([...subnets.keys()]);
      const { leases } = await lab.network();
      const expected = [...subnets].map(([host, subnet]) => `${subnet} ${host.address}`).sort();
      assert.deepEqual(
        leases.map(({ subnet, publicIP }) => `${subnet} ${publicIP}`),
        expected,
      );
      for (const [host, subnet] of subnets) assert.equal(host.subnet, subnet);
      await lab.assertLossless();
    });

  await scenario("the store is wiped while the agents run", async () => {
    await lab.wipeStore();
    await startStore();
  });

  await scenario("an agent restarts after the wipe, before it has published", async () => {
    await lab.wipeStore();
    await second.agent?.end("SIGKILL");
    await startStore([first]);
    await second.start().ready();
  });

  await scenario("an agent restarts while the store is down, and again afterwards", async () => {
    await lab.wipeStore();
    await restart(second, "SIGTERM");
    await startStore();
    await restart(second, "SIGKILL");
  });

  await scenario("the leases expire while the store is down", async () => {
    await lab.wipeStore();
    await startStore();
    // A day cannot be waited for here, so the leases are revoked, which is what expiry does.
    const { kvs } = await lab.client.kv.get("/coreos.com/network/subnets/", { prefix: true });
    for (const { lease } of kvs) await lab.client.lease.revoke(lease);
  });

  await lab.until("the grace period ends", async () => (await lab.network()).graceSeconds === null);
  await lab.saveSnapshot();

  await scenario("a new host arrives right after the wipe", async () => {
    await lab.wipeStore();
    const started = startStore();
    const newcomer = lab.addHost().start();
    await started;
    await join(newcomer);
  });

  await scenario("a new host arrives while the store is down", async () => {
    await lab.wipeStore();
    const newcomer = lab.addHost().start();
    await newcomer.logged("store-unavailable");
    await startStore();
    await join(newcomer);
  });

  await scenario("the store is restored from an old snapshot", async () => {
    await lab.wipeStore();
    await lab.restoreSnapshot();
    await startStore();
  });

  await scenario("a host is down during the wipe and returns after a new one joined", async () => {
    await second.agent?.end("SIGKILL");
    await lab.wipeStore();
    const newcomer = lab.addHost().start();
    await startStore([...subnets.keys()].filter((host) => host !== second));
    await join(newcomer);
    assert.equal((await lab.leaseOf(second))?.restored, true);
    await second.start().ready();
    await lab.connect(second, newcomer);
  });

  t.diagnostic(`${await lab.assertLossless()} packets, none lost`);
  t.diagnostic(`ms until all had published: ${delaysMs.publish.map(Math.round).join(" ")}`);
  t.diagnostic(`ms from a new lease to its container: ${delaysMs.reach.map(Math.round).join(" ")}`);
}

const missing = labMissing();
const notLong = SKIP_UNLESS_LONG;

test("subnet on Holdfast", { skip: missing }, (t) => runScenarios(t, "holdfast"));
test("subnet on etcd", { skip: missing || notLong || etcdBinaries("3.4").skip }, (t) =>
  runScenarios(t, "etcd"),
);
