/** Messages between a guard and its watchdog. Deadlines are times since boot, in milliseconds. */
import type { SignalEscalation } from "../signal-escalation.ts";
import type { CallerState } from "./caller.ts";

/** The command that exec.ts runs. Arguments and `NAME=value` entries are latin1 byte strings. */
export interface ExecRequest {
  readonly command: readonly string[];
  readonly env: readonly string[];
  readonly caller: CallerState;
  /** The guard's pid. The guard's caller takes this to be the pid of the command. */
  readonly callerPid: number;
  readonly takesTerminal: boolean;
}

export interface StartMessage {
  readonly kind: "start";
  readonly request: ExecRequest;
  /**
   * The signals that stop the command, and when to send each. Do not rename the field: after an
   * upgrade, a guard that is already running may send this message to a watchdog of a newer
   * release.
   */
  readonly ladder: SignalEscalation;
  readonly deadlineMs: number;
}

export type ToWatchdog =
  | StartMessage
  | {
      readonly kind: "extend";
      readonly deadlineMs: number;
      readonly signal: NodeJS.Signals | undefined;
    }
  | { readonly kind: "forward"; readonly signal: number }
  | { readonly kind: "stop" };

export type FromWatchdog =
  | { readonly kind: "ready" }
  | { readonly kind: "signalled" }
  /**
   * The command exited with 0 but left processes running, as a daemon does. The watchdog is
   * stopping those processes.
   */
  | { readonly kind: "daemonized" }
  /** The command could not start; `code` is the errno name. An "exited" message follows. */
  | { readonly kind: "failed"; readonly code: string | undefined; readonly message: string }
  | { readonly kind: "stopped"; readonly pid: number; readonly signal: number }
  /** `status` is the exit code, or minus the number of the signal that killed the command. */
  | { readonly kind: "exited"; readonly status: number; readonly hasExpired: boolean };
