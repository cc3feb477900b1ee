/** What a run of the tests prints: a line for each job, its failures, and the times. */
import type { Job, JobResult } from "./job.ts";

const FAILURE_LINES_MAX = 80;
const SLOWEST_SHOWN = 10;

/** The job's own variables, as they stand before a shell command. */
function envPrefix({ env = {} }: Job): string {
  return Object.entries(env)
    .map(([name, value]) => `${name}=${value} `)
    .join("");
}

function label({ job }: JobResult): string {
  const { files } = job;
  const more = files.length > 1 ? ` and ${files.length - 1} more files` : "";
  return `${envPrefix(job)}${files[0]}${more}`;
}

export function progressLine(result: JobResult): string {
  const mark = result.badExit === undefined ? "✔" : "✖";
  const { seconds, cpuSeconds } = result;
  return `${mark} ${label(result)} (${seconds.toFixed(1)} s, CPU ${cpuSeconds.toFixed(1)} s)`;
}

/** Every line begins with "!! ", since one "!" marks a finding of `health`. */
function marked(text: string): string {
  const lines = text.trimEnd().split("\n");
  // A long report may name its cause at either end.
  const excess = lines.length - FAILURE_LINES_MAX;
  if (excess > 0) lines.splice(FAILURE_LINES_MAX / 2, excess, `(${excess} lines left out)`);
  return lines.map((line) => `!! ${line}\n`).join("");
}

/** `again` is the command that runs the files that are given to it in the same way. */
export function failureText(result: JobResult, again: string): string {
  const { job, tests, badExit, output } = result;
  if (badExit === undefined) return "";
  const failed = tests.filter(({ failure }) => failure !== undefined);
  const texts = failed.map(({ file, name, failure }) => `${file}: ${name}\n${failure}`);
  if (failed.length === 0 || badExit !== "exited with 1") {
    texts.push(`${label(result)} ${badExit}\n${output}`);
  }
  const named = job.files.filter((path) => failed.some(({ file }) => file === path));
  texts.push(
    `again: ${envPrefix(job)}${again} ${(named.length > 0 ? named : job.files).join(" ")}`,
  );
  return texts.map(marked).join("");
}

export interface FileTime {
  readonly file: string;
  readonly seconds: number;
  readonly cpuSeconds: number;
}

/** Files that share a process divide its times in proportion to those of their tests. */
export function fileTimes(results: readonly JobResult[]): FileTime[] {
  const times = results.flatMap(({ job: { files }, tests, seconds, cpuSeconds }) => {
    const weights = files.map((file) =>
      tests
        .filter((test) => test.file === file && test.nesting === 0)
        .reduce((sum, test) => sum + test.seconds, 0.001),
    );
    const total = weights.reduce((sum, weight) => sum + weight);
    return files.map((file, at) => {
      const share = weights[at]! / total;
      return { file, seconds: seconds * share, cpuSeconds: cpuSeconds * share };
    });
  });
  return times.sort((a, b) => b.cpuSeconds - a.cpuSeconds);
}

export function timesTable(times: readonly FileTime[]): string {
  const column = (seconds: number): string => seconds.toFixed(1).padStart(8);
  const rows = times.map(
    ({ file, seconds, cpuSeconds }) => `${column(cpuSeconds)}${column(seconds)}  ${file}\n`,
  );
  return `   CPU s  wall s  file\n${rows.join("")}`;
}

/** The time of every test, for finding out what makes a file slow. */
export function testsTable(results: readonly JobResult[]): string {
  const rows = results.flatMap(({ job: { files }, tests }) =>
    tests.map(({ file, name, nesting, seconds }) => {
      const place = files.length === 1 ? files[0] : file;
      return `${seconds.toFixed(2)}\t${place}\t${"  ".repeat(nesting)}${name}\n`;
    }),
  );
  return rows.join("");
}

/** A simulation's wall time says little, since it waits for the other tests. */
export function slowestText(results: readonly JobResult[]): string {
  const simulated = new Set(results.flatMap(({ job }) => (job.isSimulation ? job.files : [])));
  const cost = ({ file, seconds, cpuSeconds }: FileTime): number =>
    simulated.has(file) ? cpuSeconds : seconds;
  const slowest = fileTimes(results).sort((a, b) => cost(b) - cost(a));
  return `The slowest files:\n${timesTable(slowest.slice(0, SLOWEST_SHOWN))}`;
}

export function countsLine(results: readonly JobResult[]): string {
  const tests = results.flatMap((result) => result.tests).filter(({ isSuite }) => !isSuite);
  const skipped = tests.filter(({ skip }) => skip !== undefined).length;
  const failed = tests.filter(({ hasFailed }) => hasFailed).length;
  const crashed = results.filter(
    ({ badExit, tests: own }) =>
      badExit !== undefined && !own.some(({ hasFailed, isSuite }) => hasFailed && !isSuite),
  ).length;
  return `${tests.length - skipped - failed} passed, ${failed + crashed} failed, ${skipped} skipped`;
}
