/**
 * Samples every 10 ms, on a worker thread, whether a majority of voters is up and caught up.
 *
 * A voter is up while it responds within an election timeout. A failed request marks it down at
 * once. Its lag is how long the oldest entry that it has not applied had been committed when it was
 * polled. An entry counts as committed from when any voter first reported it.
 */
import { Worker } from "node:worker_threads";

export interface WatchedVoter {
  readonly name: string;
  /** host:port. */
  readonly address: string;
}

export interface CaughtUpReport {
  /** Per sample: the largest lag within the most up-to-date majority. */
  readonly behindMs: number[];
  /** Samples that were discarded because the sampling thread itself was delayed. */
  voids: number;
}

export class CaughtUpWatch {
  readonly #worker: Worker;

  private constructor(worker: Worker) {
    this.#worker = worker;
  }

  /** Resolves when all voters have caught up and sampling begins. */
  static async begin(voters: readonly WatchedVoter[]): Promise<CaughtUpWatch> {
    const worker = new Worker(new URL("./caught-up-thread.ts", import.meta.url), {
      workerData: voters.map(({ name, address }) => ({ name, address })),
    });
    const watch = new CaughtUpWatch(worker);
    await watch.#next();
    return watch;
  }

  async end(): Promise<CaughtUpReport> {
    const next = this.#next();
    this.#worker.postMessage("end");
    const report = (await next) as CaughtUpReport;
    await this.#worker.terminate();
    return report;
  }

  #next(): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#worker.once("message", resolve);
      this.#worker.once("error", reject);
    });
  }
}
