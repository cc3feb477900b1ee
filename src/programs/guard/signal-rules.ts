/** What the guard does with a signal, and when its command is stopped by one. Pure decisions. */
import { constants } from "node:os";

const { signals: S } = constants;
const REAL_TIME = Array.from({ length: 31 }, (_, at) => 34 + at);

/** Signals that cannot be caught, or that the guard's own children, writes and faults raise. */
const OWN = [
  S.SIGKILL,
  S.SIGSTOP,
  S.SIGCHLD,
  S.SIGPIPE,
  S.SIGXFSZ,
  S.SIGSEGV,
  S.SIGBUS,
  S.SIGFPE,
  S.SIGILL,
];
/** After the guard receives one of these signals, it does not restart the command. */
const FINAL = [S.SIGTERM, S.SIGINT, S.SIGQUIT];
/** A terminal sends these to a whole process group. */
const TO_GROUP = [S.SIGINT, S.SIGQUIT, S.SIGWINCH, S.SIGTSTP, S.SIGCONT];

export const FORWARDED_SIGNALS: readonly number[] = [...new Set(Object.values(S))]
  .filter((signal) => !OWN.includes(signal))
  .concat(REAL_TIME);

export function goesToGroup(signal: number): boolean {
  return TO_GROUP.includes(signal);
}

export interface SignalEffect {
  /** Whether this signal terminates the guard if no command is running. */
  readonly endsIdleGuard: boolean;
  readonly isFinal: boolean;
}

/** A signal that the caller ignores, as `nohup` does with SIGHUP, never ends the guard. */
export function effectOf(signal: number, isIgnoredByCaller: boolean): SignalEffect {
  const isFinal = !isIgnoredByCaller && FINAL.includes(signal);
  return { isFinal, endsIdleGuard: isFinal || (!isIgnoredByCaller && signal === S.SIGHUP) };
}

/** Whose process group has the terminal: the guard's, the command's, another job's, or none. */
export type Foreground = "guard" | "command" | "other" | "none";

/**
 * The command has its own process group, so the caller's shell sees only the guard stop.
 * - "give-terminal": the command tried to use the terminal, which its job has.
 * - "stop-job": the terminal stopped the command, and would have stopped the caller's whole group.
 * - "stop-guard": the signal was meant for the command alone.
 * - "nothing": a debugger or a CPU limiter paused the command, and the guard must keep it fresh.
 */
export function decideOnStop(
  signal: number,
  foreground: Foreground,
): "give-terminal" | "stop-job" | "stop-guard" | "nothing" {
  if (signal === S.SIGSTOP) return foreground === "command" ? "stop-guard" : "nothing";
  if (signal === S.SIGTSTP) return foreground === "command" ? "stop-job" : "stop-guard";
  if (foreground === "guard") return "give-terminal";
  return foreground === "other" ? "stop-job" : "stop-guard";
}

/** Whether Ctrl-C or Ctrl-\ ended a command that had the terminal, unseen by the guard. */
export function isKeyboardInterrupt(status: number): boolean {
  return [S.SIGINT, S.SIGQUIT].some((signal) => status === -signal || status === 128 + signal);
}
