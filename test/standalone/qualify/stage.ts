/** Runs one program of the gate or the search, and keeps its output in a log. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createWriteStream } from "node:fs";
import { constants, setPriority } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { finished } from "node:stream/promises";
import { atExit, ROOT } from "../../support/harness/process.ts";

export interface Stage {
  readonly name: string;
  /** Arguments of node, without spaces in them. */
  readonly command: string;
  /** Selects the lines of its output that go into the report. */
  readonly summary: RegExp;
  /** Selects the lines that describe a failure, which are printed at once. */
  readonly failure: RegExp;
  /** It has no deadlines, so it runs at the lowest priority. */
  readonly isSimulation?: true;
}

export interface StageResult {
  /** `stopped`: the time ran out before it had ended or failed. */
  readonly outcome: "passed" | "FAILED" | "stopped";
  readonly minutes: number;
  readonly summary: readonly string[];
}

/** A stage gets this long to stop its servers, and to remove its mounts and namespaces. */
const STOP_MS_MAX = 30_000;

/** Where to send a signal for each running stage. */
const targets = new Set<number>();
atExit(() => targets.forEach((target) => process.kill(target, "SIGTERM")));

export interface Limits {
  /** Stops the stage, with all its children. */
  readonly signal: AbortSignal;
  /** A stage that takes longer is hung. It is stopped, and has failed. */
  readonly minutesMax: number;
}

export async function runStage(
  stage: Stage,
  logPath: string,
  limits?: Limits,
): Promise<StageResult> {
  const overdue = limits && AbortSignal.timeout(Math.ceil(limits.minutesMax * 60_000));
  const signal = limits && AbortSignal.any([limits.signal, overdue!]);
  const { name, command } = stage;
  console.log(`${name}: node ${command} > ${logPath}`);
  const startMs = performance.now();
  const HOLDFAST_UNDER_TEST = join(ROOT, "dist", "program", "main.js");
  const child = spawn(process.execPath, [...process.execArgv, ...command.split(" ")], {
    cwd: ROOT,
    env: { ...process.env, NO_COLOR: "1", HOLDFAST_UNDER_TEST },
    stdio: ["ignore", "pipe", "pipe"],
    // Only where it is needed: Linux may ignore priorities between different sessions.
    detached: signal !== undefined,
  });
  const pid = child.pid!;
  const target = signal === undefined ? pid : -pid;
  targets.add(target);
  if (stage.isSimulation) setPriority(pid, constants.priority.PRIORITY_LOW);

  const log = createWriteStream(logPath);
  const summary = new Set<string>();
  let hasFailed = false;
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on("line", (line) => {
      log.write(`${line}\n`);
      if (stage.summary.test(line)) summary.add(line);
      // What a program says about being stopped is no finding.
      if (signal?.aborted || !stage.failure.test(line)) return;
      hasFailed = true;
      console.log(`${name}: ${line}`);
    });
  }

  let killer: NodeJS.Timeout | undefined;
  const stop = (): void => {
    if (overdue?.aborted) {
      hasFailed = true;
      console.log(`${name}: did not end within ${limits!.minutesMax} minutes`);
    }
    process.kill(target, "SIGTERM");
    killer = setTimeout(() => process.kill(target, "SIGKILL"), STOP_MS_MAX);
  };
  signal?.addEventListener("abort", stop);
  child.once("exit", () => {
    targets.delete(target);
    signal?.removeEventListener("abort", stop);
    clearTimeout(killer);
  });
  const [code] = await once(child, "close");
  await finished(log.end());

  const isStopped = killer !== undefined;
  const outcome =
    isStopped && !hasFailed ? "stopped" : code === 0 && !isStopped ? "passed" : "FAILED";
  console.log(`${name}: ${outcome}`);
  if (outcome === "FAILED") console.log(`${name}: again: ${repeatCommand(stage)}`);
  return { outcome, minutes: (performance.now() - startMs) / 60_000, summary: [...summary] };
}

export function repeatCommand({ command }: Stage): string {
  return `HOLDFAST_UNDER_TEST=$PWD/dist/program/main.js node ${command}`;
}
