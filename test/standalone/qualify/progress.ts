/** What a qualification has done so far, kept on disk so that `--resume` can continue it. */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DIRTY } from "../../support/harness/commit.ts";

/** A run may be continued only if all of this is unchanged. */
export interface Subject {
  readonly commit: string;
  readonly node: string;
  readonly hours: number;
  readonly seed: number;
}

export interface Attempt {
  readonly result: "passed" | "FAILED" | "interrupted";
  readonly minutes: number;
  readonly details: string;
}

export interface Progress {
  readonly subject: Subject;
  /** By stage, oldest first. */
  readonly attempts: Record<string, Attempt[]>;
}

const pathIn = (directory: string): string => join(directory, "progress.json");

export function readProgress(directory: string): Progress | undefined {
  const path = pathIn(directory);
  return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as Progress) : undefined;
}

export function writeProgress(directory: string, progress: Progress): void {
  const path = pathIn(directory);
  writeFileSync(`${path}.part`, JSON.stringify(progress));
  renameSync(`${path}.part`, path);
}

/** Why the results for `before` do not hold for `now`, or undefined if they do. */
export function reasonNotToResume(before: Subject, now: Subject): string | undefined {
  if (now.commit.endsWith(DIRTY)) return "the work tree has uncommitted changes";
  const changed = (Object.keys(now) as (keyof Subject)[]).find((key) => before[key] !== now[key]);
  return changed && `the earlier run had ${changed} ${before[changed]}, not ${now[changed]}`;
}

/**
 * Each candidate has a seed of its own. If candidates shared one, fixes would turn the random runs
 * into regression tests.
 */
export function seedOf(commit: string): number {
  return 1_000_000 + Number.parseInt(commit.slice(0, 7), 16);
}

/** The report's verdict, from each stage's last result. Only `clean` permits a release. */
export function verdictOf(
  { commit, hours, seed }: Subject,
  results: readonly (Attempt["result"] | undefined)[],
): string {
  if (results.includes("FAILED")) return "FAILED";
  if (hours < 1 || results.some((result) => result !== "passed")) return "incomplete";
  if (commit.endsWith(DIRTY)) return "passed with uncommitted changes";
  return seed === seedOf(commit) ? "clean" : "passed with a chosen seed";
}

/** A stage's row in the report. `isEarlier`: its last attempt belongs to an earlier run. */
export function rowOf(name: string, attempts: readonly Attempt[], isEarlier: boolean): string {
  const last = attempts.at(-1);
  if (last === undefined) return `| ${name} | not run | | |`;
  const before = attempts.slice(0, -1).map(({ result }) => result);
  const result =
    last.result +
    (isEarlier ? " in an earlier run" : "") +
    (before.length > 0 ? ` (before: ${before.join(", ")})` : "");
  const minutes = attempts.reduce((sum, attempt) => sum + attempt.minutes, 0);
  return `| ${name} | ${result} | ${minutes} | ${last.details.replaceAll("|", "\\|")} |`;
}
