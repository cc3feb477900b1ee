/**
 * Ways to lose the store and to change hosts, with random timing on a simulated kernel. Odd seeds
 * simulate etcd, even seeds Holdfast. `SEED=n SUBNET_RUNS=1` repeats one run.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Problem } from "../../../src/programs/subnet/agent/problems.ts";
import { parseLease } from "#subnet-store";
import { randomRuns } from "../../support/harness/long-suite.ts";
import { numberFromEnv } from "../../support/harness/process.ts";
import type { Data } from "./sim/store.ts";
import { HOUR_MS, type SimulatedHost, STATE_FILE, SUBNET_FILE, World } from "./sim/world.ts";

const RUNS = numberFromEnv("SUBNET_RUNS", randomRuns(5, 500));
const FIRST_SEED = numberFromEnv("SEED", 1);

class Run {
  readonly world: World;
  readonly #config: object;
  /** Hosts whose address changed. They may report an outage until their lease is updated. */
  readonly #renumbered: SimulatedHost[] = [];
  /** The subnet that each host got first. */
  readonly #subnets = new Map<SimulatedHost, string | undefined>();

  constructor(seed: number) {
    // Only five subnets for up to five hosts, so that a new host easily picks one that is in use.
    const Type = seed % 5 === 0 ? "host-gw" : "vxlan";
    this.#config = { Network: "10.255.0.0/16", SubnetMax: "10.255.5.0", Backend: { Type } };
    this.world = new World(seed, this.#config);
    this.world.graceSeconds = this.world.random.pick([5, 5, 5, 10, 25]);
    this.world.store.onPut = (before, after) => {
      if (before === undefined || !after.key.startsWith("subnets/")) return;
      const [from, to] = [parseLease(before).publicIp, parseLease(after).publicIp];
      const isLive = this.world.hosts.some((host) => host.address === from && host.inUse);
      if (from !== to && isLive) this.world.violations.push(`${to} overwrote ${from}`);
    };
  }

  get anyHost(): SimulatedHost {
    return this.world.random.pick([...this.#subnets.keys()]);
  }

  async found(count: number): Promise<SimulatedHost[]> {
    const hosts = await this.world.found(count);
    for (const host of hosts) this.#subnets.set(host, host.subnet?.text);
    await this.world.run(1_600);
    return hosts;
  }

  /** Stops the store and wipes it, or puts a snapshot in its place. */
  async loseData(snapshot?: Data): Promise<void> {
    const { world } = this;
    await world.pause(1_000);
    world.note("the store stops and loses its data");
    world.store.isUp = false;
    world.store.replaceData(snapshot);
    await world.pause(3_000);
  }

  startStore(): void {
    const { world } = this;
    const { store, random } = world;
    world.note("the store starts");
    store.start();
    // Other users of the store may push the revision past the one that the agents remember.
    if (random.chance(0.5)) store.data.revision += 1_000;
    // Deployment scripts often write the configuration again.
    if (random.chance(0.5)) store.put("config", JSON.stringify(this.#config));
  }

  async expectPublished(): Promise<void> {
    const live = [...this.#subnets.keys()].filter((host) => host.process);
    await this.world.until("every live agent has published again", 2_000, () =>
      live.every(({ lease }) => lease?.isRestored === false),
    );
  }

  async expectJoined(host: SimulatedHost): Promise<void> {
    const { world } = this;
    await world.until("the new host has a lease", 30_000, () => host.lease);
    await world.join([host], 5_000);
    this.#subnets.set(host, host.subnet?.text);
  }

  /** Kills the host's agent, sometimes deletes its files, and starts it again. */
  async restart(host: SimulatedHost): Promise<void> {
    host.kill();
    if (this.world.random.chance(0.25))
      for (const path of [STATE_FILE, SUBNET_FILE]) host.files.delete(path);
    await this.world.pause(1_000);
    host.start();
  }

  /** Half of the time, stops the store and makes it lose data. It is down until `startStore`. */
  async maybeLoseData(): Promise<boolean> {
    const isLost = this.world.random.chance(0.5);
    if (isLost) await this.loseData();
    return isLost;
  }

  /** Starts the agent as a boot does: often before DNS works. */
  boot(host: SimulatedHost): SimulatedHost {
    const { time, random } = this.world;
    if (random.chance(0.5)) host.dnsReadyMs = time.monotonicMs() + random.below(4_000);
    return host.start();
  }

  renumber(host: SimulatedHost): void {
    this.world.excuse(host);
    this.#renumbered.push(host);
    this.world.note(`${host.address} gets another address`);
    host.address = `192.168.100.${this.#renumbered.length}`;
  }

  forget(host: SimulatedHost): void {
    this.#subnets.delete(host);
  }

  async finish(): Promise<void> {
    const { world } = this;
    const hosts = [...this.#subnets.keys()];
    await world.until("the grace period ends", 30_000, () => !world.table.isInGrace);
    // Wait long enough for the agents to remove any routes that they consider stale.
    await world.run(4_500);
    await world.join(hosts, 0);
    // A snapshot may bring back the lease of a retired host, which rightly fails its probes.
    const retired = world.hosts.filter((host) => !host.isOn).map(({ address }) => address);
    const isAboutRetired = ({ detail }: Problem): boolean =>
      retired.some((address) => detail.startsWith(`overlay probes to ${address} fail;`));
    const problemsOf = (host: SimulatedHost): Problem[] =>
      host.problems.active.filter((problem) => !isAboutRetired(problem));
    await world.until("the probes pass again", 10_000, () =>
      hosts.every((host) => problemsOf(host).every(({ reason }) => reason !== "peer-unreachable")),
    );
    assert.deepEqual(world.violations, [], world.explain(world.violations[0] ?? ""));
    assert.equal(world.table.entries.get("config")?.value, JSON.stringify(this.#config));
    for (const [host, subnet] of this.#subnets) {
      const leases = world.leases.filter(({ publicIp }) => publicIp === host.address);
      assert.deepEqual(
        {
          subnet: host.subnet?.text,
          leases: leases.map(({ v4, isRestored }) => [v4.text, isRestored]),
          problems: problemsOf(host),
          blamed: this.#renumbered.includes(host) ? 0 : host.problems.count("overlay-unreachable"),
          failure: host.failure,
        },
        { subnet, leases: [[subnet, false]], problems: [], blamed: 0, failure: undefined },
        world.explain(`${host.address} had ${subnet}`),
      );
    }
  }
}

const SCENARIOS: Record<string, (run: Run, world: World) => Promise<void>> = {
  "the store is wiped while the agents run": async (run) => {
    await run.found(3);
    await run.loseData();
    run.startStore();
    await run.expectPublished();
  },
  "an agent restarts after the wipe, before it has published": async (run, world) => {
    await run.found(3);
    await run.loseData();
    run.startStore();
    await world.pause(500);
    await run.restart(run.anyHost);
    await run.expectPublished();
  },
  "an agent restarts while the store is down, and again afterwards": async (run, world) => {
    await run.found(3);
    const host = run.anyHost;
    await run.loseData();
    await run.restart(host);
    await world.pause(2_000);
    run.startStore();
    await world.pause(1_000);
    await run.restart(host);
    await run.expectPublished();
  },
  "a new host arrives right after the wipe": async (run, world) => {
    await run.found(3);
    await run.loseData();
    run.startStore();
    const newcomer = world.addHost().start();
    await run.expectPublished();
    await run.expectJoined(newcomer);
  },
  "the leases expire while the store is down": async (run, world) => {
    await run.found(3);
    await run.loseData();
    world.skip(25 * HOUR_MS);
    await world.run(4_000);
    run.startStore();
    await run.expectPublished();
  },
  "a new host arrives while the store is down": async (run, world) => {
    await run.found(3);
    await run.loseData();
    const newcomer = world.addHost().start();
    await world.pause(2_000);
    run.startStore();
    await run.expectPublished();
    await run.expectJoined(newcomer);
  },
  "the store is restored from an old snapshot": async (run, world) => {
    const [retired] = (await run.found(3)) as [SimulatedHost];
    const snapshot = structuredClone(world.store.data);
    // After the snapshot a host is retired, and two join; one of them may get its subnet.
    retired.powerOff();
    run.forget(retired);
    world.store.delete(retired.lease?.key ?? "");
    await run.found(2);
    const absent = world.random.chance(0.5) ? run.anyHost : undefined;
    absent?.kill();
    await run.loseData(snapshot);
    const newcomer = world.random.chance(0.5) ? world.addHost().start() : undefined;
    run.startStore();
    // Sometimes compact all history, as `snapshot restore --bump-revision --mark-compacted` does.
    if (world.random.chance(0.3)) world.store.data.compactedRevision = world.store.data.revision;
    await run.expectPublished();
    await world.pause(8_000);
    absent?.start();
    if (newcomer === undefined) return;
    // The snapshot has brought the retired host's lease back, unless another host took its subnet.
    if (retired.lease) world.store.delete(retired.lease.key);
    await run.expectJoined(newcomer);
  },
  "a host is down during the wipe and returns after a new one joined": async (run, world) => {
    await run.found(3);
    const absent = run.anyHost;
    if (world.random.chance(0.5)) absent.powerOff();
    else absent.kill();
    await run.loseData();
    run.startStore();
    const newcomers = [world.addHost().start(), world.addHost().start()];
    await run.expectPublished();
    for (const newcomer of newcomers) {
      // A host without its agent cannot learn the newcomer's route.
      await world.until("the new host has a lease", 30_000, () => newcomer.lease);
    }
    await world.pause(2_000);
    absent.start();
    await world.join([absent], 5_000);
    for (const newcomer of newcomers) await run.expectJoined(newcomer);
  },
  "a host gets new addresses while it runs, restarts or reboots": async (run, world) => {
    await run.found(3);
    const host = run.anyHost;
    const isLost = await run.maybeLoseData();
    for (let count = 1 + world.random.below(3); count > 0; count -= 1) {
      const how = world.random.pick(["running", "running", "restart", "reboot"]);
      if (how === "reboot") host.powerOff();
      run.renumber(host);
      if (how !== "running") run.boot(host);
      await world.pause(6_000);
    }
    if (isLost) run.startStore();
    await world.join([host], 50_000);
  },
  "a host is cloned with its state directory": async (run, world) => {
    await run.found(3);
    const original = run.anyHost;
    const clones = Array.from({ length: 1 + world.random.below(2) }, () => original.clone());
    const isStopped = world.random.chance(0.3);
    if (isStopped) original.kill();
    const isLost = await run.maybeLoseData();
    const { subnet } = original;
    for (const clone of clones) run.boot(clone);
    await world.pause(3_000);
    if (isLost) run.startStore();
    await world.until("the clones have subnets", 50_000, () =>
      clones.every((clone) => {
        assert.notDeepEqual(clone.subnet, subnet, world.explain("a clone uses the subnet"));
        return clone.subnet;
      }),
    );
    if (isStopped) original.start();
    for (const clone of clones) await run.expectJoined(clone);
  },
  "a second host has the same public address, until it is given its own": async (run, world) => {
    await run.found(3);
    const original = run.anyHost;
    const twin = world.random.chance(0.5) ? original.clone() : world.addHost();
    twin.address = original.address;
    run.boot(twin);
    await world.until("the twin is reported", 10_000, () => twin.problems.has("duplicate-address"));
    if (await run.maybeLoseData()) run.startStore();
    await world.pause(8_000);
    assert.equal(twin.subnet, undefined, world.explain("the twin has a subnet"));
    run.renumber(twin);
    await world.until("the twin has a subnet", 50_000, () => twin.subnet);
    await run.expectJoined(twin);
  },
  "the store's address is in the container network, and DNS is late": async (run, world) => {
    const third = 1 + world.random.below(5);
    world.storeAddress = `10.255.${third}.9`;
    await run.found(3);
    const newcomer = run.boot(world.addHost());
    await run.expectJoined(newcomer);
    assert.ok(!world.table.leases.has(`subnets/10.255.${third}.0-24`));
  },
};

for (const [name, scenario] of Object.entries(SCENARIOS)) {
  test(`subnet simulation: ${name} → same subnets, no lost packet (${RUNS} runs)`, async () => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed += 1) {
      const run = new Run(seed);
      try {
        await scenario(run, run.world);
        await run.finish();
      } catch (cause) {
        throw new Error(`failed with SEED=${seed}`, { cause });
      }
    }
  });
}
