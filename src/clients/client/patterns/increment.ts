/**
 * Implements `kv.increment`. One client's queued increments of a key are batched into one
 * transaction. Each call still gets the sum that it would have got alone, and keeps its own timeout
 * and signal.
 */
import { assert, type Key } from "#base";
import { sleep, type Timer } from "#io";
import { offAbort, onAbort, untilAborted } from "../abort.ts";
import type { Core } from "../core.ts";
import { cancelled, deadlineExceeded } from "../error.ts";
import { INCREMENTS_MERGED_MAX } from "../limits.ts";
import type { UpdateOptions } from "../types.ts";
import { scopeOf } from "./context.ts";
import { failureOf } from "./outcome.ts";
import type { Turn } from "./turns.ts";
import { conflicted, type Run, timedOutInQueue, type Updater } from "./update.ts";

/** The options that must be equal for increments to share a transaction. */
const SHARED_OPTIONS = [
  "lease",
  "fence",
  "isRepeatable",
  "endpoint",
  "preferNearest",
  "requireLeader",
  "failFast",
] as const satisfies readonly (keyof UpdateOptions)[];

interface Increment {
  readonly amount: number;
  readonly timeoutMs: number;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
  timer: Timer;
  /**
   * What this call returns or throws if the transaction in flight succeeds. Undefined if the call
   * is not part of such a transaction.
   */
  result: number | RangeError | undefined;
  handleEvent(): void;
  resolve(sum: number): void;
  reject(error: unknown): void;
}

export class Counters {
  readonly #core: Core;
  readonly #updater: Updater;
  /** For each key, the newest batch of increments that has not started yet. */
  readonly #waiting = new Map<Key, Batch>();

  constructor(core: Core, updater: Updater) {
    this.#core = core;
    this.#updater = updater;
  }

