/** SIGTERM and SIGINT: a start is cut off, a member that serves is ended in good order. */
import { endProcess } from "./end-process.ts";

const SIGNALS = ["SIGTERM", "SIGINT"] as const;

/** One request may come as two signals: `timeout` sends it to the process and to its group. */
const REPEAT_MS_MAX = 1_000;

/**
 * Until there is a member: a start may end anywhere, as by a crash. Without a handler the kernel
 * would see to it, but not for process 1 of a container.
 */
export function endAtSignal(): void {
  for (const signal of SIGNALS) process.on(signal, endBySignal);
}

/**
 * etcd ignores SIGUSR1 and SIGUSR2, and log rotation scripts send them. Node would open its
 * unauthenticated inspector at the first and exit at the second.
 */
export function ignoreUserSignals(): void {
  for (const signal of ["SIGUSR1", "SIGUSR2"]) process.on(signal, () => undefined);
}

/** Calls `stop` at the first signal. Whoever sends another later does not want to wait. */
export function stopAtSignal(stop: (signal: NodeJS.Signals) => void): void {
  let firstMs: number | undefined;
  const hear = (signal: NodeJS.Signals): void => {
    const nowMs = performance.now();
    if (firstMs !== undefined && nowMs - firstMs > REPEAT_MS_MAX) return endBySignal(signal);
    if (firstMs !== undefined) return;
    firstMs = nowMs;
    stop(signal);
  };
  for (const signal of SIGNALS) {
    process.on(signal, hear);
    process.off(signal, endBySignal);
  }
}

/** The kernel's own way, which waits for no thread. It passes process 1 by: that one exits. */
function endBySignal(signal: NodeJS.Signals): void {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
  endProcess(128 + (signal === "SIGINT" ? 2 : 15));
}
