/**
 * Keeps quotas from members that lack them: etcd, and Holdfast before 0.3.0. Such a member would
 * accept the writes that the others refuse, and so diverge.
 *
 * While a quota is set, it gets no entries and no snapshot, so it cannot join. Afterwards it gets a
 * snapshot in place of the part of the log that has quota entries.
 */
import { formatId } from "#datadir";
import type { Clock, Logger, Timers } from "#io";
import { type Message, MessageType } from "#wire";
import type { Features } from "./features.ts";
import { BLOCKED_REPEAT_MS } from "../common/limits.ts";
import type { RaftStorage } from "../log/raft-storage.ts";
import type { Driver } from "../replication/driver.ts";
import type { CurrentState } from "../store/state-ref.ts";

export interface QuotaFenceOptions {
  readonly state: CurrentState<"machine">;
  readonly features: Pick<Features, "supports">;
  readonly storage: Pick<RaftStorage, "release">;
  readonly driver: Pick<Driver, "snapshotSent">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

export class QuotaFence {
  readonly #options: QuotaFenceOptions;
  #logAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: QuotaFenceOptions) {
    this.#options = options;
  }

  /** Whether an append or a snapshot may be sent. Raft retries those that are held back. */
  allows({ type, to, index }: Message): boolean {
    if (type !== MessageType.APP && type !== MessageType.SNAP) return true;
    const { state, features, storage, driver, timers } = this.#options;
    const { isUsed, lastIndex } = state.current.machine.quotas;
    const needsSupport = isUsed || (type === MessageType.APP && index < lastIndex);
    if (!needsSupport) return true;
    const isSupported = features.supports(to, "quota");
    if (isSupported === true) return true;
    if (type === MessageType.SNAP) timers.soon(() => driver.snapshotSent(to, true));
    // A member that has not connected yet may turn out to have quotas.
    if (isSupported === undefined) return false;
    if (isUsed) this.#logRefusal(to);
    else timers.soon(() => storage.release(lastIndex));
    return false;
  }

  #logRefusal(to: bigint): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < this.#logAtMs) return;
    this.#logAtMs = nowMs + BLOCKED_REPEAT_MS;
    this.#options.logger.error(
      "not replicating to a member that lacks quotas, which this cluster uses; run Holdfast 0.3.0 " +
        "or later on it, remove it, or delete all quotas with `holdfast ctl quota delete`",
      { "remote-peer-id": formatId(to) },
    );
  }
}
