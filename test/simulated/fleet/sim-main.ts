/**
 * `node test/simulated/fleet/sim-main.ts FIRST COUNT [KIND]`: runs that many seeds of a fleet
 * simulation, and prints each failure and then the faults that were injected. SIM_TRACE=N adds N
 * lines of trace.
 *
 *   faults       random faults (the default)
 *   replicas     the same with voter zones, replicas and switchovers
 *   hardware     only crashes, partitions, moves, and wipes and rollbacks of one disk
 *   forks        a rollback, a copy or a recovery forks the timeline, and an operator chooses
 *   mistakes     an operator restores or recovers wrongly, with agents, without, and with both
 *   aftermath    a stray host is left running through reboots and partitions, in the same three
 *   mishaps      failures of hosts, links and disks, in the same three kinds of cluster
 *   incidents    one mishap, or planned work, as `holdfast health` reports it
 *   pause        a switchover without faults
 *   switchover   one fault at one step of a switchover
 *   disaster     the loss of a site, and the recovery of the other
 */
import type { SimulatedCluster } from "../cluster/harness.ts";
import { Aftermath } from "./sim-aftermath.ts";
import { ForkingFleet } from "./sim-forks.ts";
import { WatchedFleet } from "./sim-incidents.ts";
import { UnluckyCluster } from "./sim-mishaps.ts";
import { MistakenCluster } from "./sim-mistakes.ts";
import { interruptSwitchover, loseSite, measureSwitchover } from "./sim-procedures.ts";
import { TwoSites } from "./sim-sites.ts";
import { SimulatedFleet } from "./sim-world.ts";

const WORLDS = {
  forks: ForkingFleet,
  mistakes: MistakenCluster,
  aftermath: Aftermath,
  mishaps: UnluckyCluster,
  incidents: WatchedFleet,
};
const PROCEDURES: Record<string, (fleet: TwoSites, seed: number) => Promise<string>> = {
  pause: measureSwitchover,
  switchover: interruptSwitchover,
  disaster: loseSite,
};

const [first = 1, count = 1] = process.argv.slice(2, 4).map(Number);
const kind = process.argv[4] ?? "faults";
const lines = Number(process.env["SIM_TRACE"] ?? 0);
const faults = new Map<string, number>();

function add(fault: string, times = 1): void {
  faults.set(fault, (faults.get(fault) ?? 0) + times);
}

function begin(seed: number): [SimulatedCluster, Promise<void>] {
  if (kind === "faults" || kind === "replicas" || kind === "hardware") {
    const fleet = new SimulatedFleet(seed, kind);
    const addAll = (): void => fleet.faults.forEach((times, fault) => add(fault, times));
    return [fleet.cluster, fleet.run().finally(addAll)];
  }
  if (kind in WORLDS) {
    const world = new WORLDS[kind](seed);
    return [world.cluster, world.run().then(add)];
  }
  const procedure = PROCEDURES[kind];
  if (procedure === undefined) throw new Error(`there is no kind "${kind}"`);
  const fleet = new TwoSites(seed);
  return [fleet.cluster, procedure(fleet, seed).then(add)];
}

for (let seed = first; seed < first + count; seed += 1) {
  const [cluster, run] = begin(seed);
  await run.catch((error: unknown) => {
    const trace =
      lines === 0 ? "" : cluster.trace.last(lines, /agent:|fault:|operator:|warn:|error:/);
    process.stderr.write(`seed ${seed}: ${String(error)}\n${trace}\n`);
    process.stderr.write(`again: node test/simulated/fleet/sim-main.ts ${seed} 1 ${kind}\n`);
    process.exitCode = 1;
  });
  cluster.abandon();
  if (seed % 25 === 0) process.stderr.write(`ran seeds ${first} to ${seed}\n`);
}
process.stdout.write(`${JSON.stringify(Object.fromEntries(faults))}\n`);
