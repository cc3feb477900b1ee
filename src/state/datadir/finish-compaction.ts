/** Runs a compaction in a store that no member has open. */
import { type Backend, shouldCommit } from "#backend";
import type { Store } from "#mvcc";

const STEP_RECORDS = 10_000;

/** Finishes the store's pending compaction by deleting the compacted records, and commits. */
export async function finishCompaction(
  store: Store,
  backend: Backend,
  yieldToLoop: () => Promise<void>,
): Promise<void> {
  while (store.compactStep(STEP_RECORDS)) {
    await (shouldCommit(backend, 0) ? backend.commit() : yieldToLoop());
  }
  await backend.commit();
}
