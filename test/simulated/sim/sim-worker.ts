/**
 * Runs simulations in a worker thread. The test runner tracks every promise on its own thread,
 * which makes promises three times as expensive there. Test files that share a process also share
 * the thread, since its code takes seconds to become fast.
 */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { Outcome } from "./outcome.ts";
import type { SimulateOptions } from "./simulate.ts";

let shared: Worker | undefined;

/** Calls must not overlap. */
export async function simulateInWorker(options: SimulateOptions): Promise<Outcome> {
  shared ??= new Worker(new URL("./worker.ts", import.meta.url)).once("error", () => {
    // The caller gets the error, and the next one gets a new thread.
    shared = undefined;
  });
  const worker = shared;
  worker.ref();
  try {
    worker.postMessage(options);
    const [outcome] = (await once(worker, "message")) as [Outcome];
    return outcome;
  } finally {
    worker.unref();
  }
}