  add(key: Key, amount: number, options: UpdateOptions): Promise<number> {
    if (options.signal?.aborted === true) throw cancelled();
    const waiting = this.#waiting.get(key);
    if (waiting?.admits(options) === true) return waiting.add(amount, options);
    const batch = new Batch(this.#core, this.#updater, key, options);
    this.#waiting.set(key, batch);
    const sum = batch.add(amount, options);
    void batch.run().then(() => this.#waiting.get(key) === batch && this.#waiting.delete(key));
    return sum;
  }
}

class Batch {
  readonly #core: Core;
  readonly #updater: Updater;
  readonly #key: Buffer;
  readonly #turn: Turn;
  readonly #scope: AbortController;
  readonly #run: Run & { timeoutMs: number };
  readonly #calls = new Set<Increment>();
  #hasBegun = false;

  constructor(core: Core, updater: Updater, key: Key, options: UpdateOptions) {
    this.#core = core;
    this.#updater = updater;
    this.#key = Buffer.from(key, "latin1");
    this.#turn = updater.turns.take([key]);
    this.#scope = scopeOf(core, undefined);
    this.#run = { ...options, signal: this.#scope.signal, timeoutMs: 0, mayBeApplied: false };
  }

  admits(options: UpdateOptions): boolean {
    return (
      !this.#hasBegun &&
      !this.#scope.signal.aborted &&
      this.#calls.size < INCREMENTS_MERGED_MAX &&
      this.#turn.isLast() &&
      SHARED_OPTIONS.every((name) => options[name] === this.#run[name])
    );
  }

  add(amount: number, options: UpdateOptions): Promise<number> {
    assert(!this.#hasBegun, "an increment joined a batch that has begun");
    const { clock, timers } = this.#core;
    const { signal, timeoutMs = this.#core.options.timeoutMs } = options;
    this.#run.timeoutMs = Math.max(this.#run.timeoutMs, timeoutMs);
    return new Promise((resolve, reject) => {
      const call: Increment = {
        amount,
        timeoutMs,
        deadlineMs: clock.monotonicMs() + timeoutMs,
        signal,
        timer: timers.after(timeoutMs, () => this.#expire(call)),
        result: undefined,
        handleEvent: () => this.#leave(call, cancelled()),
        resolve,
        reject,
      };
      onAbort(signal, call);
      this.#calls.add(call);
    });
  }

  /** Writes the batch, and resolves or rejects each of its calls. Never rejects itself. */
  async run(): Promise<void> {
    try {
      await untilAborted(this.#turn.ready, this.#scope.signal);
      this.#hasBegun = true;
      this.#turn.begin(this.#run.timeoutMs);
      this.#dropLate(0, () => timedOutInQueue([this.#key]));
      for (let conflicts = 1; this.#calls.size > 0 && !(await this.#write()); conflicts += 1) {
        const delayMs = this.#updater.delayAfter(conflicts);
        this.#dropLate(delayMs, () => conflicted([this.#key], conflicts, this.#run));
        await sleep(this.#core.timers, delayMs, this.#scope.signal);
      }
    } catch (error) {
      for (const call of this.#calls) this.#end(call, failureOf(error, this.#run.mayBeApplied));
    }
    assert(this.#calls.size === 0, "an increment was left without a result");
    this.#turn.end();
  }

  /** Tries once to write the new sum. Returns false if another writer changed the key first. */
  async #write(): Promise<boolean> {
    const change = ([value]: (Buffer | undefined)[]) => [this.#sumAll(value)];
    const isWritten = (await this.#updater.attempt([this.#key], change, this.#run)) !== undefined;
    for (const call of this.#calls) {
      assert(call.result !== undefined, "an increment was left out of its transaction");
      if (!isWritten) call.result = undefined;
      else if (typeof call.result === "number") this.#remove(call).resolve(call.result);
      else this.#end(call, call.result);
    }
    return isWritten;
  }

  /**
   * Adds each call's amount to the counter `value`, and stores the running sum as that call's
   * result. Returns the final sum, or undefined if every addition would leave the safe integer
   * range.
   */
  #sumAll(value: Buffer | undefined): string | undefined {
    const name = `"${String(this.#key)}"`;
    const text = value?.toString("latin1") ?? "0";
    if (!/^-?\d+$/.test(text)) {
      throw new TypeError(`cannot add to ${name}: its value is not a decimal integer`);
    }
    const first = Number(text);
    let sum: number | undefined;
    for (const call of this.#calls) {
      const next = (sum ?? first) + call.amount;
      if (Number.isSafeInteger(first) && Number.isSafeInteger(next)) call.result = sum = next;
      else {
        const problem = "a counter stays within ±(2^53 - 1)";
        call.result = new RangeError(`cannot add ${call.amount} to ${name}: ${problem}`);
      }
    }
    return sum?.toString();
  }

  /** Fails the calls that would time out before the next attempt starts in `delayMs`. */
  #dropLate(delayMs: number, errorOf: () => unknown): void {
    const startMs = this.#core.clock.monotonicMs() + delayMs;
    for (const call of this.#calls) if (call.deadlineMs <= startMs) this.#leave(call, errorOf());
  }

  /**
   * Handles a call's timeout. A call that is still queued fails. Once the batch has begun, its
   * requests use the longest timeout of its calls. A call with a shorter timeout then gets that
   * much time again, and fails alone if the batch has not finished by then.
   */
  #expire(call: Increment): void {
    if (!this.#hasBegun) this.#leave(call, timedOutInQueue([this.#key]));
    else if (call.timeoutMs < this.#run.timeoutMs) {
      const leave = (): void => this.#leave(call, deadlineExceeded());
      call.timer = this.#core.timers.after(call.timeoutMs, leave);
    }
  }

  /** Fails one call and removes it from the batch. The remaining calls continue. */
  #leave(call: Increment, error: unknown): void {
    this.#end(call, failureOf(error, typeof call.result === "number" || this.#run.mayBeApplied));
  }

  #end(call: Increment, error: unknown): void {
    this.#remove(call).reject(error);
  }

  #remove(call: Increment): Increment {
    assert(this.#calls.delete(call), "an increment got two results");
    call.timer.cancel();
    offAbort(call.signal, call);
    if (this.#calls.size === 0) this.#scope.abort(cancelled());
    return call;
  }
}
