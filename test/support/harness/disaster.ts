/** Runs `holdfast disaster` on a running host, and answers its questions. */
import assert from "node:assert/strict";
import { poll, temporaryDirectory } from "./process.ts";
import { Shell } from "./shell.ts";

const WAIT_MS = 120_000;
/** The host is still starting, or has not noticed yet that its leader is gone. */
const TOO_EARLY = /has a leader|is in use|wait for the election/;

/** Resolves with what the command printed. */
export async function keepDataOf(directory: string): Promise<string> {
  const shell = new Shell(temporaryDirectory("shell"), {});
  let output = "";
  const isDone = async (): Promise<boolean> => {
    const command = `printf 'yes\\nyes\\n' | holdfast disaster ${directory}`;
    const { code, stdout, stderr } = await shell.run(command, WAIT_MS);
    output = stdout + stderr;
    assert.ok(code === 0 || TOO_EARLY.test(output), output);
    return code === 0;
  };
  await poll("disaster is accepted", isDone, 30_000).catch(() => assert.fail(output));
  return output;
}

/** Declines the command's offer until that matches `expected`, as the host learns of the others. */
export async function untilOffered(directory: string, expected: RegExp): Promise<void> {
  const shell = new Shell(temporaryDirectory("shell"), {});
  let output = "";
  const isOffered = async (): Promise<boolean> => {
    const { stdout, stderr } = await shell.run(`echo no | holdfast disaster ${directory}`, WAIT_MS);
    output = stdout + stderr;
    return expected.test(output);
  };
  await poll("the offer", isOffered, 30_000).catch(() => assert.match(output, expected));
}
