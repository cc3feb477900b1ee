/** The signals that stop a command, and when each is sent. */
import type { Clock, Timer, Timers } from "#io";

export interface EscalationStep {
  readonly signal: NodeJS.Signals;
  /** When to send the signal, counted from when stopping the command began. */
  readonly atMs: number;
}

/** The stop signals in the order in which they are sent. The last is SIGKILL. */
export type SignalEscalation = readonly EscalationStep[];

export function escalationMs(escalation: SignalEscalation): number {
  return escalation.at(-1)?.atMs ?? 0;
}

/** The longest time between checks of the clock. Timers pause while the machine is suspended. */
const TICK_MS_MAX = 200;
/**
 * The minimum interval between repeats of SIGKILL. The signal is repeated to catch processes that
 * were forked while it was being sent.
 */
const KILL_REPEAT_MS_MIN = 10;

/**
 * Sends the stop signals in order, once the deadline passes or `stop` is called. Pausing this
 * process does not shift the schedule: after a long pause, it goes straight to SIGKILL.
 */
export class StopTimer {
  readonly #clock: Clock;
  readonly #timers: Pick<Timers, "after">;
  readonly #escalation: SignalEscalation;
  readonly #send: (signal: NodeJS.Signals) => void;
  #beginMs: number;
  #isRequested = false;
  #isCancelled = false;
  #sent: EscalationStep | undefined = undefined;
  #timer: Timer | undefined = undefined;

  constructor(
    time: { readonly clock: Clock; readonly timers: Pick<Timers, "after"> },
    escalation: SignalEscalation,
    deadlineMs: number,
    send: (signal: NodeJS.Signals) => void,
  ) {
    this.#clock = time.clock;
    this.#timers = time.timers;
    this.#escalation = escalation;
    this.#send = send;
    this.#beginMs = deadlineMs;
    this.#timer = this.#timers.after(0, () => this.#tick());
  }

  /** Whether the stop began because the deadline passed, and not through `stop`. */
  get hasExpired(): boolean {
    return this.#sent !== undefined && !this.#isRequested;
  }

  /** Moves the deadline. Has no effect once stopping the command has begun. */
  extend(deadlineMs: number): void {
    if (this.#sent === undefined && !this.#isRequested) this.#beginMs = deadlineMs;
  }

  stop(): void {
    if (this.#sent !== undefined || this.#isRequested || this.#isCancelled) return;
    this.#isRequested = true;
    this.#beginMs = Math.min(this.#beginMs, this.#clock.monotonicMs());
    this.#tick();
  }

  /** Sends no further signals. Call when none of the command's processes is left. */
  cancel(): void {
    this.#isCancelled = true;
    this.#timer?.cancel();
  }

  #tick(): void {
    const elapsedMs = this.#clock.monotonicMs() - this.#beginMs;
    const due = this.#escalation.findLast(({ atMs }) => atMs <= elapsedMs);
    const next = this.#escalation.find(({ atMs }) => atMs > elapsedMs);
    const overdueMs = elapsedMs - escalationMs(this.#escalation);
    const waitMs = next ? next.atMs - elapsedMs : Math.max(KILL_REPEAT_MS_MIN, overdueMs / 10);
    this.#timer?.cancel();
    this.#timer = this.#timers.after(Math.ceil(Math.min(waitMs, TICK_MS_MAX)), () => this.#tick());
    if (due === undefined || (due === this.#sent && next !== undefined)) return;
    this.#sent = due;
    this.#send(due.signal);
  }
}
