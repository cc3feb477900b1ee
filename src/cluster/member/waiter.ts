/** Adapters for `Waiter`, the callback pair that the hot path uses instead of promises. */
import type { Waiter } from "./types.ts";

/** Runs a callback-style call and settles with its result. */
export function promised<T>(call: (waiter: Waiter<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => call({ done: resolve, refused: reject }));
}

/** Discards a proposal's result, for callers that check the state later and retry if needed. */
export const IGNORE_RESULT: Waiter<unknown> = {
  done: () => undefined,
  refused: () => undefined,
};
