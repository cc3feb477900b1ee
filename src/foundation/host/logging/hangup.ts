/**
 * SIGHUP has two meanings. A tool such as logrotate sends it to have the logs reopened, and a
 * closing terminal sends it to end its programs. It is treated as a request to exit only if the
 * process loses its terminal at about the same time. A process that has outlived its terminal, as
 * after `disown`, therefore still survives logrotate.
 */
import { isatty } from "node:tty";
import { IS_LINUX } from "#native";
import { foregroundGroup } from "../process/terminal.ts";
import { systemTimers } from "../system/timers.ts";
import { reopenLogs } from "./line-writer.ts";

const CHECK_MS = 250;
/** SIGHUP is treated as a request to exit if the terminal closes within this time of the signal. */
const TOGETHER_MS = 2_000;

/**
 * Makes SIGHUP reopen the log files, and also act as SIGTERM if the terminal has closed, until the
 * returned function is called.
 */
export function handleHangup(): () => void {
  // Find the standard streams that are attached to a terminal. Under nohup there are none.
  const descriptors = [0, 1, 2].filter((descriptor) => isatty(descriptor));
  // Also watch for the loss of the controlling terminal. When a shell exits, its terminal may stay
  // open, so `isatty` alone would not notice.
  const isControlled = (): boolean => IS_LINUX && foregroundGroup() !== undefined;
  const wasControlled = descriptors.length > 0 && isControlled();
  let signalMs = Number.NEGATIVE_INFINITY;
  let closedMs = Number.POSITIVE_INFINITY;
  const check = (): void => {
    const isOpen = descriptors.every((one) => isatty(one)) && (!wasControlled || isControlled());
    if (!isOpen) {
      closedMs = Math.min(closedMs, performance.now());
      watch?.cancel();
    }
    if (Math.abs(closedMs - signalMs) <= TOGETHER_MS) process.kill(process.pid, "SIGTERM");
  };
  const watch = descriptors.length > 0 ? systemTimers.every(CHECK_MS, check) : undefined;
  const onSignal = (): void => {
    reopenLogs();
    // The shell and the kernel may each send a SIGHUP. Raise SIGTERM only once, because a second
    // SIGTERM would abort the graceful shutdown.
    if (Math.abs(closedMs - signalMs) <= TOGETHER_MS) return;
    signalMs = performance.now();
    check();
  };
  process.on("SIGHUP", onSignal);
  return () => {
    watch?.cancel();
    process.off("SIGHUP", onSignal);
  };
}
