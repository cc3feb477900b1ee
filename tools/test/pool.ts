/** Decides which jobs run together, so that no test needs a longer deadline for a busy machine. */
import type { Job } from "./job.ts";

export interface Budget {
  /** Jobs at once, apart from simulations. */
  readonly jobs: number;
  /** Servers that those jobs may run at once. A job that needs more runs alone. */
  readonly members: number;
  readonly simulations: number;
}

function fits(job: Job, running: ReadonlySet<Job>, budget: Budget): boolean {
  const alike = [...running].filter(({ isSimulation }) => isSimulation === job.isSimulation);
  if (job.isSimulation) return alike.length < budget.simulations;
  const members = alike.reduce((sum, other) => sum + other.members, job.members);
  return alike.length === 0 || (alike.length < budget.jobs && members <= budget.members);
}

/** Starts each job as soon as it fits, the first that fits first. No job starts after `signal`. */
export async function runPool(
  jobs: readonly Job[],
  budget: Budget,
  run: (job: Job) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const waiting = new Set(jobs);
  const running = new Map<Job, Promise<unknown>>();
  for (;;) {
    for (const job of signal.aborted ? [] : waiting) {
      if (!fits(job, new Set(running.keys()), budget)) continue;
      waiting.delete(job);
      running.set(
        job,
        run(job).then(() => running.delete(job)),
      );
    }
    if (running.size === 0) return;
    await Promise.race(running.values());
  }
}
