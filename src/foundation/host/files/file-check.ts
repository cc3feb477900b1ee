/** A repeated look at some files, which may hang with their file system. */
import { systemClock } from "../system/clock.ts";

/** A look makes several requests, and waits for its turn in the thread pool. */
const HUNG_MS = 10_000;

export class FileCheck {
  readonly #what: string;
  readonly #look: (previous: string | undefined) => Promise<string | undefined>;
  #running: { readonly done: Promise<void>; readonly sinceMs: number } | undefined;
  #failure: string | undefined;

  /** `look` resolves to what is wrong with the files that `what` names, and never rejects. */
  constructor(what: string, look: (previous: string | undefined) => Promise<string | undefined>) {
    this.#what = what;
    this.#look = look;
  }

  /** What the last look found, or that the present one hangs. */
  get failure(): string | undefined {
    const waitedMs = this.#running ? systemClock.monotonicMs() - this.#running.sinceMs : 0;
    if (waitedMs <= HUNG_MS) return this.#failure;
    return `the file system of ${this.#what} does not respond; check the mount`;
  }

  /** Only one look runs at a time, so a hung mount holds one thread. */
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
