/**
 * Runs one member of a `holdfast dev` cluster as a child process. The member logs to a file, and
 * exits when its parent does.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, existsSync, openSync, readFileSync } from "node:fs";
import { isSea } from "node:sea";
import type { PlannedMember } from "./plan.ts";

export type ChildState = "running" | "frozen" | "down";

/** The wait between SIGTERM and SIGKILL. A member's graceful shutdown takes at most 5 s. */
const STOP_MS_MAX = 7_000;
const LOG_TAIL_BYTES = 8 * 1024;

/**
 * The arguments that make `process.execPath` run Holdfast. A single executable needs none. Without
 * a subcommand, Holdfast runs a member.
 */
const MAIN = isSea() ? [] : [...process.execArgv, process.argv[1] as string];

export class ChildMember {
  readonly plan: PlannedMember;
  readonly #onExit: (member: ChildMember, how: string) => void;
  #child: ChildProcess | undefined;
  #isFrozen = false;
  #isWanted = false;

  /** `onExit` is called for every exit, whether requested or not. */
  constructor(plan: PlannedMember, onExit: (member: ChildMember, how: string) => void) {
    this.plan = plan;
    this.#onExit = onExit;
  }

  get name(): string {
    return this.plan.name;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  get state(): ChildState {
    if (this.#child === undefined) return "down";
    return this.#isFrozen ? "frozen" : "running";
  }

  /** Whether the member's last exit was requested with `kill` or `stop`, and so was no crash. */
  get isEndWanted(): boolean {
    return this.#isWanted;
  }

  start(): void {
    if (this.#child !== undefined) return;
    this.#isWanted = false;
    this.#isFrozen = false;
    const log = openSync(this.plan.logFile, "a", 0o600);
    // Use a separate process group, so that Ctrl-C at the terminal reaches only this process.
    const child = spawn(process.execPath, [...MAIN, ...this.plan.flags], {
      env: memberEnvironment(),
      detached: true,
      stdio: ["pipe", log, log],
    });
    closeSync(log);
    this.#child = child;
    // The member's stdin is a pipe that closes when this process ends, even if it is killed. The
    // member treats the closing as SIGTERM.
    child.stdin?.on("error", () => undefined);
    child.on("error", (error) => this.#ended(child, error.message));
    child.on("exit", (code, signal) => this.#ended(child, signal ?? `exit code ${code}`));
  }

  #ended(child: ChildProcess, how: string): void {
    if (this.#child !== child) return;
    this.#child = undefined;
    this.#isFrozen = false;
    this.#onExit(this, how);
  }

  kill(): void {
    this.#isWanted = true;
    this.#child?.kill("SIGKILL");
  }

  freeze(): void {
    if (this.#child?.kill("SIGSTOP") === true) this.#isFrozen = true;
  }

  thaw(): void {
    if (this.#child?.kill("SIGCONT") === true) this.#isFrozen = false;
  }

  /** Sends SIGTERM, then SIGKILL after a timeout. Resolves when the process has exited. */
  async stop(): Promise<void> {
    const child = this.#child;
    if (child === undefined) return;
    this.#isWanted = true;
    const ended = new Promise<void>((done) => child.once("exit", () => done()));
    this.thaw();
    child.kill("SIGTERM");
    const limit = setTimeout(() => child.kill("SIGKILL"), STOP_MS_MAX);
    await ended;
    clearTimeout(limit);
  }

  /**
   * Why the member exited, taken from the last log or error line in its log file. The usage text
   * that follows a flag error is skipped.
   */
  get lastOutput(): string {
    if (!existsSync(this.plan.logFile)) return "";
    const text = readFileSync(this.plan.logFile).subarray(-LOG_TAIL_BYTES).toString("utf8");
    const lines = text.trimEnd().split("\n");
    const last = lines.findLast((line) => /^(\{|holdfast: )/.test(line)) ?? lines.at(-1) ?? "";
    try {
      const { error, msg } = JSON.parse(last) as { error?: string; msg?: string };
      return error ?? msg ?? last;
    } catch {
      return last;
    }
  }
}

/** The environment for a member, without the ETCD_ variables that would conflict with its flags. */
function memberEnvironment(): NodeJS.ProcessEnv {
  const env: NodeJS.ProcessEnv = {};
  for (const [name, value] of Object.entries(process.env)) {
    if (!/^ETCD_|^NOTIFY_SOCKET$/.test(name)) env[name] = value;
  }
  return { ...env, HOLDFAST_ENDS_WITH_STDIN: "1" };
}
