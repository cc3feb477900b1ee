/** Makes a local read linearizable: waits until all that was committed before it is applied. */
import { errors } from "#errors";
import type { Requester } from "#scheduler";
import type { Lifecycle } from "../common/lifecycle.ts";
import type { CurrentState } from "../store/state-ref.ts";
import type { Waiter } from "../common/types.ts";
import type { Driver } from "./driver.ts";
import type { RaftStatus } from "./raft-status.ts";

export interface ReadBarrierOptions {
  readonly id: bigint;
  readonly lifecycle: Pick<Lifecycle, "isStopped">;
  readonly state: CurrentState<"lessor">;
  readonly driver: Pick<Driver, "nowMs" | "reads" | "wakeFor">;
  readonly raft: Pick<RaftStatus, "applied" | "committed" | "isLeader">;
  readonly cluster: { readonly voters: readonly bigint[] };
  readonly repair: { readonly rollbackEvidence: string | undefined };
}

export class ReadBarrier {
  readonly #options: ReadBarrierOptions;

  constructor(options: ReadBarrierOptions) {
    this.#options = options;
  }

  /**
   * Calls `waiter`, possibly synchronously, once a local read would be linearizable. For `isProbe`,
   * see `Member.probe`.
   */
  readIndex(waiter: Waiter<void>, isProbe = false, requester?: Requester): void {
    const { lifecycle, repair, driver, raft } = this.#options;
    if (lifecycle.isStopped) return waiter.refused(errors.Stopped);
    if (repair.rollbackEvidence !== undefined) return waiter.refused(errors.Corrupt);
    // A sole voter can skip the ReadIndex round (KV-10), but only if it has applied all committed
    // entries. An unapplied entry may promote a second voter, which may already have reported that
    // promotion to a client.
    const isCaughtUp = raft.applied >= raft.committed;
    if (isCaughtUp && this.isPrimary && this.#isOnlyVoter()) return waiter.done();
    driver.reads.add(waiter, driver.nowMs, isProbe, requester);
    driver.wakeFor(driver.reads.size);
  }

  /** Whether this member is the leader and has applied the first entry of its term (RA-07). */
  get isPrimary(): boolean {
    const { raft, state } = this.#options;
    return raft.isLeader && state.current.lessor.isPrimary;
  }

  #isOnlyVoter(): boolean {
    const { voters } = this.#options.cluster;
    return voters.length === 1 && voters[0] === this.#options.id;
  }
}
