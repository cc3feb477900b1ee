/**
 * `node test/fleet/sim-main.ts FIRST COUNT`: runs that many seeds of the fleet simulation, and
 * prints each failure and then the faults that were injected. SIM_TRACE=N adds N lines of trace.
 */
import { SimulatedFleet } from "./sim-world.ts";

const [first = 1, count = 1] = process.argv.slice(2).map(Number);
const lines = Number(process.env["SIM_TRACE"] ?? 0);
const faults = new Map<string, number>();
for (let seed = first; seed < first + count; seed += 1) {
  const fleet = new SimulatedFleet(seed);
  await fleet.run().catch((error: unknown) => {
    const trace = lines === 0 ? "" : fleet.cluster.trace.last(lines, /agent:|fault:|warn:|error:/);
    process.stderr.write(`seed ${seed}: ${String(error)}\n${trace}\n`);
    process.exitCode = 1;
  });
  if (seed % 25 === 0) process.stderr.write(`ran seeds ${first} to ${seed}\n`);
  for (const [kind, times] of fleet.faults) faults.set(kind, (faults.get(kind) ?? 0) + times);
}
process.stdout.write(`${JSON.stringify(Object.fromEntries(faults))}\n`);
