/** The stages that the gate runs with its fixed seed, and the search with new ones. */
import type { Stage } from "./stage.ts";

const FLEET_KINDS = ["faults", "hardware", "forks", "mistakes", "aftermath", "mishaps", "disaster"];

export function simulator(name: string, seed: number, runs: number, flags = ""): Stage {
  return {
    name,
    command: `test/simulated/sim/main.ts --seed ${seed} --runs ${runs} --quiet ${flags}`.trim(),
    summary: /^\d+ runs|FAILED/,
    failure: /FAILED|^(seed|again:|trace:) /,
    isSimulation: true,
  };
}

export function fleetSimulator(kind: string, seed: number, runs: number): Stage {
  return {
    name: kind === "faults" ? "fleet" : `fleet-${kind}`,
    command: `test/simulated/fleet/sim-main.ts ${seed} ${runs} ${kind}`,
    summary: /^seed /,
    failure: /^(seed|again:) /,
    isSimulation: true,
  };
}

/** The simulators whose seeds the long suite does not multiply. */
export function simulators(seed: number, runs: number): Stage[] {
  return [
    simulator("simulator", seed, runs),
    simulator("disk-loss", seed, runs, "--disk-loss"),
    ...FLEET_KINDS.map((kind) => fleetSimulator(kind, seed, runs)),
  ];
}

export function longTests(name: string, seed: number, flags: string): Stage {
  return {
    name,
    command: `tools/test/test.mjs --long --strict --seed ${seed} ${flags}`,
    summary: /^\d+ passed, |^✖ |^holdfast: unexpected/,
    failure: /^!! |^holdfast: (unexpected|no test)/,
  };
}

/** Needs an idle machine. It begins no row after `minutes`. */
export function clientsUnderFaults(seed: number, minutes: number, flags = ""): Stage {
  return {
    name: "clients",
    command: `bench/one-failure/compare.ts --seed ${seed} --minutes ${minutes} ${flags}`.trim(),
    summary: /^(Pairs|Failed rows): /,
    failure: /^(Failed|again:) |^\w*Error/,
  };
}
