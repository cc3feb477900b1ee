/** Turns test files into jobs: which share a process, and in which order they start. */
import type { Job } from "./job.ts";
import { membersOf } from "./members.ts";
import { canShareProcess, isSimulation, tierOf } from "./tiers.ts";

const BATCH_FILES = 16;
/** Each takes so long that a batch of them would keep one core busy after all else has ended. */
const LONG_SIMULATIONS = /^test\/simulated\/(explore\/|fleet\/sim\.test|sim\/(sim|quick)\.test)/;
const SIMULATION_BATCH_FILES = 8;
/** The long suite repeats the differential tests with the oldest and the newest etcd. */
const COMPARISONS = {
  3.4: /^test\/external\/compat\/(ctl|etcdctl|differential|hashkv|membership|restore)/,
  // Without `ctl`: the first alpha's etcdctl has connection errors that etcd has since taken back.
  3.8: /^test\/external\/compat\/(etcdctl|differential|hashkv|membership|restore)/,
};

export function jobFor(file: string, isLong: boolean): Job {
  return {
    files: [file],
    members: membersOf(file, isLong),
    // In the long suite, the number also depends on the seed.
    isCounted: !isLong && tierOf(file) !== "gate",
    isSimulation: isSimulation(file),
  };
}

export function comparisonJobs(files: readonly string[]): Job[] {
  return Object.entries(COMPARISONS).flatMap(([COMPARE_WITH, pattern]) =>
    files
      .filter((file) => pattern.test(file))
      .map((file) => ({ ...jobFor(file, true), env: { COMPARE_WITH } })),
  );
}

/**
 * Loading the sources takes longer than most tests do, so files that start no other program share
 * a process, except in the long suite. Large jobs come first, and small ones fill the gaps.
 */
export function planJobs(files: readonly string[], isLong: boolean): Job[] {
  const { shared = [], alone = [] } = Object.groupBy(files, (file) =>
    !isLong && canShareProcess(file) && !LONG_SIMULATIONS.test(file) ? "shared" : "alone",
  );
  const batches = [...Map.groupBy(shared, isSimulation)].flatMap(([simulates, some]) => {
    const size = simulates ? SIMULATION_BATCH_FILES : BATCH_FILES;
    return Array.from({ length: Math.ceil(some.length / size) }, (_, at) => ({
      files: some.slice(at * size, (at + 1) * size),
      members: 0,
      isSimulation: simulates,
    }));
  });
  // The paths in test/ come last, and their files take longest.
  const jobs = [...batches, ...alone.map((file) => jobFor(file, isLong))];
  return jobs.reverse().sort((a, b) => b.members - a.members);
}
