/** Logs the failures of one member's supervised threads, and keeps the recent ones for `health`. */
import type { Logger } from "#io";

export interface ThreadProblem {
  /** What the thread does, such as "S3 client". */
  readonly feature: string;
  readonly cause: string;
  /** The number of failures since the thread last ran for a minute without failing. */
  readonly failures: number;
}

export class ThreadMonitor {
  readonly #logger: Pick<Logger, "warn">;
  readonly #problems = new Map<object, ThreadProblem>();

  constructor(logger: Pick<Logger, "warn">) {
    this.#logger = logger;
  }

  /** The recent problems, at most one per feature, even if a feature has several threads. */
  get problems(): ThreadProblem[] {
    const problems = [...this.#problems.values()];
    return [...new Map(problems.map((problem) => [problem.feature, problem])).values()];
  }

  failed(thread: object, problem: ThreadProblem, restartMs: number, stack?: string): void {
    this.#problems.set(thread, problem);
    const { feature, cause: error, failures } = problem;
    const fields = { thread: feature, error, failures, "restart-in-ms": restartMs, stack };
    this.#logger.warn("a thread failed and will be restarted", fields);
  }

  forget(thread: object): void {
    this.#problems.delete(thread);
  }
}
