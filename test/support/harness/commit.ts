/** The commit that a result belongs to, and where results for a release are recorded. */
import { execFileSync } from "node:child_process";
import { ROOT } from "./process.ts";

/** Marks a commit whose work tree has changes, which no commit ID identifies. */
export const DIRTY = "-dirty";

/** The rows that have passed for a release. They are committed, so any machine can add to them. */
export const RECORDS = "test/standalone/qualify/records";

const git = (...args: string[]): string =>
  execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).trim();

/** Runs write to RECORDS, so changes there do not count. */
export function commitUnderTest(): string {
  const changes = git("status", "--porcelain", "--", ".", `:!${RECORDS}`);
  return git("rev-parse", "--short=12", "HEAD") + (changes && DIRTY);
}
