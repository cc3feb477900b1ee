/**
 * Handles SIGTERM and SIGINT. During startup they end the process at once. After that, they shut
 * the member down gracefully.
 */
import { endProcess } from "./end-process.ts";

const SIGNALS = ["SIGTERM", "SIGINT"] as const;

/**
 * Signals this close together are treated as one stop request. The `timeout` command, for example,
 * signals both the process and its group.
 */
const REPEAT_MS_MAX = 1_000;

/**
 * Makes SIGTERM and SIGINT exit immediately, until the member has started. This is safe because
 * startup tolerates a crash at any point. A handler is needed because PID 1 in a container ignores
 * signals that it does not handle.
 */
export function endAtSignal(): void {
  for (const signal of SIGNALS) process.on(signal, endBySignal);
}

/**
 * Ignores SIGUSR1 and SIGUSR2, as etcd does, since log rotation scripts send them. By default Node
 * opens its unauthenticated inspector on SIGUSR1, and exits on SIGUSR2.
 */
export function ignoreUserSignals(): void {
  for (const signal of ["SIGUSR1", "SIGUSR2"]) process.on(signal, () => undefined);
}

/**
 * Calls `stop` on the first SIGTERM or SIGINT. A further signal more than `REPEAT_MS_MAX` later
 * ends the process immediately.
 */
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

/**
 * Ends the process by re-raising the signal, which does not wait for any thread. As PID 1 the
 * process survives the signal, so it then exits explicitly.
 */
function endBySignal(signal: NodeJS.Signals): void {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
  endProcess(128 + (signal === "SIGINT" ? 2 : 15));
}
