/**
 * The operator's shell. Everything that the operator does is a command in the working directory, so
 * that the record of a run can be read as a script.
 */
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Prng } from "#base";
import { run } from "../../support/harness/process.ts";
import type { Event } from "./runs.ts";

/** Generous, for busy machines. Only a failing run waits this long. */
export const WAIT_MS_MAX = 180_000;
const COMMAND_MS_MAX = 600_000;
const KILLED = 137;

/** What a failing run reports. Two runs fail in the same way if they have the same `check`. */
export class Violation extends Error {
  readonly check: string;

  constructor(check: string, detail: string) {
    super(detail);
    this.check = check;
  }
}

export class Shell {
  /** Chooses when the next `resumable` command is killed. */
  interruption: Prng | undefined;
  readonly #emit: (event: Event) => void;
  readonly #env: Record<string, string> = {};

  constructor(emit: (event: Event) => void) {
    this.#emit = emit;
    this.#env["PATH"] = `${resolve("bin")}:${import.meta.dirname}/bin:${process.env["PATH"]}`;
  }

  /** Adds a line to the script of this run. */
  record(command: string): void {
    this.#emit({ command });
  }

  /** Says what the checks wait for. */
  note(note: string): void {
    this.#emit({ note });
  }

  /** Runs a command that is not part of the record. */
  try(command: string) {
    return run("sh", ["-ec", command], { env: this.#env, deadlineMs: COMMAND_MS_MAX });
  }

  /** Runs commands that must succeed, and returns all that the last one printed. */
  async sh(...commands: string[]): Promise<string> {
    let output = "";
    for (const command of commands) {
      const [, verb, name = "", value] = /^(export|unset) (\w+)=?(.*)$/.exec(command) ?? [];
      if (verb !== undefined && this.#env[name] === (value || undefined)) continue;
      this.record(command);
      if (verb === "export") this.#env[name] = value!;
      else if (verb === "unset") delete this.#env[name];
      else {
        const { code, stdout, stderr } = await this.try(command);
        output = stdout + stderr;
        if (code !== 0) throw commandFailed(command, output);
      }
    }
    return output;
  }

  /** Repeats a command, but only while it fails with a refusal that the manual says to wait out. */
  async retry(command: string, refusal: RegExp): Promise<string> {
    this.record(`until ${command}; do sleep 1; done`);
    for (const giveUpAt = performance.now() + WAIT_MS_MAX; ; await sleep(1_000)) {
      const { code, stdout, stderr } = await this.try(command);
      if (code === 0) return stdout + stderr;
      this.checkExits();
      if (performance.now() < giveUpAt && refusal.test(stdout + stderr)) continue;
      throw commandFailed(command, stdout + stderr);
    }
  }

  /** Waits until a command that changes nothing succeeds. */
  until(condition: string): Promise<string> {
    return this.retry(condition, /^/);
  }

  /**
   * Runs a command that the manual says to run again if it is interrupted, after `cleanUp`.
   * `seconds` is about how long it takes.
   */
  async resumable(command: string, seconds: number, ...cleanUp: string[]): Promise<string> {
    const random = this.interruption;
    this.interruption = undefined;
    if (random === undefined) return await this.sh(command);
    const afterSeconds = (seconds * (20 + random.below(80))) / 100;
    const killed = `timeout --foreground -s KILL ${afterSeconds} ${command}`;
    this.record(killed);
    const { code, stdout, stderr } = await this.try(killed);
    if (code === 0) return stdout + stderr;
    if (code !== KILLED) throw commandFailed(command, stdout + stderr);
    await this.sleep(3);
    return await this.sh(...cleanUp, command);
  }

  async sleep(seconds: number): Promise<void> {
    this.record(`sleep ${seconds}`);
    await sleep(seconds * 1_000);
  }

  checkExits(): void {
    if (!existsSync("exits")) return;
    const [host, status] = readFileSync("exits", "utf8").split(/\s/);
    const log = readFileSync(`${host}/log`, "utf8").trimEnd().split("\n").slice(-8).join("\n");
    throw new Violation("no member exits", `${host} exited with ${status}:\n${log}`);
  }
}

export function commandFailed(command: string, output: string): Violation {
  const name = command.split(" ").filter((word) => /^[a-z][a-z-]*$/.test(word));
  return new Violation(`"${name.slice(0, 4).join(" ")}" succeeds`, `${command}\n${output}`);
}
