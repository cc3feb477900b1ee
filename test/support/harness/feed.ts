/** A child process that handles lines from its standard input, and reports an outcome for each. */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";

export interface Feed {
  /** A TypeScript file and its arguments. */
  readonly program: string;
  readonly args: readonly string[];
}

/**
 * The process prints `<line> <outcome>` one or more times per line, and the last one counts. A line
 * is missing from the result if the process exited before it began that line.
 */
export async function feed(
  { program, args }: Feed,
  lines: readonly string[],
): Promise<Map<string, string>> {
  const outcomes = new Map<string, string>();
  const child = spawn(process.execPath, [program, ...args], { stdio: ["pipe", "pipe", "ignore"] });
  child.stdin.on("error", () => undefined);
  child.stdin.end(lines.map((line) => `${line}\n`).join(""));
  for await (const answer of createInterface({ input: child.stdout })) {
    const [line = "", ...outcome] = answer.split(" ");
    outcomes.set(line, outcome.join(" "));
  }
  return outcomes;
}

/** The child's side: answers each line of standard input in turn, with `failed` if it throws. */
export async function answerEach(answer: (line: string) => Promise<string>): Promise<void> {
  for await (const line of createInterface({ input: process.stdin })) {
    const outcome = await answer(line).catch((error: unknown) => {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      return `failed ${JSON.stringify(text)}`;
    });
    process.stdout.write(`${line} ${outcome}\n`);
  }
}
