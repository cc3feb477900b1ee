/** Logs rejected credentials with their cause, at a rate that cannot fill a disk. */
import { LogBudget } from "#base";
import type { Clock, LogFields, Logger } from "#io";

export class RejectionLog {
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #budget = new LogBudget();
  #suppressed = 0;

  constructor(logger: Logger, clock: Clock) {
    this.#logger = logger;
    this.#clock = clock;
  }

  /**
   * Logs a warning, unless it is rate-limited. The next logged warning says how many were
   * suppressed. `fields` must not contain a token or password.
   */
  warn(message: string, fields: LogFields): void {
    if (!this.#budget.take(this.#clock.monotonicMs())) {
      this.#suppressed += 1;
      return;
    }
    const suppressed = this.#suppressed;
    this.#suppressed = 0;
    this.#logger.warn(message, suppressed === 0 ? fields : { ...fields, suppressed });
  }
}
