/** Catches the signals that would end or suspend this process, and leave its job running. */
import { constants } from "node:os";
import { FORWARDED_SIGNALS, handleSignals, IS_LINUX } from "#host/supervision";

const { signals: S } = constants;
const SUSPENDING = [S.SIGTSTP, S.SIGTTIN, S.SIGTTOU];
const NAMES = new Map(Object.entries(S).map(([name, signal]) => [signal, name]));

/** Whether the signal suspends or resumes a process. */
export function isJobControl(signal: number): boolean {
  return signal === S.SIGCONT || SUSPENDING.includes(signal);
}

/**
 * Calls `handle` for each forwarded signal but SIGINT and SIGTERM, which `CliIo` handles. A signal
 * that suspends a process then suspends this one.
 */
export function onOtherSignals(handle: (signal: number) => void): Disposable {
  const cleanup = new DisposableStack();
  for (const signal of FORWARDED_SIGNALS) {
    const name = NAMES.get(signal);
    if (name === undefined || signal === S.SIGINT || signal === S.SIGTERM) continue;
    const listener = (): void => {
      handle(signal);
      if (!SUSPENDING.includes(signal)) return;
      process.off(name, listener);
      process.kill(process.pid, signal);
      process.on(name, listener);
    };
    process.on(name, listener);
    cleanup.defer(() => process.off(name, listener));
  }
  if (IS_LINUX) {
    const unnamed = FORWARDED_SIGNALS.filter((signal) => !NAMES.has(signal));
    handleSignals(unnamed, (signal) => {
      if (!cleanup.disposed) handle(signal);
    });
  }
  return cleanup;
}
