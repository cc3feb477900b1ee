/** Guards as real processes, and what tests observe of their commands. */
import { existsSync, readFileSync } from "node:fs";
import type { TestContext } from "node:test";
import {
  Background,
  type CommandResult,
  holdfastCommand,
  poll,
  run,
  temporaryDirectory,
} from "../../support/harness/process.ts";

/** A busy machine may take this long to start a few processes. */
export const WAIT_TIMEOUT_MS = 60_000;
/** Flags with which a single member elects itself quickly. */
export const QUICK_ELECTION = ["--heartbeat-interval", "20", "--election-timeout", "200"];

/** A guard that is killed leaves its temporary file behind. */
const TMPDIR = temporaryDirectory("guard");

export interface Where {
  readonly endpoints: string;
  /** A command prefix, such as `ip netns exec NAME`. */
  readonly prefix?: readonly string[];
  readonly env?: Record<string, string>;
}

function lineOf({ endpoints, prefix = [] }: Where, [verb = "", ...rest]: readonly string[]) {
  const { program, args } = holdfastCommand();
  const words = [...prefix, program, ...args, "guard", verb, "--endpoints", endpoints, ...rest];
  return { program: words[0] as string, args: words.slice(1) };
}

/** Runs `holdfast guard WORDS` to its end. */
export function guard(where: Where, ...words: string[]): Promise<CommandResult> {
  const { program, args } = lineOf(where, words);
  return run(program, args, { env: where.env ?? {}, deadlineMs: WAIT_TIMEOUT_MS });
}

/** Starts `holdfast guard WORDS`; it is ended with the test. */
export function startGuard(t: TestContext, where: Where, ...words: string[]): Background {
  const { program, args } = lineOf(where, words);
  const started = new Background(program, args, { TMPDIR, ...where.env });
  t.after(() => started.end("SIGKILL"));
  return started;
}

/** The `count`th match of `pattern` in the process's stdout, once it is there. */
export async function printed(from: Background, pattern: RegExp, count = 1): Promise<string[]> {
  const matches = (): string[][] => [...from.stdout.matchAll(new RegExp(pattern, "gm"))];
  await from.until(() => matches().length >= count, WAIT_TIMEOUT_MS);
  return matches()[count - 1] as string[];
}

export async function logged(from: Background, pattern: RegExp): Promise<void> {
  await poll(`${pattern}`, () => pattern.test(from.stderr), WAIT_TIMEOUT_MS).catch(
    (cause: unknown) => {
      throw new Error(from.stderr, { cause });
    },
  );
}

function statOf(pid: number): string[] {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  } catch (error) {
    if (existsSync(`/proc/${pid}`)) throw error;
    return ["X"];
  }
}

export function isAlive(pid: number): boolean {
  return !["X", "Z"].includes(statOf(pid)[0] as string);
}

export function parentOf(pid: number): number {
  return Number(statOf(pid)[1]);
}

export function untilGone(pids: readonly number[]): Promise<void> {
  return poll(`the end of ${pids.join(", ")}`, () => !pids.some(isAlive), WAIT_TIMEOUT_MS);
}
