/** The static checks of `npm test`. */
import { spawnSync } from "node:child_process";
import { bin, ROOT, say } from "../build/setup.mjs";

const CHECKS: readonly (readonly [name: string, program: string, ...args: string[]])[] = [
  ["types", "tsc", "-p", "tsconfig.check.json"],
  ["browser types", "tsc", "-p", "src/programs/console/browser"],
  ["lint", "oxlint", "--type-aware", "--quiet"],
  ["unused exports", "knip", "--no-progress"],
  ["format", "biome", "format", "."],
];

/** Runs every check, even after one fails, so that one run shows all problems. */
export function runChecks(): { faults: string[]; times: string } {
  const faults: string[] = [];
  const times: string[] = [];
  for (const [name, program, ...args] of CHECKS) {
    const startMs = performance.now();
    const result = spawnSync(bin(program), args, { cwd: ROOT, encoding: "utf8" });
    times.push(`${name} ${Math.round((performance.now() - startMs) / 1_000)} s`);
    if (result.status === 0) continue;
    process.stdout.write(`${result.stdout}${result.stderr}`);
    faults.push(`the check of ${name} failed: ${[program, ...args].join(" ")}`);
  }
  if (faults.length === 0) say("type, lint, export and format checks passed");
  return { faults, times: times.join(", ") };
}
