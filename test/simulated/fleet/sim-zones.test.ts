/** A simulated fleet loses a whole zone, which then comes and goes before it stays. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { FleetStatus } from "#fleet";
import { SimulatedCluster } from "../cluster/harness.ts";
import { randomRuns } from "../../support/harness/long-suite.ts";
import { SimulatedHost, type World } from "./sim-host.ts";
import { assertNoOperatorNeeded } from "./sim-operator.ts";

const DEAD_AFTER_MS = 5_000;
const SAMPLE_MS = 50;
const WAIT_MS_MAX = 120_000;

/** Zones a and b have enough hosts for all voters. Zone c has one host. */
class ZonedFleet implements World {
  readonly cluster: SimulatedCluster;
  readonly hosts: SimulatedHost[];
  readonly settings: World["settings"];
  readonly decisions: string[] = [];
  #isCut = false;

  constructor(seed: number, size: number) {
    const settings = { heartbeatMs: 200, logSegmentBytes: 64 * 1024 };
    this.cluster = new SimulatedCluster({ seed, size: 0, diskDelayMaxMs: 0, settings });
    this.settings = { size, bootstrapExpect: size + 1, deadAfterMs: DEAD_AFTER_MS };
    const names = ["c1", "a1", "b1", "a2", "b2", "a3"].slice(0, size + 1);
    this.hosts = names.map((name) => new SimulatedHost(this, name, name.charAt(0)));
    for (const host of this.hosts) host.start();
  }

  srvRecords(): readonly string[] {
    return this.hosts.flatMap(({ node }) => node.peerUrls);
  }

  decided(text: string): void {
    this.decisions.push(text);
  }

  canReach(from: string, to: string): boolean {
    return !this.#isCut || (from === "c1") === (to === "c1");
  }

  breach(text: string): void {
    this.cluster.invariants.breaches.push(text);
  }

  cutZone(isCut: boolean): void {
    const { network } = this.cluster;
    this.#isCut = isCut;
    network.heal();
    if (isCut) network.partition([["c1"], this.hosts.slice(1).map(({ name }) => name)]);
  }

  /** Runs until the leader's status satisfies `isDone`. */
  async until(isDone: (status: FleetStatus) => boolean): Promise<FleetStatus> {
    for (let ms = 0; ms < WAIT_MS_MAX; ms += SAMPLE_MS) {
      await this.cluster.run(SAMPLE_MS);
      assertNoOperatorNeeded(this);
      const leader = this.cluster.leader();
      const status = this.hosts
        .find(({ node }) => node === leader)
        ?.agent?.overview()
        .status();
      if (status !== undefined && isDone(status)) return status;
    }
    return assert.fail(`the fleet is stuck after:\n${this.decisions.join("\n")}`);
  }
}

function isConverged({ plan }: FleetStatus): boolean {
  return plan.state === "converged";
}

function isSpread(status: FleetStatus): boolean {
  const { zones = [] } = status;
  return isConverged(status) && zones.length === 3 && zones.every((zone) => zone.survivesLoss);
}

async function loseAndRegainZone(seed: number, size: number): Promise<void> {
  const fleet = new ZonedFleet(seed, size);
  await fleet.until(isSpread);
  fleet.cutZone(true);
  const { zones } = await fleet.until(
    (status) => isConverged(status) && status.zones?.length === 2,
  );
  assert.deepEqual(
    zones?.map(({ survivesLoss }) => survivesLoss),
    [false, true],
  );

  fleet.decisions.length = 0;
  for (let flaps = 0; flaps < 2; flaps += 1) {
    fleet.cutZone(false);
    await fleet.until(({ standbys }) => standbys === 1);
    fleet.cutZone(true);
    await fleet.until(({ standbys }) => standbys === 0);
  }
  assert.deepEqual(fleet.decisions, [], "a zone that comes and goes gets no voter");

  fleet.cutZone(false);
  const { leader } = await fleet.until(({ standbys }) => standbys === 1);
  await fleet.until((status) => {
    const isLowered = status.leader === leader && status.failureTolerance < (size - 1) / 2;
    assert.ok(!isLowered, `the failure tolerance dropped: ${JSON.stringify(status.hosts)}`);
    return isSpread(status);
  });
  await fleet.cluster.run(2 * DEAD_AFTER_MS);
  assert.match(
    fleet.decisions.join("\n"),
    /^add c1 as a learner\npromote c1 to a voter\nremove a\d: the size is \d$/,
  );
}

test("fleet simulation: a zone is lost, flaps and returns → one move restores the spread, at full tolerance", async () => {
  for (let seed = 1; seed <= randomRuns(1, 12); seed += 1) {
    await loseAndRegainZone(seed, seed % 2 === 0 ? 5 : 3).catch((cause: unknown) => {
      throw new Error(`seed ${seed} failed`, { cause });
    });
  }
});
