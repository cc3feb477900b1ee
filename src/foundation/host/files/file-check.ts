/**
 * Runs a caller's check of some files on request, and remembers the result. A check that does not
 * finish in time is reported as a hung file system.
 */
import { systemClock } from "../system/clock.ts";

/**
 * A check that takes longer than this is reported as hung. The limit is generous, because a check
 * makes several requests, and each may queue for the thread pool.
 */
const HUNG_MS = 10_000;

export class FileCheck {
  readonly #what: string;
  readonly #look: (previous: string | undefined) => Promise<string | undefined>;
  #running: { readonly done: Promise<void>; readonly sinceMs: number } | undefined;
  #failure: string | undefined;

  /**
   * `what` describes the files in messages. `look` checks them and resolves to the problem that it
   * found, if any. It must never reject.
   */
  constructor(what: string, look: (previous: string | undefined) => Promise<string | undefined>) {
    this.#what = what;
    this.#look = look;
  }

  /** The problem that the last check found, or a message that the running check is hung. */
  get failure(): string | undefined {
    const waitedMs = this.#running ? systemClock.monotonicMs() - this.#running.sinceMs : 0;
    if (waitedMs <= HUNG_MS) return this.#failure;
    return `the file system of ${this.#what} does not respond; check the mount`;
  }

  /** Starts a check or joins the running one, so that a hung mount blocks only one thread. */
  run(): Promise<void> {
    this.#running ??= {
      sinceMs: systemClock.monotonicMs(),
      done: this.#look(this.#failure).then((failure) => {
        this.#failure = failure;
        this.#running = undefined;
      }),
    };
    return this.#running.done;
  }
}
