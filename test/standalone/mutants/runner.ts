/** Patches one mutant into a copy of the sources, and runs its trial in a child process. */
import { spawn } from "node:child_process";
import type { Copy } from "../../support/harness/patched-copy.ts";
import type { Mutant } from "./mutant.ts";
import type { Found } from "./trial.ts";

/** A patch that names what the sources no longer have fails any trial, without planting its bug. */
const BROKEN_PATCH =
  /\b(Syntax|Reference|Type)Error\b|is not a function|is not defined|Cannot read properties/;

export interface Hunt {
  readonly mutant: Mutant;
  readonly found: Found;
  readonly seconds: number;
}

export interface HuntOptions {
  readonly firstSeed: number;
  readonly seeds: number;
  /** A trial that takes longer is killed, and the mutant counts as not caught. */
  readonly minutesMax: number;
}

export async function hunt(copy: Copy, mutant: Mutant, options: HuntOptions): Promise<Hunt> {
  const startedMs = performance.now();
  const patch = copy.apply(mutant.patches);
  try {
    const found = await runTrial(copy, mutant, options);
    return { mutant, found, seconds: (performance.now() - startedMs) / 1_000 };
  } finally {
    patch.restore();
  }
}

function runTrial(copy: Copy, { name }: Mutant, options: HuntOptions): Promise<Found> {
  const { firstSeed, seeds, minutesMax } = options;
  // A large young generation, as in `npm run sim`: most simulator objects are short-lived.
  const flags = ["--max-semi-space-size=64"];
  const args = [
    ...flags,
    "test/standalone/mutants/trial.ts",
    name,
    String(firstSeed),
    String(seeds),
  ];
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, args, { cwd: copy.root, env });
    const timer = setTimeout(() => child.kill("SIGKILL"), minutesMax * 60_000);
    let stdout = "";
    let stderr = "";
    child.stdout.on("data", (bytes: Buffer) => (stdout += bytes.toString()));
    child.stderr.on("data", (bytes: Buffer) => (stderr += bytes.toString()));
    child.on("error", reject);
    child.on("close", (code, signal) => {
      clearTimeout(timer);
      const line = stdout.trim().split("\n").at(-1) ?? "";
      const tried = signal === null ? "1 process, which crashed" : `${minutesMax} minutes`;
      const found: Found =
        code === 0 && line.startsWith("{")
          ? (JSON.parse(line) as Found)
          : { isCaught: false, check: "", text: stderr.slice(-1_000), tried };
      const isBroken = BROKEN_PATCH.test(found.text);
      resolve(isBroken ? { ...found, isCaught: false, tried: "a patch that does not run" } : found);
    });
  });
}
