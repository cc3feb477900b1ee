/** The commit that a result belongs to. */
import { execFileSync } from "node:child_process";
import { ROOT } from "./process.ts";

/** Marks a commit whose work tree has changes, which no commit ID identifies. */
export const DIRTY = "-dirty";

const git = (...args: string[]): string =>
  execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).trim();

export function commitUnderTest(): string {
  const changes = git("status", "--porcelain");
  return git("rev-parse", "--short=12", "HEAD") + (changes && DIRTY);
}
