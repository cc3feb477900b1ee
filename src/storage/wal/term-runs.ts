/**
 * The terms of a log's entries, run-length encoded: each term costs two numbers.
 *
 * Invariant: terms never decrease with the index, and are known for [baseIndex, lastIndex].
 */
import { assert } from "#base";

export class TermRuns {
  /** First index of each run, ascending; run i ends where run i + 1 begins. */
  #starts: number[];
  #terms: number[];
  #last: number;

  /** Creates an empty log that continues after (index, term). */
  constructor(index: number, term: number) {
    this.#starts = [index];
    this.#terms = [term];
    this.#last = index;
  }

  /** The first index whose term is known: the one before the log's first entry. */
  get baseIndex(): number {
    return this.#starts[0] as number;
  }

  get lastIndex(): number {
    return this.#last;
  }

  get lastTerm(): number {
    return this.#terms[this.#terms.length - 1] as number;
  }

  /** Appends an entry. An existing index replaces that entry and drops all later ones. */
  append(index: number, term: number): void {
    if (index <= this.#last) this.truncate(index);
    assert(index === this.#last + 1, "term runs: an append must not leave a gap");
    assert(term >= this.lastTerm, "term runs: the term must not decrease");
    if (term !== this.lastTerm) {
      this.#starts.push(index);
      this.#terms.push(term);
    }
    this.#last = index;
  }

  /** Drops the entries from `index` on. `index` must be above `baseIndex`. */
  truncate(index: number): void {
    assert(index > this.baseIndex, "term runs: truncation must stay above the base index");
    if (index > this.#last) return;
    while ((this.#starts[this.#starts.length - 1] as number) >= index) {
      this.#starts.pop();
      this.#terms.pop();
    }
    this.#last = index - 1;
  }

  /**
   * The term of the entry at `index`, or undefined outside [baseIndex, lastIndex]. Checks the
   * newest term first.
   */
  term(index: number): number | undefined {
    const starts = this.#starts;
    if (index > this.#last || index < (starts[0] as number)) return undefined;
    let run = starts.length - 1;
    if ((starts[run] as number) <= index) return this.#terms[run];
    let lo = 0;
    // Binary search. Invariant: starts[lo] <= index < starts[run].
    while (run - lo > 1) {
      const middle = (lo + run) >> 1;
      if ((starts[middle] as number) <= index) lo = middle;
      else run = middle;
    }
    return this.#terms[lo];
  }

  /** Advances `baseIndex` to `index`, dropping the terms of earlier entries. */
  forget(index: number): void {
    if (index <= this.baseIndex) return;
    assert(index <= this.#last, "term runs: the new base must be in the log");
    let run = this.#starts.length - 1;
    while ((this.#starts[run] as number) > index) run -= 1;
    this.#starts = this.#starts.slice(run);
    this.#terms = this.#terms.slice(run);
    this.#starts[0] = index;
  }

  /** Resets to an empty log that continues after (index, term). */
  reset(index: number, term: number): void {
    this.#starts = [index];
    this.#terms = [term];
    this.#last = index;
  }
}
