/** Runs the programs that do the packaging: npm, tar and dpkg-deb. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";

export const ROOT = join(import.meta.dirname, "..", "..");

/** A failure that needs no stack trace. */
export class PackagingError extends Error {}

/** Returns the program's output. Its error output goes to ours. */
export function output(program: string, args: readonly string[], cwd = ROOT): string {
  const result = spawnSync(program, args, {
    cwd,
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
    maxBuffer: 64 * 1024 * 1024,
  });
  if (result.error !== undefined) {
    throw new PackagingError(`cannot run ${program} (${result.error.message}); is it installed?`);
  }
  if (result.status === 0) return result.stdout;
  const end = result.signal ?? `exit code ${result.status}`;
  throw new PackagingError(`"${program} ${args.join(" ")}" failed with ${end}`);
}
