/** Runs test files in a process of their own, and measures it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { TestResult } from "./reporter.ts";

export interface Job {
  /** Several files share one process. */
  readonly files: readonly string[];
  /** How many servers it runs at once. */
  readonly members: number;
  /** The harness fails a test that starts more. */
  readonly isCounted?: boolean;
  /** It only computes, so it runs at a low priority, on the CPU time that others leave. */
  readonly isSimulation: boolean;
  readonly env?: Readonly<Record<string, string>>;
}

export interface JobOptions {
  readonly env: NodeJS.ProcessEnv;
  /** Runs only the tests whose names match one of these. */
  readonly names: readonly string[];
  /** The process is ended after this time, and the job fails. */
  readonly minutesMax: number;
  readonly signal: AbortSignal;
}

export interface JobResult {
  readonly job: Job;
  readonly tests: readonly TestResult[];
  /** What the process printed, with the report of Node.js. */
  readonly output: string;
  /** How the process ended, unless it passed. */
  readonly badExit: string | undefined;
  readonly seconds: number;
  /** Includes the programs that the tests started and waited for. */
  readonly cpuSeconds: number;
}

/** Node.js cannot tell the CPU time of a child, but a shell can. */
const MEASURED = `"$@" 3>&- & echo $! >&3; wait $!; code=$?; times >&3; exit $code`;
/** Most objects of a simulation are short-lived, so a large young generation halves the GC cost. */
const SIMULATION_OPTIONS = `--max-semi-space-size=64 --require=${join(import.meta.dirname, "untracked-promises.cjs")}`;
/** A process gets this long to stop its servers and unmount its disks. */
const STOP_MS_MAX = 15_000;

function cpuSecondsIn(times: string): number {
  return times
    .matchAll(/(\d+)m([\d.]+)s/g)
    .reduce((sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds), 0);
}

function entryFile(files: readonly string[], directory: string): string {
  if (files.length === 1) return files[0]!;
  const path = join(directory, "batch.mjs");
  writeFileSync(path, files.map((file) => `import ${JSON.stringify(resolve(file))};\n`).join(""));
  return path;
}

export async function runJob(job: Job, options: JobOptions): Promise<JobResult> {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-job-"));
  const results = join(directory, "results.jsonl");
  writeFileSync(results, "");
  const words = [
    ...(job.isSimulation ? ["nice", "-n", "10"] : []),
    process.execPath,
    ...["--test-reporter=spec", "--test-reporter-destination=stdout"],
    `--test-reporter=${join(import.meta.dirname, "reporter.ts")}`,
    `--test-reporter-destination=${results}`,
    ...options.names.map((name) => `--test-name-pattern=${name}`),
    entryFile(job.files, directory),
  ];
  const env: NodeJS.ProcessEnv = { ...options.env, ...job.env };
  if (job.isCounted) env.MEMBERS_MAX = String(job.members);
  if (job.isSimulation) env.NODE_OPTIONS = `${env.NODE_OPTIONS ?? ""} ${SIMULATION_OPTIONS}`;
  const startMs = performance.now();
  const shell = spawn("sh", ["-c", MEASURED, "sh", ...words], {
    env,
    stdio: ["ignore", "pipe", "pipe", "pipe"],
  });
  let [output, measured] = ["", ""];
  for (const stream of [shell.stdout!, shell.stderr!]) {
    stream.setEncoding("utf8").on("data", (text: string) => (output += text));
  }
  shell.stdio[3]!.on("data", (bytes: Buffer) => (measured += bytes.toString()));
  const closed = Promise.all([once(shell, "exit"), once(shell.stdio[3]!, "close")]);
  const printed = once(shell, "close");

  await once(shell.stdio[3]!, "data");
  const pid = Number.parseInt(measured);
  const overdue = AbortSignal.timeout(Math.ceil(options.minutesMax * 60_000));
  const ending = AbortSignal.any([options.signal, overdue]);
  let killer: NodeJS.Timeout | undefined;
  const end = (): void => {
    process.kill(pid, "SIGTERM");
    killer = setTimeout(() => process.kill(pid, "SIGKILL"), STOP_MS_MAX);
  };
  ending.addEventListener("abort", end);
  const [[code]] = await closed;
  ending.removeEventListener("abort", end);
  clearTimeout(killer);
  const seconds = (performance.now() - startMs) / 1_000;
  // A program that the tests left behind may keep the pipes open.
  await Promise.race([printed, once(AbortSignal.timeout(1_000), "abort")]);
  for (const stream of shell.stdio) stream?.destroy();

  const report = readFileSync(results, "utf8");
  rmSync(directory, { recursive: true });
  const tests = (report.match(/.+\n/g) ?? []).map((line) => JSON.parse(line) as TestResult);
  let badExit: string | undefined;
  if (overdue.aborted) badExit = `did not end within ${options.minutesMax} minutes`;
  else if (code !== 0) badExit = `exited with ${code}`;
  else if (!/(^|\n)\n$/.test(report)) badExit = "exited before its tests had ended";
  else if (tests.some(({ hasFailed }) => hasFailed)) badExit = "exited with 0 after a failure";
  return {
    job,
    tests,
    output,
    badExit,
    seconds,
    cpuSeconds: cpuSecondsIn(measured),
  };
}
