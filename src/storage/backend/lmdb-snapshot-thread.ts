/** The worker thread that builds one store snapshot for lmdb-snapshot.ts. */
import { closeSync, openSync } from "node:fs";
import { workerData } from "node:worker_threads";
import { type ServedCall, serveCalls } from "#thread";
import { chunksFrom } from "./bbolt-snapshot.ts";
import { closeStoreEnvironment, openStoreEnvironment } from "./dictionaries.ts";
import { SnapshotBuilder, type SnapshotPlan } from "./lmdb-snapshot-builder.ts";
import type { SnapshotContent } from "./types.ts";

const { path, content } = workerData as {
  readonly path: string;
  readonly content: SnapshotContent;
};
// Open the file before LMDB does, so that a missing file is an error. LMDB would create it.
const descriptor = openSync(path, "r");
// Open read-only, because opening for writes would wait for a running commit.
const environment = openStoreEnvironment(path, "read");
const builder = new SnapshotBuilder(environment, descriptor, content);
let plan: SnapshotPlan;

const methods = {
  /** Does nothing. The reply tells the main thread that the read transaction is open. */
  open: (): void => {},
  plan() {
    const steps = builder.plan();
    let step = steps.next();
    while (step.done !== true) step = steps.next();
    plan = step.value;
    return { applied: plan.applied, sizeBytes: plan.sizeBytes, revision: plan.revision };
  },
  read: (offset: number, call: ServedCall) =>
    call.sendChunks(chunksFrom(offset, builder.chunks(plan)), true),
};
export type SnapshotMethods = typeof methods;
serveCalls(methods, () => {
  builder.close();
  closeSync(descriptor);
  return closeStoreEnvironment(environment);
});
