/** Delivers watch events from the member's current store, in steps of bounded work. */
import { toError } from "#base";
import type { Entropy, Timers } from "#io";
import { createWatchHub, type WatchHub, type WatchSink, type WatchStream } from "#watch";
import { WATCH_STEP_WORK } from "../limits.ts";
import type { CurrentState } from "../store/state-ref.ts";

export interface WatchPumpOptions {
  readonly state: CurrentState<"store">;
  /** The member is quarantined: no event is delivered. */
  readonly isPaused: () => boolean;
  readonly progressIntervalMs: number;
  readonly fragmentBytesMax: number;
  readonly timers: Timers;
  readonly entropy: Entropy;
  /** Reading events from the store failed. */
  readonly onBroken: (error: Error) => void;
}

export class WatchPump {
  readonly hub: WatchHub;
  readonly #options: WatchPumpOptions;
  #isScheduled = false;

  constructor(options: WatchPumpOptions) {
    this.#options = options;
    const { state, progressIntervalMs, fragmentBytesMax } = options;
    const watched = {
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
    this.hub = createWatchHub(watched, { progressIntervalMs, fragmentBytesMax });
    this.hub.onWork = () => this.#schedule();
  }

  openStream(sink: WatchSink): WatchStream {
    // Jitter progress notifications by up to a tenth of the interval (WA-12).
    const { entropy, progressIntervalMs } = this.#options;
    const share = entropy.bytes(2).readUInt16BE(0) / 0x1_0000;
    return this.hub.openStream(sink, (share * progressIntervalMs) / 10);
  }

  step(): void {
    if (this.#options.isPaused()) return;
    try {
      if (this.hub.step(WATCH_STEP_WORK)) this.#schedule();
    } catch (error) {
      this.#options.onBroken(toError(error));
    }
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#options.timers.soon(() => {
      this.#isScheduled = false;
      this.step();
    });
  }
}
