/**
 * Withholds a feature's log entries from members whose release lacks the feature, if the feature
 * declares a fence. A member without quota support, for example, would apply writes that the others
 * refuse, and its state would diverge.
 *
 * While the feature is in use, such a member receives neither entries nor snapshots, so it cannot
 * join. Afterwards it receives a snapshot instead of the log that contains the feature's entries.
 */
import { NEGOTIATED_FEATURES } from "#apply";
import { formatId } from "#datadir";
import type { Clock, Logger, Timers } from "#io";
import { type Message, MessageType } from "#wire";
import type { Negotiation } from "./negotiation.ts";
import { BLOCKED_REPEAT_MS } from "../common/limits.ts";
import type { RaftStorage } from "../log/raft-storage.ts";
import type { Driver } from "../replication/driver.ts";
import type { CurrentState } from "../store/state-ref.ts";

export interface FeatureFenceOptions {
  readonly state: CurrentState<"machine">;
  readonly negotiation: Pick<Negotiation, "supports">;
  readonly storage: Pick<RaftStorage, "release">;
  readonly driver: Pick<Driver, "snapshotSent">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

export class FeatureFence {
  readonly #options: FeatureFenceOptions;
  #logAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: FeatureFenceOptions) {
    this.#options = options;
  }

  /** Whether an append or a snapshot may be sent. Raft retries those that are held back. */
  allows({ type, to, index }: Message): boolean {
    if (type !== MessageType.APP && type !== MessageType.SNAP) return true;
    const { state, negotiation, storage, driver, timers } = this.#options;
    const { stored } = state.current.machine;
    for (const { name, isInUse, fence } of NEGOTIATED_FEATURES) {
      if (fence === "permanent") continue;
      const isUsed = isInUse(stored[name]);
      const lastIndex = fence.lastIndex(stored[name]);
      if (!isUsed && (type === MessageType.SNAP || index >= lastIndex)) continue;
      const isSupported = negotiation.supports(to, name);
      if (isSupported === true) continue;
      if (type === MessageType.SNAP) timers.soon(() => driver.snapshotSent(to, true));
      // If it is unknown whether the member supports the feature, hold the message back and do
      // nothing else. The member may still connect and announce support.
      if (isSupported === undefined) return false;
      if (isUsed) this.#logRefusal(to, fence.message);
      else timers.soon(() => storage.release(lastIndex));
      return false;
    }
    return true;
  }

  #logRefusal(to: bigint, message: string): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < this.#logAtMs) return;
    this.#logAtMs = nowMs + BLOCKED_REPEAT_MS;
    this.#options.logger.error(message, { "remote-peer-id": formatId(to) });
  }
}
