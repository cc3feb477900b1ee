/**
 * Runs one client's updates of a key one at a time, in call order. This is only an optimization: it
 * keeps the updates from conflicting with each other.
 */
import { assert, type Key } from "#base";
import { Code } from "#errors";
import type { Timer, Timers } from "#io";
import { ClientError } from "../error.ts";
import { WAITING_CALLS_MAX } from "../limits.ts";

export interface Turn {
  /** Resolves when all earlier updates of this update's keys have ended their turns. */
  readonly ready: Promise<unknown>;
  /** Whether no later update is queued for any of this update's keys. */
  isLast(): boolean;
  /**
   * Marks this update as running. The next update of its keys may start after `limitMs` at the
   * latest, even if this update never returns.
   */
  begin(limitMs: number): void;
  /** Lets the next update run. Call it when this update finishes or stops waiting. */
  end(): void;
}

export class Turns {
  readonly #timers: Timers;
  /** For each key, a promise that resolves when its last queued turn ends. */
  readonly #last = new Map<Key, Promise<void>>();
  #count = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  take(keys: readonly Key[]): Turn {
    if (this.#count >= WAITING_CALLS_MAX) {
      const text = "too many calls are waiting for this client's earlier updates";
      throw new ClientError(Code.RESOURCE_EXHAUSTED, text, { isUnprocessed: true });
    }
    this.#count += 1;
    const ready = Promise.all(keys.flatMap((key) => this.#last.get(key) ?? []));
    const ended = Promise.withResolvers<void>();
    const over = Promise.all([ready, ended.promise]).then(() => {
      for (const key of keys) if (this.#last.get(key) === over) this.#last.delete(key);
    });
    for (const key of keys) this.#last.set(key, over);
    let timer: Timer | undefined;
    let isEnded = false;
    const end = (): void => {
      if (!isEnded) this.#count -= 1;
      isEnded = true;
      timer?.cancel();
      ended.resolve();
    };
    const begin = (limitMs: number): void => {
      assert(timer === undefined && !isEnded, "a turn began twice, or after its end");
      timer = this.#timers.after(limitMs, end);
    };
    const isLast = (): boolean => keys.every((key) => this.#last.get(key) === over);
    return { ready, isLast, begin, end };
  }
}
