/**
 * The watchdog process, which is the guard's child and the command's parent. It stops the command
 * when the latest deadline from the guard passes, so the command stops even if the guard is frozen.
 * If the guard dies, it stops the command at once. If the watchdog is killed too, the kernel kills
 * the command's process group.
 *
 * Its only argument is the command's cgroup, if there is one.
 */
import { closeSync, constants as files, readFileSync } from "node:fs";
import { Socket } from "node:net";
import { constants } from "node:os";
import {
  becomeSubreaper,
  bootClock,
  type ChildEvent,
  holdingTimers,
  isStopped,
  keepOutputBlocking,
  killGroupOnExit,
  leadProcessGroup,
  openPipe,
  reapChildren,
  send,
  setInherited,
  spawnGroupLeader,
} from "#host/supervision";
import { StopTimer } from "../signal-escalation.ts";
import { goesToGroup } from "../signal-rules.ts";
import { removeCgroup, spawnInCgroup } from "./cgroup.ts";
import type { ExecRequest, FromWatchdog, StartMessage, ToWatchdog } from "./messages.ts";
import { programPath } from "./program-path.ts";
import { signalTree } from "./tree.ts";

const cgroup = process.argv[2];
const guardPid = process.ppid;
let current: Run | undefined;

class Run {
  readonly stopTimer: StopTimer;
  /**
   * The command's main process: its pid, and the pipe on which it reports a failed exec. Undefined
   * once the process has exited.
   */
  #main: { readonly pid: number; readonly errors: number } | undefined = undefined;
  #status = 0;
  #killGroup: (() => void) | undefined = undefined;

  constructor({ ladder: escalation, deadlineMs }: StartMessage) {
    const time = { clock: bootClock, timers: holdingTimers };
    this.stopTimer = new StopTimer(time, escalation, deadlineMs, (signal) => {
      if (signal === "SIGKILL") this.#endGroup();
      signalTree({ cgroup }, signal);
    });
  }

  start(request: ExecRequest): void {
    const [requestEnd, requests] = openPipe();
    const [errors, errorEnd] = openPipe(files.O_NONBLOCK);
    for (const descriptor of [requestEnd, errorEnd, ...request.caller.descriptors]) {
      setInherited(descriptor, true);
    }
    const words = ["--disable-sigusr1", programPath("exec"), `${requestEnd}`, `${errorEnd}`];
    const fork = (): number => spawnGroupLeader([process.execPath, ...words]);
    const pid = cgroup === undefined ? fork() : spawnInCgroup(cgroup, process.pid, fork);
    this.#main = { pid, errors };
    closeSync(requestEnd);
    closeSync(errorEnd);
    // Before the command may start, have the kernel kill its process group if this process dies.
    this.#killGroup = killGroupOnExit(pid);
    const pipe = new Socket({ fd: requests, readable: false });
    // The write fails only if the process has died, which `reap` reports.
    pipe.on("error", () => undefined);
    pipe.write(JSON.stringify(request), () => pipe.destroy());
  }

  fail({ code, message }: NodeJS.ErrnoException): void {
    tell({ kind: "failed", code, message });
    this.stopTimer.stop();
    this.reap();
  }

  signal(signal: number): void {
    const pid = this.#main?.pid;
    if (pid !== undefined) send(goesToGroup(signal) ? -pid : pid, signal);
  }

  /** Reaps exited children, and ends the run once none of the command's processes is left. */
  reap(): void {
    const wasRunning = this.#main !== undefined && !this.stopTimer.hasExpired;
    if (reapChildren((event) => this.#changed(event))) {
      if (this.#main !== undefined) return;
      // Stop any descendants that outlive the command's main process, or they would run unguarded.
      this.stopTimer.stop();
      if (wasRunning && this.#status === 0) tell({ kind: "daemonized" });
      return;
    }
    this.stopTimer.cancel();
    this.#endGroup();
    current = undefined;
    tell({ kind: "exited", status: this.#status, hasExpired: this.stopTimer.hasExpired });
    if (!process.connected) leave();
  }

  #changed(event: ChildEvent): void {
    const main = this.#main;
    if (event.pid !== main?.pid) return;
    if (event.kind === "stopped") return tell(event);
    if (event.kind === "continued") {
      // The guard may have suspended itself along with the command, so resume it too.
      if (isStopped(guardPid)) send(guardPid, "SIGCONT");
      return;
    }
    this.#main = undefined;
    this.#status = event.status;
    const code = readFileSync(main.errors, "utf8");
    closeSync(main.errors);
    if (code !== "") tell({ kind: "failed", code, message: `exec failed with ${code}` });
  }

  #endGroup(): void {
    this.#killGroup?.();
    this.#killGroup = undefined;
  }
}

function tell(message: FromWatchdog): void {
  // Ignore send errors: they mean that the guard is gone, which the "disconnect" handler covers.
  if (process.connected) process.send?.(message, undefined, undefined, () => undefined);
}

function start(message: StartMessage): void {
  if (bootClock.monotonicMs() >= message.deadlineMs) {
    tell({ kind: "exited", status: 0, hasExpired: true });
    return;
  }
  current = new Run(message);
  try {
    current.start(message.request);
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
        current.signal(constants.signals[message.signal]);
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

// Move into a new process group, so that a signal that suspends the guard's group does not suspend
// the watchdog. Do not start a new session: the command needs the controlling terminal.
leadProcessGroup();
keepOutputBlocking();
becomeSubreaper();
// Ignore these signals. Any that are meant for the command are forwarded by the guard, and an
// unhandled SIGUSR1 would open Node's inspector.
for (const signal of [
  "SIGTERM",
  "SIGINT",
  "SIGHUP",
  "SIGQUIT",
  "SIGUSR1",
  "SIGUSR2",
  "SIGTSTP",
] as const) {
  process.on(signal, () => undefined);
}
process.on("SIGCHLD", () => current?.reap());
process.on("message", receive);
process.on("disconnect", leave);
tell({ kind: "ready" });
if (!process.connected) leave();
