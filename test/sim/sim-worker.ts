/**
 * Runs simulations in a worker thread. The test runner tracks every promise on its own thread,
 * which makes promises three times as expensive there.
 */
import { Worker } from "node:worker_threads";
import type { Outcome } from "./outcome.ts";
import type { SimulateOptions } from "./simulate.ts";

export class SimWorker {
  readonly #worker = new Worker(new URL("./worker.ts", import.meta.url));

  /** Calls must not overlap. */
  run(options: SimulateOptions): Promise<Outcome> {
    return new Promise((resolve, reject) => {
      this.#worker.once("message", (outcome: Outcome) => {
        this.#worker.off("error", reject);
        resolve(outcome);
      });
      this.#worker.once("error", reject);
      this.#worker.postMessage(options);
    });
  }

  async close(): Promise<void> {
    await this.#worker.terminate();
  }
}
