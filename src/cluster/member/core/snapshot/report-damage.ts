/**
 * Starts a repair when reading a snapshot finds store corruption. Otherwise every retry would fail
 * in the same way, and the follower would wait until the scrubber found the corruption.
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
    // Report the corruption only if the store has not been replaced in the meantime.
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
