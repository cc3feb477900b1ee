/**
 * When the consensus gets to work on what has come: at the end of the event loop's turn, which
 * gathers a batch, or sooner for a step of a single write (docs/design/replication.md).
 *
 * Invariant: no turn begins inside another, and all news is followed by one until `stop`.
 */
import { afterCallback } from "../../base/index.ts";
import type { Timers } from "../../io/index.ts";
import { TURN_ROUNDS_MAX } from "../limits.ts";

export interface TurnsOptions {
  readonly timers: Timers;
  /** Must not throw. */
  readonly work: () => void;
  /** After the last `work` of a turn. */
  readonly ended: () => void;
}

export class ReadyScheduler {
  readonly #options: TurnsOptions;
  #isPlanned = false;
  #isHurried = false;
  /** Something came since the last `work` began. */
  #isNewsWaiting = false;
  #isStopped = false;

  constructor(options: TurnsOptions) {
    this.#options = options;
  }

  wake(): void {
    this.#isNewsWaiting = true;
    if (this.#isPlanned || this.#isStopped) return;
    this.#isPlanned = true;
    this.#options.timers.soon(this.#turn);
  }

  /**
   * As `wake`, but the turn follows the present callback, unless more comes in that. Then there is
   * load, and the end of the event loop's turn gathers it.
   */
  hurry(): void {
    if (this.#isPlanned || this.#isHurried) return this.wake();
    this.#isNewsWaiting = true;
    this.#isHurried = true;
    afterCallback(this.#hurriedTurn);
  }

  stop(): void {
    this.#isStopped = true;
  }

  readonly #hurriedTurn = (): void => {
    this.#isHurried = false;
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#turn();
  };

  /** What it causes itself belongs to the same turn, but for news without end. */
  readonly #turn = (): void => {
    for (let round = 0; round < TURN_ROUNDS_MAX; round += 1) {
      if (!this.#isNewsWaiting || this.#isStopped) break;
      this.#isNewsWaiting = false;
      this.#options.work();
    }
    this.#isPlanned = false;
    if (this.#isNewsWaiting) this.wake();
    this.#options.ended();
  };
}
