import { execFile } from "node:child_process";
import { KernelError } from "./kernel.ts";

/** A tool that takes longer, or prints more, is killed and counts as failed. */
const TIMEOUT_MS = 30_000;
const OUTPUT_BYTES_MAX = 256 * 1024 * 1024;
const MESSAGE_LENGTH_MAX = 500;

export class MissingToolError extends KernelError {}

/** Runs a program, without a shell, and resolves to its output. Rejects with KernelError. */
export function runTool(program: string, args: readonly string[], input = ""): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { timeout: TIMEOUT_MS, maxBuffer: OUTPUT_BYTES_MAX };
    const child = execFile(program, args, options, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      if (error.code === "ENOENT") {
        return reject(new MissingToolError(`${program} is not installed or not on PATH`));
      }
      const reason = (stderr || error.message).trim().replaceAll("\n", "; ");
      reject(new KernelError(`${program} failed: ${reason.slice(0, MESSAGE_LENGTH_MAX)}`));
    });
    // Ignore write errors: if the tool exits without reading its input, its exit status is
    // reported.
    child.stdin?.on("error", () => undefined);
    child.stdin?.end(input);
  });
}
