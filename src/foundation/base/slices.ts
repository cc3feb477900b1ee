/**
 * Long computations, split into slices between which the event loop runs.
 *
 * The computation is a generator that yields whenever its WorkBudget says that the slice is full.
 * Slices are measured in units of work and never in time, so they are the same on every run.
 */

/**
 * A promise for background work, such as a disk read, that will make the caller's next step quick.
 * Undefined if no such work is needed. The promise never rejects. A caller that does not wait for
 * it is slower, but still correct.
 */
export type Wait = Promise<void> | undefined;

/**
 * A computation that yields to the event loop after each slice (a bounded amount of work). If it
 * yields a promise, the next slice should start after that promise has resolved.
 */
export type Sliced<T> = Generator<Wait, T, void>;

/** Yields only if there is something to wait for. */
export function* waitFor(wait: Wait): Sliced<void> {
  if (wait !== undefined) yield wait;
}

export class WorkBudget {
  /** Units of work between two yields. One unit is about the cost of deleting one key. */
  readonly sliceUnits: number;
  /** Units of work done since the last `reset`. */
  spent = 0;
  #sliceEnd: number;

  constructor(sliceUnits: number) {
    this.sliceUnits = sliceUnits;
    this.#sliceEnd = sliceUnits;
  }

  /** Units of work left before the next yield; at least 1. */
  get left(): number {
    return Math.max(1, Math.floor(this.#sliceEnd - this.spent));
  }

  reset(): void {
    this.spent = 0;
    this.#sliceEnd = this.sliceUnits;
  }

  /** Records work that was done. Returns true if the caller must now yield to the event loop. */
  spend(units: number): boolean {
    this.spent += units;
    if (this.spent < this.#sliceEnd) return false;
    this.#sliceEnd = this.spent + this.sliceUnits;
    return true;
  }
}

/** A computation that has yielded and is unfinished. Its owner must finish or cancel it. */
export class SlicedTask<T extends object> {
  /** If set, a promise that the caller should await before it calls `step` again. */
  wait: Wait;
  readonly #work: Sliced<T | undefined>;

  /** Runs `work` to its first yield. Returns its result if it finished, else a task to resume. */
  static start<T extends object>(work: Sliced<T>): T | SlicedTask<T> {
    const first = work.next();
    return first.done === true ? first.value : new SlicedTask(work, first.value);
  }

  /** Runs the computation to its end without yielding, which blocks the event loop. */
  static finish<T extends object>(started: T | SlicedTask<T>): T {
    if (!(started instanceof SlicedTask)) return started;
    for (;;) {
      const result = started.step();
      if (result !== undefined) return result;
    }
  }

  private constructor(work: Sliced<T>, wait: Wait) {
    this.#work = work;
    this.wait = wait;
  }

  /** Runs the computation to its next yield. Returns undefined until it has finished. */
  step(): T | undefined {
    const next = this.#work.next();
    this.wait = next.done === true ? undefined : next.value;
    return next.done === true ? next.value : undefined;
  }

  /** Stops the computation and runs its `finally` blocks. No effect once it has finished. */
  cancel(): void {
    this.#work.return(undefined);
  }
}
