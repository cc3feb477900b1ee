/** A load or a fault that goes on beside a test. */
import type { TestContext } from "node:test";

/** Repeats `step` in the background, until the result is called or the test ends. */
export function repeat(t: TestContext, step: () => Promise<unknown>): () => Promise<void> {
  let isOver = false;
  const running = (async (): Promise<void> => {
    while (!isOver) await step();
  })();
  const stop = async (): Promise<void> => {
    isOver = true;
    await running;
  };
  t.after(stop);
  return stop;
}
