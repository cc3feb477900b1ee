/** How long this process's threads were ready to run but had no CPU, as Linux counts it. */
import { readdirSync, readFileSync } from "node:fs";
import { IS_LINUX } from "#native";
import { orNaN } from "./process-stats.ts";

const TASKS = "/proc/self/task";

/** The IDs of libuv's pool threads. They can be cached: libuv starts all at once and keeps them. */
let pool: readonly string[] = [];

function isOfPool(thread: string): boolean {
  const isNamed = () => readFileSync(`${TASKS}/${thread}/comm`, "utf8") === "libuv-worker\n";
  return orNaN(() => Number(isNamed())) === 1;
}

function waitedMs(thread: string): number {
  const read = () => readFileSync(`${TASKS}/${thread}/schedstat`, "utf8");
  return orNaN(() => Number(read().split(" ")[1]) / 1e6);
}

/**
 * Implements `Clock.measureCpuWait`. A file operation runs on a pool thread and completes on the
 * main thread. The pool thread is unknown, so the estimate is the longest wait of any pool thread
 * plus the wait of the main thread.
 */
export function measureCpuWait(): () => number | undefined {
  if (!IS_LINUX) return () => undefined;
  if (pool.length === 0) orNaN(() => (pool = readdirSync(TASKS).filter(isOfPool)).length);
  // Read the main thread's counter last, since it may be preempted while reading the other
  // counters.
  const threads = [...pool, String(process.pid)];
  const before = threads.map(waitedMs);
  return () => {
    const waits = threads.map((thread, at) => waitedMs(thread) - (before[at] as number));
    const totalMs = (waits.pop() as number) + Math.max(0, ...waits);
    return Number.isNaN(totalMs) ? undefined : totalMs;
  };
}
