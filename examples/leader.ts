// Runs a scheduler on one process at a time. Other copies wait, and take over when it stops.
import { setTimeout } from "node:timers/promises";
import { connect, type Hold } from "holdfast/client";

using client = connect({ endpoints: process.env.ENDPOINTS ?? "http://127.0.0.1:2379" });

const shutdown = new AbortController();
process.once("SIGINT", () => shutdown.abort());
process.once("SIGTERM", () => shutdown.abort());

// A real scheduler would loop until the signal is aborted.
async function schedule({ signal }: Hold): Promise<void> {
  for (const round of [1, 2, 3]) {
    signal.throwIfAborted();
    console.log(`leading, round ${round}`);
    await setTimeout(500, undefined, { signal });
  }
}

await client.election("examples/scheduler").lead(`process-${process.pid}`, schedule, {
  signal: shutdown.signal,
  onError: (error) => console.error("campaigning again after:", error),
});
console.log("resigned");
