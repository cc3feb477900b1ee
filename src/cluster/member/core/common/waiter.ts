/** Adapters for `Waiter`, the callback pair that the hot path uses instead of promises. */
import type { CallStage, CallTrace } from "#io";
import type { Presence } from "#scheduler";
import type { Waiter } from "./types.ts";

/** Runs a callback-style request and settles with its result. */
export function promised<T>(run: (waiter: Waiter<T>) => void, call?: Presence): Promise<T> {
  return new Promise((resolve, reject) => run({ call, done: resolve, refused: reject }));
}

/** Begins a stage of `trace`, and returns a waiter that ends it before it calls `waiter`. */
export function inStage<T>(trace: CallTrace, stage: CallStage, waiter: Waiter<T>): Waiter<T> {
  trace.enter(stage);
  return {
    done: (outcome) => {
      trace.leave();
      waiter.done(outcome);
    },
    refused: (error) => waiter.refused(error),
  };
}

/** Discards a proposal's result, for callers that check the state later and retry if needed. */
export const IGNORE_RESULT: Waiter<unknown> = {
  done: () => undefined,
  refused: () => undefined,
};
