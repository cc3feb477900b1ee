/** SIGTERM and SIGINT abort a start at once, and shut down a running member gracefully. */
import { endProcess } from "./end-process.ts";

const SIGNALS = ["SIGTERM", "SIGINT"] as const;

/** One request may come as two signals: `timeout` sends it to the process and to its group. */
const REPEAT_MS_MAX = 1_000;

/**
 * Exits immediately on a signal, for use until the member has started. A start is crash-safe at
 * every point. The handler is needed because the kernel's default action skips a container's PID 1.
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

/** Calls `stop` on the first signal. Another one after `REPEAT_MS_MAX` exits immediately. */
export function stopAtSignal(stop: (signal: NodeJS.Signals) => void): void {
  let firstMs: number | undefined;
  const onSignal = (signal: NodeJS.Signals): void => {
    const nowMs = performance.now();
    if (firstMs !== undefined && nowMs - firstMs > REPEAT_MS_MAX) return endBySignal(signal);
    if (firstMs !== undefined) return;
    firstMs = nowMs;
    stop(signal);
  };
  for (const signal of SIGNALS) {
    process.on(signal, onSignal);
    process.off(signal, endBySignal);
  }
}

/** Re-raises the signal, whose default action waits for no thread. PID 1 ignores it and exits. */
function endBySignal(signal: NodeJS.Signals): void {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
  endProcess(128 + (signal === "SIGINT" ? 2 : 15));
}
