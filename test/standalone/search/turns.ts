/** What the search takes turns at. A turn lasts a few minutes. */
import { join } from "node:path";
import { TARGET_NAMES } from "../fuzz/target.ts";
import {
  clientsUnderFaults,
  fleetSimulator,
  longTests,
  simulator,
  simulators,
} from "../qualify/seeded.ts";
import type { Stage } from "../qualify/stage.ts";

export interface Turn extends Stage {
  /** It has deadlines that need an idle machine, or it fills the machine by itself. */
  readonly isAlone?: true;
  /** Lists the rows that have passed, so that the next turn takes others. */
  readonly coverage?: string;
}

/** No turn takes as many seeds as this. */
export const SEEDS_PER_ROUND = 1_000;
/** A turn's summary when no row is left. */
export const ALL_COVERED = /^(Pairs|Rows of the tables): (\d+) of \2 covered/;
const RUNS = 15;

/** One turn of each kind. `directory` keeps the coverage, and is relative to the repository. */
export function roundOf(seed: number, directory: string): Turn[] {
  const rows = join(directory, "coverage", "lifecycle.txt");
  const pairs = join(directory, "coverage", "clients.jsonl");
  // The seed grows by SEEDS_PER_ROUND, so each round fuzzes the next parser.
  const parser = TARGET_NAMES[Math.floor(seed / SEEDS_PER_ROUND) % TARGET_NAMES.length];
  return [
    {
      name: "lifecycle",
      command: `test/process/lifecycle/main.ts --seed ${seed} --minutes 12 --all-rows --reduce 3 --coverage ${rows}`,
      summary: /^Rows of the tables: /,
      failure: /^Seed \d+ fails/,
      coverage: rows,
    },
    ...simulators(seed, RUNS),
    ...["patterns", "replicas", "sites"].map((kind) => simulator(kind, seed, 5, `--${kind}`)),
    ...["replicas", "switchover", "incidents"].map((kind) => fleetSimulator(kind, seed, 5)),
    {
      name: "fuzz",
      command: `test/standalone/fuzz/main.ts --minutes 3 --only ${parser}`,
      summary: /^[\w-]+: \d+ inputs/,
      failure: /FAILED|^again: /,
    },
    { ...clientsUnderFaults(seed, 6, `--coverage ${pairs}`), isAlone: true, coverage: pairs },
    { ...longTests("random-tests", seed, "--seeded --scale 0.02"), isAlone: true },
  ];
}
