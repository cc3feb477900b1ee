/** Delivers watch events from the member's current store, in steps of bounded work. */
import { toError } from "#base";
import type { Clock, Entropy, Timers } from "#io";
import { internalRequester, type Scheduler } from "#scheduler";
import {
  createWatchHub,
  type WatchedStore,
  type WatchHub,
  type WatchSink,
  type WatchStream,
} from "#watch";
import { WATCH_STEP_WORK, WATCH_STEPS_MAX } from "../common/limits.ts";

/**
 * With a progress interval this short, the member's ticks are too coarse, so a stream's first
 * progress notification gets its own timer.
 */
const SHORT_INTERVAL_MS = 1_000;

export interface WatchPumpOptions {
  readonly state: { readonly current: { readonly store: WatchedStore } };
  /** Whether events and progress notifications are held back, because the member is quarantined. */
  readonly isPaused: () => boolean;
  readonly progressIntervalMs: number;
  readonly fragmentBytesMax: number;
  readonly budgetBytes?: number | undefined;
  readonly responseBytesMax?: number | undefined;
  readonly clock: Clock;
  readonly timers: Pick<Timers, "after">;
  readonly scheduler: Scheduler;
  readonly entropy: Entropy;
  /** Called when watch events cannot be read from the store. */
  readonly onBroken: (error: Error) => void;
}

export class WatchPump {
  readonly hub: WatchHub;
  readonly #options: WatchPumpOptions;
  /**
   * The scheduler treats all watch delivery as one requester, because each pass serves the watches
   * of many clients.
   */
  readonly #requester = internalRequester("watch delivery");
  #isScheduled = false;
  /** Whether the last `step` left events undelivered. */
  #isBehind = false;

  constructor(options: WatchPumpOptions) {
    this.#options = options;
    const { state } = options;
    const watched: WatchedStore = {
      get isCold() {
        return state.current.store.isCold;
      },
      prefetchKeys: (keys) => state.current.store.prefetchKeys(keys),
      prefetchChanges: (main, sub, maxChanges) =>
        state.current.store.prefetchChanges(main, sub, maxChanges),
      get currentRevision() {
        return state.current.store.currentRevision;
      },
      get compactRevision() {
        return state.current.store.compactRevision;
      },
      get: (key: string, revision: number) => state.current.store.get(key, revision),
      changesFrom: (lo: number, maxChanges: number) =>
        state.current.store.changesFrom(lo, maxChanges),
      nextChange: (key: string, end: string, lo: number) =>
        state.current.store.nextChange(key, end, lo),
      changesWithin: (main: number, sub: number, maxChanges: number) =>
        state.current.store.changesWithin(main, sub, maxChanges),
    };
    this.hub = createWatchHub(watched, options);
    this.hub.onWork = () => this.#schedule();
  }

  openStream(sink: WatchSink): WatchStream {
    // Jitter progress notifications by up to a tenth of the interval (WA-12).
    const { entropy, progressIntervalMs, clock, timers } = this.#options;
    const share = entropy.bytes(2).readUInt16BE(0) / 0x1_0000;
    const jitterMs = (share * progressIntervalMs) / 10;
    const stream = this.hub.openStream(sink, jitterMs);
    if (progressIntervalMs > SHORT_INTERVAL_MS) return stream;
    const nowMs = clock.monotonicMs();
    const dueMs = nowMs + progressIntervalMs + jitterMs;
    this.hub.tickStream(stream, nowMs);
    timers.after(dueMs - nowMs, () => this.hub.tickStream(stream, dueMs));
    return stream;
  }

  /**
   * Delivers the watch events of the entries just applied. Does nothing if delivery already has a
   * backlog while the main thread is contended. The scheduler then delivers the events later.
   */
  step(): void {
    if (!this.#isBehind || !this.#options.scheduler.isContended) this.#deliver();
  }

  #deliver(): void {
    const { clock, scheduler, isPaused, onBroken } = this.#options;
    this.#isBehind = false;
    if (isPaused()) return;
    try {
      const endMs = clock.monotonicMs() + scheduler.turnMs;
      for (let steps = 1; this.hub.step(WATCH_STEP_WORK); steps += 1) {
        if (steps < WATCH_STEPS_MAX && clock.monotonicMs() < endMs) continue;
        this.#isBehind = true;
        this.#schedule();
        return;
      }
    } catch (error) {
      onBroken(toError(error));
    }
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#options.scheduler.later(this.#requester, () => {
      this.#isScheduled = false;
      this.#deliver();
    });
  }
}
