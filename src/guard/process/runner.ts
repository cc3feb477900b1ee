/** Runs the real command for a Supervisor: through the watchdog, with its environment and file. */
import type { Permit } from "../../client/guard/index.ts";
import { bootClock } from "../../host/supervision.ts";
import { environmentOf, writeConfigFile } from "../hand-over.ts";
import type { Ladder } from "../ladder.ts";
import { GuardExit, type Runner, type Supervisor } from "../supervisor.ts";
import type { FromWatchdog } from "./messages.ts";
import { WatchdogClient } from "./watchdog-client.ts";

export interface RunnerOptions {
  readonly command: readonly string[];
  readonly key: string;
  readonly file: string;
  readonly ladder: Ladder;
  readonly cgroup: string | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly log: (line: string) => void;
}

type Listener = Pick<Supervisor, "exited" | "signalled" | "fail">;

export class ProcessRunner implements Runner {
  readonly #options: RunnerOptions;
  readonly #listener: () => Listener;
  readonly #watchdog: WatchdogClient;
  /** What the file holds, until it is marked as expired. */
  #written: Permit | undefined = undefined;

  constructor(options: RunnerOptions, listener: () => Listener) {
    this.#options = options;
    this.#listener = listener;
    this.#watchdog = new WatchdogClient(options.cgroup, {
      message: (message) => this.#receive(message),
      lost: (cause) => {
        const error = `the watchdog process ended (${cause}), so the command was killed`;
        listener().fail({ exitCode: GuardExit.FAILED, error });
        listener().exited(GuardExit.FAILED, false);
      },
    });
  }

  start(permit: Permit): void {
    if (!this.#write(permit)) return this.#listener().exited(GuardExit.FAILED, false);
    const { command, ladder, log } = this.#options;
    const { env, omitted } = environmentOf(this.#options.env, this.#options, permit);
    if (omitted.length > 0) {
      const keys = `${omitted.length} key(s), the first ${JSON.stringify(omitted[0])}`;
      log(`not in the environment, only in the file (binary, too large or same name): ${keys}`);
    }
    this.#watchdog.tell({ kind: "start", command, env, ladder, deadlineMs: permit.expiresAtMs });
  }

  extend(permit: Permit, signal?: NodeJS.Signals): void {
    if (!this.#write(permit)) return;
    this.#watchdog.tell({ kind: "extend", deadlineMs: permit.expiresAtMs, signal });
  }

  stop(): void {
    this.#watchdog.tell({ kind: "stop" });
    this.#expireFile();
  }

  forward(signal: NodeJS.Signals): void {
    this.#watchdog.tell({ kind: "forward", signal });
  }

  close(): Promise<void> {
    return this.#watchdog.close();
  }

  #receive(message: FromWatchdog): void {
    const listener = this.#listener();
    if (message.kind === "signalled") return listener.signalled();
    if (message.kind === "failed") {
      const error = `cannot run ${JSON.stringify(this.#options.command[0])}: ${message.message}`;
      return listener.fail({ exitCode: message.code === "ENOENT" ? 127 : 126, error });
    }
    this.#expireFile();
    listener.exited(message.exitCode, message.hasExpired);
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
