/** The worker thread of sim-worker.ts: runs one simulation per message. */
import { parentPort } from "node:worker_threads";
import { simulate, type SimulateOptions } from "./simulate.ts";

parentPort?.on("message", (options: SimulateOptions) => {
  void simulate(options).then((outcome) => parentPort?.postMessage(outcome));
});
