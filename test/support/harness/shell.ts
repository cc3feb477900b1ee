/**
 * Commands as an operator types them: run by a shell in which `holdfast` is what is under test.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { atExit, cleanEnv, type CommandResult, holdfastCommand, run } from "./process.ts";

const RUN_MS_MAX = 60_000;

export class Shell {
  /** The working directory of the commands. */
  readonly directory: string;
  readonly #env: Record<string, string>;
  readonly #children = new Set<ChildProcess>();

  constructor(directory: string, env: Readonly<Record<string, string>> = {}) {
    this.directory = directory;
    const { program, args } = holdfastCommand();
    const script = join(directory, "holdfast");
    const words = [program, ...args].map((word) => `'${word}'`).join(" ");
    writeFileSync(script, `#!/bin/sh\nexec ${words} "$@"\n`);
    chmodSync(script, 0o755);
    this.#env = { ...env, PATH: `${directory}:${process.env["PATH"] ?? ""}` };
    atExit(() => void this.killAll());
  }

  /** Runs a command and waits for it to exit. */
  run(command: string, deadlineMs = RUN_MS_MAX): Promise<CommandResult> {
    const options = { env: this.#env, cwd: this.directory, deadlineMs };
    return run("/bin/sh", ["-c", command], options);
  }

  /** Starts a command with `exec`, so that signals reach the program rather than the shell. */
  start(command: string): ChildProcess {
    const child = spawn("/bin/sh", ["-c", `exec ${command}`], {
      cwd: this.directory,
      env: cleanEnv(this.#env),
      stdio: "ignore",
    });
    this.#children.add(child);
    child.once("exit", () => this.#children.delete(child));
    return child;
  }

  /** Runs a command, and sends SIGKILL after `ms` unless it has exited. */
  async killAfter(command: string, ms: number): Promise<"killed" | "ended"> {
    const child = this.start(command);
    const timer = setTimeout(() => child.kill("SIGKILL"), ms);
    const signal = await new Promise((resolve) => {
      child.once("exit", (_, by) => resolve(by));
    });
    clearTimeout(timer);
    return signal === "SIGKILL" ? "killed" : "ended";
  }

  /** Resolves when all started commands have exited. */
  async killAll(): Promise<void> {
    const ended = [...this.#children].map((child) => once(child, "exit"));
    for (const child of this.#children) child.kill("SIGKILL");
    await Promise.all(ended);
  }
}
