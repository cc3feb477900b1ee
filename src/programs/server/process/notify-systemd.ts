/** Readiness and watchdog notifications for a systemd service with Type=notify. */
import { SystemdNotifier } from "#host/supervision";
import type { Timer, Timers } from "#io";
import { print, STDERR } from "#host/print";

/** systemd recommends at least two watchdog pings per watchdog period. */
const PINGS_PER_PERIOD = 3;

function warn(message: string): void {
  print(STDERR, `holdfast: ${message}\n`);
}

/** Sends `state`, such as "READY=1", if NOTIFY_SOCKET is set. False if nothing was sent. */
export function notifySystemd(environment: NodeJS.ProcessEnv, state: string): boolean {
  return new SystemdNotifier(environment, process.pid, warn).notify(state);
}

/**
 * Pings systemd's watchdog for as long as the event loop runs, so that a process that hangs is
 * restarted. Undefined if systemd expects no pings from this process.
 */
export function startWatchdogPings(
  environment: NodeJS.ProcessEnv,
  pid: number,
  timers: Timers,
): Timer | undefined {
  const systemd = new SystemdNotifier(environment, pid, warn);
  if (systemd.watchdogMs === undefined) return undefined;
  const periodMs = Math.max(1, systemd.watchdogMs / PINGS_PER_PERIOD);
  return timers.every(periodMs, () => void systemd.notify("WATCHDOG=1"));
}
