/**
 * Starts and stops the guarded command when the Supervisor says so. It prepares the command's
 * environment and configuration file, and has the watchdog process (watchdog.ts) run the command.
 */
import type { Permit } from "#client/guard";
import { bootClock } from "#host/supervision";
import { environmentOf, writeConfigFile } from "../command-config.ts";
import type { SignalEscalation } from "../signal-escalation.ts";
import { isKeyboardInterrupt } from "../signal-rules.ts";
import { GuardExit, type Runner, type Supervisor } from "../supervisor.ts";
import type { CallerState } from "./caller.ts";
import { JobControl } from "./job-control.ts";
import type { FromWatchdog } from "./messages.ts";
import { WatchdogClient } from "./watchdog-client.ts";

const DAEMONIZED =
  "the command has exited, so the processes that it left are stopped; " +
  "run a daemon in the foreground";

export interface RunnerOptions {
  /** The program and its arguments, as latin1 byte strings. */
  readonly command: readonly string[];
  readonly key: string;
  readonly file: string;
  readonly escalation: SignalEscalation;
  readonly cgroup: string | undefined;
  /** The environment of the guard's caller, as `NAME=value` entries. */
  readonly env: readonly string[];
  readonly caller: CallerState;
  readonly log: (line: string) => void;
}

type Listener = Pick<Supervisor, "exited" | "signalled" | "fail" | "endAfterThisRun">;

export class ProcessRunner implements Runner {
  /**
   * Resolves when the watchdog is up. Await it before reading the configuration, which would
   * otherwise grow stale during the wait.
   */
  readonly ready: Promise<void>;
  readonly #options: RunnerOptions;
  readonly #listener: () => Listener;
  readonly #watchdog: WatchdogClient;
  readonly #job = new JobControl();
  #isStopping = false;
  /**
   * The configuration last written to the command's file. Cleared when the file is marked as
   * expired.
   */
  #written: Permit | undefined = undefined;

  constructor(options: RunnerOptions, listener: () => Listener) {
    this.#options = options;
    this.#listener = listener;
    const ready = Promise.withResolvers<void>();
    let isReady = false;
    this.ready = ready.promise;
    this.#watchdog = new WatchdogClient(options.cgroup, options.caller.descriptors, {
      message: (message) => {
        if (message.kind !== "ready") return this.#receive(message);
        isReady = true;
        ready.resolve();
      },
      lost: (cause) => {
        if (!isReady)
          return ready.reject(new Error(`the watchdog process did not start (${cause})`));
        this.#job.reclaimTerminal();
        const error = `the watchdog process ended (${cause}), so the command was killed`;
        listener().fail({ exitCode: GuardExit.FAILED, error });
        listener().exited(GuardExit.FAILED, false);
      },
    });
  }

  start(permit: Permit): void {
    if (!this.#write(permit)) return this.#listener().exited(GuardExit.FAILED, false);
    const { command, caller, escalation, log } = this.#options;
    const { env, omitted } = environmentOf(this.#options.env, this.#options, permit);
    if (omitted.length > 0) {
      const keys = `${omitted.length} key(s), the first ${JSON.stringify(omitted[0])}`;
      log(`not in the environment, only in the file (binary, too large or same name): ${keys}`);
    }
    this.#isStopping = false;
    const takesTerminal = this.#job.lendTerminal();
    const request = { command, env, caller, callerPid: process.pid, takesTerminal };
    this.#watchdog.tell({
      kind: "start",
      request,
      ladder: escalation,
      deadlineMs: permit.expiresAtMs,
    });
  }

  extend(permit: Permit, signal?: NodeJS.Signals): void {
    if (!this.#write(permit)) return;
    this.#watchdog.tell({ kind: "extend", deadlineMs: permit.expiresAtMs, signal });
  }

  stop(): void {
    this.#isStopping = true;
    this.#watchdog.tell({ kind: "stop" });
    this.#expireFile();
  }

  forward(signal: number): void {
    this.#watchdog.tell({ kind: "forward", signal });
  }

  close(): Promise<void> {
    return this.#watchdog.close();
  }

  #receive(message: Exclude<FromWatchdog, { kind: "ready" }>): void {
    const listener = this.#listener();
    if (message.kind === "signalled") return listener.signalled();
    if (message.kind === "daemonized") {
      if (!this.#isStopping) this.#options.log(DAEMONIZED);
      return;
    }
    if (message.kind === "stopped") {
      if (!this.#isStopping) this.#job.stopped(message.pid, message.signal);
      return;
    }
    if (message.kind === "failed") {
      const program = Buffer.from(this.#options.command[0] ?? "", "latin1").toString();
      const error = `cannot run ${JSON.stringify(program)}: ${message.message}`;
      return listener.fail({ exitCode: message.code === "ENOENT" ? 127 : 126, error });
    }
    this.#expireFile();
    const { status, hasExpired } = message;
    const isOwnExit = !this.#isStopping && !hasExpired;
    if (this.#job.reclaimTerminal() && isOwnExit && isKeyboardInterrupt(status)) {
      listener.endAfterThisRun();
    }
    listener.exited(status, hasExpired);
  }

  #expireFile(): void {
    const permit = this.#written;
    if (permit === undefined) return;
    this.#write({ ...permit, expiresAtMs: Math.min(permit.expiresAtMs, bootClock.monotonicMs()) });
    this.#written = undefined;
  }

  #write(permit: Permit): boolean {
    const { file } = this.#options;
    try {
      writeConfigFile(file, permit, bootClock);
      this.#written = permit;
      return true;
    } catch (cause) {
      this.#written = undefined;
      const error = `cannot write the configuration file ${file}: ${(cause as Error).message}`;
      this.#listener().fail({ exitCode: GuardExit.FAILED, error });
      return false;
    }
  }
}
