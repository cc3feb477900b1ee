/** Decides what the guard does when it gets a signal, or a signal suspends its command. No I/O. */
import { constants } from "node:os";

const { signals: S } = constants;

/** After the guard receives one of these signals, it does not restart the command. */
const FINAL = [S.SIGTERM, S.SIGINT, S.SIGQUIT];
/**
 * Signals that are forwarded to the command's whole process group, because a terminal would send
 * them to the whole group too.
 */
const TO_GROUP = [S.SIGINT, S.SIGQUIT, S.SIGWINCH, S.SIGTSTP, S.SIGCONT];

export function goesToGroup(signal: number): boolean {
  return TO_GROUP.includes(signal);
}

export interface SignalEffect {
  /** Whether this signal terminates the guard if no command is running. */
  readonly endsIdleGuard: boolean;
  readonly isFinal: boolean;
}

/**
 * How a signal affects the guard itself. A signal that the guard's caller set to be ignored, as
 * `nohup` does with SIGHUP, never ends the guard.
 */
export function effectOf(signal: number, isIgnoredByCaller: boolean): SignalEffect {
  const isFinal = !isIgnoredByCaller && FINAL.includes(signal);
  return { isFinal, endsIdleGuard: isFinal || (!isIgnoredByCaller && signal === S.SIGHUP) };
}

/** Whose process group has the terminal: the guard's, the command's, another job's, or none. */
export type Foreground = "guard" | "command" | "other" | "none";

/**
 * Decides what the guard does when a signal suspends the command. The command has its own process
 * group, so the caller's shell notices only if the guard suspends itself too.
 * - "give-terminal": the command tried to use the terminal while its job is in the foreground.
 * - "stop-job": the terminal stopped the command, and would have stopped the caller's whole group.
 * - "stop-guard": the signal was meant for the command alone.
 * - "nothing": a debugger or a CPU limiter paused the command. The guard must keep running, to
 *   keep the configuration fresh.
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

/**
 * Whether the exit status shows that Ctrl-C or Ctrl-\ ended the command. While the command has the
 * terminal, the guard does not receive those signals.
 */
export function isKeyboardInterrupt(status: number): boolean {
  return [S.SIGINT, S.SIGQUIT].some((signal) => status === -signal || status === 128 + signal);
}
