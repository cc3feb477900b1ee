/**
 * Makes shell job control work for the guarded command. The guard lets the command use the
 * terminal, and suspends itself when the command is suspended.
 */
import { constants } from "node:os";
import {
  foregroundGroup,
  isStopped,
  membersOfGroup,
  ownProcessGroup,
  raiseWithDefaultAction,
  send,
  setForegroundGroup,
} from "#host/supervision";
import { decideOnStop, type Foreground } from "../signal-rules.ts";

export class JobControl {
  readonly #group = ownProcessGroup();
  #hasLentTerminal = false;

  /** Decides whether the command gets the terminal. Call it before each start of the command. */
  lendTerminal(): boolean {
    this.#hasLentTerminal = this.#isAloneInForeground();
    return this.#hasLentTerminal;
  }

  /**
   * Called when a signal has suspended the command, whose process group is `pid`. The guard may
   * suspend itself too, in which case this call blocks until the guard is resumed.
   */
  stopped(pid: number, signal: number): void {
    const action = decideOnStop(signal, this.#foreground(pid));
    if (action === "nothing" || !isStopped(pid)) return;
    if (action !== "give-terminal") {
      raiseWithDefaultAction(action === "stop-job" ? 0 : process.pid, signal);
    }
    if (action === "give-terminal" || this.#isAloneInForeground()) {
      this.#hasLentTerminal = true;
      setForegroundGroup(pid);
    }
    // Resume the command if it is still suspended. Forwarding SIGCONT is not enough, because a
    // guard without a controlling shell never receives that signal.
    if (isStopped(pid)) send(-pid, constants.signals.SIGCONT);
  }

  /** Takes the terminal back when the command is gone. Returns whether the command had it. */
  reclaimTerminal(): boolean {
    const group = this.#hasLentTerminal ? foregroundGroup() : undefined;
    if (group === undefined || membersOfGroup(group).length > 0) return false;
    setForegroundGroup(this.#group);
    return true;
  }

  /**
   * Whether the guard is the only process in the terminal's foreground process group. In a pipeline
   * or a script, the group has other processes too. The group then keeps the terminal until the
   * command tries to read from or configure the terminal.
   */
  #isAloneInForeground(): boolean {
    return foregroundGroup() === this.#group && membersOfGroup(this.#group).length === 1;
  }

  #foreground(commandGroup: number): Foreground {
    const group = foregroundGroup();
    if (group === undefined) return "none";
    return group === this.#group ? "guard" : group === commandGroup ? "command" : "other";
  }
}
