/**
 * Keeps the on-disk checkpoint of the key index fresh, so that the next start need not read every
 * record. It checks every few seconds, and writes a new checkpoint when a restart would have much
 * to read.
 */
import { errorText } from "#base";
import type { CheckpointingStore } from "#mvcc";
import { type Clock, type Logger, sleep, type Timer, type Timers, yieldToLoop } from "#io";
import { CHECKPOINT_CHECK_MS } from "../common/limits.ts";

export interface IndexCheckpointerOptions {
  readonly store: Pick<CheckpointingStore, "checkpoint" | "isCheckpointDue">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** A throttled checkpoint pauses only after at least this much work. Shorter steps add up. */
const WORK_MS_MIN = 1;

/**
 * Why a checkpoint is written: periodically, before the store is sent to a member, or at shutdown.
 * Only periodic checkpoints are throttled.
 */
type Trigger = "routine" | "member" | "stop";

export class IndexCheckpointer {
  readonly #options: IndexCheckpointerOptions;
  readonly #timer: Timer;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(options: IndexCheckpointerOptions) {
    this.#options = options;
    this.#timer = options.timers.every(CHECKPOINT_CHECK_MS, () => this.#check("routine"));
  }

  /**
   * Call it before sending the store to a member. Resolves when the checkpoint is nearly up to
   * date, or cannot be written. Never rejects.
   */
  refresh(): Promise<void> {
    return this.#writeDue("member");
  }

  /** Writes a final checkpoint if one is due. */
  async close(): Promise<void> {
    this.#timer.cancel();
    await this.#writeDue("stop");
    await this.stop();
  }

  /** Waits for the running write, and starts no more. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer.cancel();
    await this.#running;
  }

  /** Waits for the running write, then writes a checkpoint if one is still due. */
  async #writeDue(trigger: Trigger): Promise<void> {
    await this.#running;
    this.#check(trigger);
    await this.#running;
  }

  #check(trigger: Trigger): void {
    if (
      this.#isStopped ||
      this.#running !== undefined ||
      !this.#options.store.isCheckpointDue(trigger !== "routine")
    )
      return;
    this.#running = this.#write(trigger).finally(() => {
      this.#running = undefined;
    });
  }

  /**
   * Writes a checkpoint. A failure is only logged and retried later, since a missing checkpoint
   * merely slows the next start.
   */
  async #write(trigger: Trigger): Promise<void> {
    try {
      await this.#options.store.checkpoint(trigger === "routine" ? this.#throttle() : undefined);
    } catch (error) {
      this.#options.logger.warn("failed to write the key index checkpoint", {
        error: errorText(error),
      });
    }
  }

  /** Returns a function to await after each step. It pauses for as long as the step took. */
  #throttle(): () => Promise<void> {
    const { clock, timers } = this.#options;
    let beganMs = clock.monotonicMs();
    return async () => {
      const tookMs = clock.monotonicMs() - beganMs;
      if (tookMs < WORK_MS_MIN) return yieldToLoop(timers);
      await sleep(timers, tookMs);
      beganMs = clock.monotonicMs();
    };
  }
}
