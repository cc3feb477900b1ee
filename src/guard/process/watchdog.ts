/**
 * The process between a guard and its command. It stops the command at the last deadline that it
 * was given, so a frozen guard cannot keep it running, and at once when the guard is gone. If this
 * process is killed too, the kernel kills the command's process group.
 *
 * Its only argument is the command's cgroup, if there is one.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { constants } from "node:os";
import {
  becomeSubreaper,
  bootClock,
  holdingTimers,
  killGroupOnExit,
  reapOrphans,
} from "../../host/supervision.ts";
import { StopTimer } from "../ladder.ts";
import { removeCgroup, spawnInCgroup } from "./cgroup.ts";
import type { FromWatchdog, StartMessage, ToWatchdog } from "./messages.ts";
import { send, signalTree } from "./tree.ts";

/** A terminal sends these to the whole process group. */
const GROUP_SIGNALS: ReadonlySet<string> = new Set(["SIGINT", "SIGQUIT", "SIGWINCH"]);

const cgroup = process.argv[2];
let current: Run | undefined;

class Run {
  readonly stopTimer: StopTimer;
  /** Undefined once the main process has exited. */
  #pid: number | undefined = undefined;
  #exitCode = 0;
  #killGroup: (() => void) | undefined = undefined;

  constructor({ ladder, deadlineMs }: StartMessage) {
    const time = { clock: bootClock, timers: holdingTimers };
    this.stopTimer = new StopTimer(time, ladder, deadlineMs, (signal) => {
      if (signal === "SIGKILL") this.#endGroup();
      signalTree({ cgroup }, signal);
    });
  }

  start({ command: [program = "", ...args], env }: StartMessage): void {
    const fork = (): ChildProcess =>
      spawn(program, args, { env, stdio: "inherit", detached: true });
    const child = cgroup === undefined ? fork() : spawnInCgroup(cgroup, process.pid, fork);
    child.on("error", (error) => this.fail(error));
    child.on("exit", (code, signal) => {
      this.#pid = undefined;
      this.#exitCode = code ?? 128 + constants.signals[signal as NodeJS.Signals];
      this.#endRest();
    });
    this.#pid = child.pid;
    if (child.pid !== undefined) this.#killGroup = killGroupOnExit(child.pid);
  }

  fail({ code, message }: NodeJS.ErrnoException): void {
    tell({ kind: "failed", code, message });
    this.#endRest();
  }

  /** Descendants that outlive the main process would be unguarded. */
  #endRest(): void {
    if (this.reap()) this.stopTimer.stop();
  }

  signal(signal: NodeJS.Signals): void {
    if (this.#pid !== undefined) send(GROUP_SIGNALS.has(signal) ? -this.#pid : this.#pid, signal);
  }

  /** Ends the run when no process is left. Returns whether any is. */
  reap(): boolean {
    if (reapOrphans(this.#pid) || this.#pid !== undefined) return true;
    this.stopTimer.cancel();
    this.#endGroup();
    current = undefined;
    tell({ kind: "exited", exitCode: this.#exitCode, hasExpired: this.stopTimer.hasExpired });
    if (!process.connected) leave();
    return false;
  }

  #endGroup(): void {
    this.#killGroup?.();
    this.#killGroup = undefined;
  }
}

function tell(message: FromWatchdog): void {
  // A guard that cannot be told is gone, which "disconnect" handles.
  if (process.connected) process.send?.(message, undefined, undefined, () => undefined);
}

function start(message: StartMessage): void {
  if (bootClock.monotonicMs() >= message.deadlineMs) {
    tell({ kind: "exited", exitCode: 0, hasExpired: true });
    return;
  }
  current = new Run(message);
  try {
    current.start(message);
  } catch (error) {
    current.fail(error as Error);
  }
}

function receive(message: ToWatchdog): void {
  switch (message.kind) {
    case "start":
      return start(message);
    case "stop":
      return current?.stopTimer.stop();
    case "forward":
      return current?.signal(message.signal);
    case "extend":
      if (current === undefined) return;
      if (message.signal !== undefined) {
        current.signal(message.signal);
        tell({ kind: "signalled" });
      }
      return current.stopTimer.extend(message.deadlineMs);
  }
}

function leave(): void {
  if (current !== undefined) return current.stopTimer.stop();
  if (cgroup !== undefined) removeCgroup(cgroup);
  process.exit(0);
}

becomeSubreaper();
// Signals for the command come through the guard. SIGUSR1 would open Node's inspector.
for (const signal of ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const) {
  process.on(signal, () => undefined);
}
process.on("SIGCHLD", () => current?.reap());
process.on("message", receive);
process.on("disconnect", leave);
if (!process.connected) leave();
