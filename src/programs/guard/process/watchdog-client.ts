/**
 * Starts the watchdog process (watchdog.ts) from the guard, and exchanges messages with it. If the
 * watchdog dies or hangs, this code kills the guarded command itself.
 */
import { type ChildProcess, spawn } from "node:child_process";
import {
  becomeSubreaper,
  bootClock,
  holdingTimers,
  keepOutputBlocking,
  ownChildren,
  reapChildren,
  send,
} from "#host/supervision";
import { escalationMs, StopTimer } from "../signal-escalation.ts";
import { removeCgroup } from "./cgroup.ts";
import type { FromWatchdog, ToWatchdog } from "./messages.ts";
import { programPath } from "./program-path.ts";
import { signalTree } from "./tree.ts";

/** The guard kills the command itself this long after the watchdog's SIGKILL was due. */
const BACKSTOP_MS = 100;
const SWEEP_MS = 10;
const NODE_FLAGS = ["--disable-sigusr1", "--max-semi-space-size=1", "--v8-pool-size=1"];

export interface WatchdogEvents {
  message(message: FromWatchdog): void;
  /** Called after the watchdog has died, once none of the command's processes is left. */
  lost(cause: string): void;
}

export class WatchdogClient {
  readonly #child: ChildProcess;
  readonly #cgroup: string | undefined;
  readonly #gone = Promise.withResolvers<void>();
  /**
   * Child processes that the guard inherited from its caller, such as bash's `> >(logger)`. They
   * are not part of the command.
   */
  readonly #unrelated = new Set(ownChildren());
  #backstop: StopTimer | undefined = undefined;
  #isClosing = false;

  /** Starts the watchdog. `descriptors` are the file descriptors that the command inherits. */
  constructor(cgroup: string | undefined, descriptors: readonly number[], events: WatchdogEvents) {
    becomeSubreaper();
    this.#cgroup = cgroup;
    const words = [...NODE_FLAGS, programPath("watchdog"), ...(cgroup ? [cgroup] : [])];
    const shared = Array.from({ length: Math.max(2, ...descriptors) + 1 }, (_, descriptor) =>
      descriptor <= 2 || descriptors.includes(descriptor) ? descriptor : ("ignore" as const),
    );
    const env = { MALLOC_ARENA_MAX: "1" };
    keepOutputBlocking();
    this.#child = spawn(process.execPath, words, { env, stdio: [...shared, "ipc"] });
    this.#child.on("message", (message: FromWatchdog) => {
      if (message.kind === "exited") this.#backstop?.cancel();
      events.message(message);
    });
    this.#child.on("error", (error) => this.#sweep(events, error.message));
    this.#child.on("exit", (code, signal) => this.#sweep(events, signal ?? `exit code ${code}`));
  }

  tell(message: ToWatchdog): void {
    if (message.kind === "start") {
      const last = { signal: "SIGKILL", atMs: escalationMs(message.ladder) + BACKSTOP_MS } as const;
      const time = { clock: bootClock, timers: holdingTimers };
      this.#backstop = new StopTimer(time, [last], message.deadlineMs, () => this.#killCommand());
    }
    if (message.kind === "extend") this.#backstop?.extend(message.deadlineMs);
    if (message.kind === "stop") this.#backstop?.stop();
    // Ignore send errors: they mean that the watchdog died, which the "exit" handler covers.
    if (this.#child.connected) this.#child.send(message, () => undefined);
  }

  /** Kills the watchdog and waits for it to exit. Call it only when no command is running. */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#child.kill("SIGKILL");
    await this.#gone.promise;
  }

  #killCommand(): void {
    const { pid } = this.#child;
    signalTree({ cgroup: this.#cgroup, exceptPid: pid, unrelated: this.#unrelated }, "SIGKILL");
    if (pid !== undefined) send(pid, "SIGCONT");
  }

  /** After the watchdog's death, kills and reaps the processes that the guard inherits from it. */
  #sweep(events: WatchdogEvents, cause: string): void {
    this.#backstop?.cancel();
    if (this.#reap()) {
      signalTree({ cgroup: this.#cgroup, unrelated: this.#unrelated }, "SIGKILL");
      holdingTimers.after(SWEEP_MS, () => this.#sweep(events, cause));
      return;
    }
    if (this.#cgroup !== undefined) removeCgroup(this.#cgroup);
    this.#gone.resolve();
    if (!this.#isClosing) events.lost(cause);
  }

  /** Reaps exited children, and returns whether any of the command's processes is left. */
  #reap(): boolean {
    const unrelated = this.#unrelated;
    const hasChildren = reapChildren(({ kind, pid }) => {
      // Forget an exited child, because its pid can be reused.
      if (kind === "exited") unrelated.delete(pid);
    });
    // Without unrelated children, any remaining child belongs to the command. Avoid reading /proc
    // in that case, because it may hide the processes of other users.
    if (unrelated.size === 0) return hasChildren;
    return ownChildren().some((pid) => !unrelated.has(pid));
  }
}
