/**
 * A snapshot reads the whole store, so it may be the first to find corruption. Unless that starts a
 * repair, every retry fails the same way, and a follower waits until the scrubber finds it.
 */
import { isDamage } from "#integrity";
import type { SnapshotSource } from "#peer-api";
import type { CurrentState } from "../store/state-ref.ts";
import { withRead } from "./with-read.ts";
import type { StateRepair } from "../repair/state-repair.ts";

export interface DamageReporter {
  readonly state: CurrentState;
  readonly stateRepair: Pick<StateRepair, "report">;
}

/** Opens a snapshot of the current store. Corruption is both reported and thrown. */
export async function reportingDamage<T extends { readonly snapshot: SnapshotSource }>(
  { state, stateRepair }: DamageReporter,
  open: () => Promise<T>,
): Promise<T> {
  const local = state.current;
  const fail = (error: unknown): never => {
    // The store may have been replaced meanwhile, by a healthy one.
    if (isDamage(error) && state.current === local) stateRepair.report(error);
    throw error;
  };
  const opened = await open().catch(fail);
  const snapshot = withRead(opened.snapshot, async function* (offset) {
    try {
      yield* opened.snapshot.read(offset);
    } catch (error) {
      fail(error);
    }
  });
  return { ...opened, snapshot };
}
